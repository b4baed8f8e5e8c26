import Base
import EventLoops

/// The connections of one listener whose requests wait for one of the `RequestSlots`, in order for
/// each owner. A burst thus gets its turn, while an owner whose requests hang is refused. Large
/// bodies have a line of their own, which may stand still for as long as one upload takes.
///
/// Confined to the listener's loop. Bounded by `OpenConnections`.
final class SlotQueue {
    private struct Line {
        var connections: ArraySlice<ConnectionID> = []
        /// When the line began, or when one of its requests last got a slot.
        var movedAt: Instant
    }

    /// Selects a line.
    struct Key: Hashable {
        let owner: RequestSlots.Owner
        let hasLargeBody: Bool
    }

    private let silenceTime: Duration
    private var lines: [Key: Line] = [:]

    init(silenceTime: Duration) { self.silenceTime = silenceTime }

    var isEmpty: Bool { lines.isEmpty }

    func has(_ key: Key) -> Bool { lines[key] != nil }

    func add(_ connection: ConnectionID, to key: Key, now: Instant) {
        lines[key, default: Line(movedAt: now)].connections.append(connection)
    }

    /// Starts the requests that get a slot now, and refuses those of a line that stands still.
    func serve(_ clients: [ConnectionID: ClientConnection], now: Instant) {
        for key in Array(lines.keys) {
            guard var line = lines.removeValue(forKey: key) else { continue }
            serve(&line, mayStandStill: key.hasLargeBody, clients, now: now)
            if !line.connections.isEmpty { lines[key] = line }
        }
    }

    private func serve(
        _ line: inout Line, mayStandStill: Bool, _ clients: [ConnectionID: ClientConnection],
        now: Instant
    ) {
        while let id = line.connections.first {
            if let client = clients[id], client.isQueued {
                if client.leaveQueue() {
                    line.movedAt = now
                } else {
                    guard !mayStandStill, now >= line.movedAt + silenceTime else { return }
                    client.refuse(.busy)
                }
            }
            line.connections.removeFirst()
        }
    }
}
