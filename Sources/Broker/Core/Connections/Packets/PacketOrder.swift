/// Ensures that a SUBSCRIBE or UNSUBSCRIBE is handled after the earlier publishes of its
/// connection.
///
/// Owned by one worker. Bounded by one entry per connection.
struct PacketOrder {
    /// Connections whose input is paused until their publishes are routed.
    private var waiting: [SessionRef] = []

    var hasWaiting: Bool { !waiting.isEmpty }

    mutating func wait(_ session: SessionRef) { waiting.append(session) }

    mutating func takeWaiting() -> [SessionRef] {
        defer { waiting = [] }
        return waiting
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedConnections: [SessionRef] { waiting }
}
