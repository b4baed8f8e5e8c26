import Base
import EventLoops

/// The connections of one listener whose requests wait for one of the `RequestSlots`, in order for
/// each owner. A burst thus gets its turn, while an owner whose requests hang is refused.
///
/// Confined to the listener's loop. Bounded by `OpenConnections`.
final class SlotQueue {
    private struct Line {
        var connections: ArraySlice<ConnectionID> = []
        /// When the line began, or when one of its requests last got a slot.
        var movedAt: Instant
    }

    private let silenceTime: Duration
    private var lines: [RequestSlots.Owner: Line] = [:]

    init(silenceTime: Duration) { self.silenceTime = silenceTime }

    var isEmpty: Bool { lines.isEmpty }

    func has(_ owner: RequestSlots.Owner) -> Bool { lines[owner] != nil }

    func add(_ connection: ConnectionID, for owner: RequestSlots.Owner, now: Instant) {
        lines[owner, default: Line(movedAt: now)].connections.append(connection)
    }

    /// Starts the requests that get a slot now, and refuses those of a line that stands still.
    func serve(_ clients: [ConnectionID: ClientConnection], now: Instant) {
        for owner in Array(lines.keys) {
            guard var line = lines.removeValue(forKey: owner) else { continue }
            serve(&line, clients, now: now)
            if !line.connections.isEmpty { lines[owner] = line }
        }
    }

    private func serve(
        _ line: inout Line, _ clients: [ConnectionID: ClientConnection], now: Instant
    ) {
        while let id = line.connections.first {
            if let client = clients[id], client.isQueued {
                if client.leaveQueue() {
                    line.movedAt = now
                } else {
                    guard now >= line.movedAt + silenceTime else { return }
                    client.refuse(.busy)
                }
            }
            line.connections.removeFirst()
        }
    }
}
