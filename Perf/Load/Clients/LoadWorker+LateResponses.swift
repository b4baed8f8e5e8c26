import Base
import EventLoops
import MQTT

/// How long a subscriber takes to acknowledge a message. Both times are in seconds.
package struct ResponseTime: Equatable, Sendable {
    /// Added to each acknowledgement, as by a network.
    package var roundTrip = 0.0
    /// The client handles one message after another, and takes this long for each.
    package var work = 0.0

    package init() {}

    var isInstant: Bool { self == Self() }
}

/// The acknowledgements that one connection has yet to send, oldest first. The broker's window
/// bounds them.
struct LateResponses {
    let connection: ConnectionID
    var waiting: ArraySlice<(due: Instant, type: PacketType, packetID: UInt16)> = []
    var busyUntil = Instant.zero
}

extension LoadWorker {
    @inline(never)
    func acknowledgeLater(
        _ type: PacketType, _ packetID: UInt16, _ client: UnsafeMutablePointer<LoadClient>
    ) {
        let (position, connection) = (client - clients, client.pointee.connection)
        let time = plan.groups[Int(client.pointee.group)].responseTime
        var late =
            state.pointee.lateResponses.removeValue(forKey: position)
            ?? .init(connection: connection)
        if late.connection != connection { late = LateResponses(connection: connection) }
        late.busyUntil = max(late.busyUntil, loop.now) + .seconds(time.work)
        let due = late.busyUntil + .seconds(time.roundTrip)
        if late.waiting.isEmpty {
            _ = loop.schedule(at: due, token: Timer.respond + UInt64(position))
        }
        late.waiting.append((due, type, packetID))
        state.pointee.lateResponses[position] = late
    }

    func sendLateResponses(_ client: UnsafeMutablePointer<LoadClient>) {
        let position = client - clients
        guard var late = state.pointee.lateResponses.removeValue(forKey: position),
            late.connection == client.pointee.connection, loop.slot(of: late.connection) >= 0
        else { return }
        while let next = late.waiting.first, next.due <= loop.now {
            acknowledge(next.type, next.packetID)
            late.waiting.removeFirst()
        }
        sendResponses(client)
        guard let next = late.waiting.first else { return }
        _ = loop.schedule(at: next.due, token: Timer.respond + UInt64(position))
        state.pointee.lateResponses[position] = late
    }
}
