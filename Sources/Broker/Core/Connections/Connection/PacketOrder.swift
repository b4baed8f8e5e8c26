/// Ensures that a SUBSCRIBE or UNSUBSCRIBE is handled after the earlier publishes of its
/// connection.
///
/// Owned by one worker. Bounded by the parked publishes and by one entry per connection.
struct PacketOrder {
    /// The number of publishes waiting for a route lookup, by publisher hash. Counts are never 0.
    private var parked: [UInt64: Int] = [:]
    /// Connections whose input is paused until their publishes are routed.
    private var waiting: [SessionRef] = []

    var hasWaiting: Bool { !waiting.isEmpty }

    func hasParked(_ publisher: UInt64) -> Bool { !parked.isEmpty && parked[publisher] != nil }

    mutating func park(_ publisher: UInt64) { parked[publisher, default: 0] += 1 }

    mutating func unpark(_ publisher: UInt64) {
        guard let count = parked.removeValue(forKey: publisher), count > 1 else { return }
        parked[publisher] = count - 1
    }

    mutating func wait(_ session: SessionRef) { waiting.append(session) }

    mutating func takeWaiting() -> [SessionRef] {
        defer { waiting = [] }
        return waiting
    }
}
