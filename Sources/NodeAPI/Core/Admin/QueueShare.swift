/// The disk space of one tenant's queues, in bytes.
package struct QueueShare: Sendable {
    /// Less is not worth a search for the largest queues.
    package static let notableBytes = 1 << 20

    package let used: Int
    /// What the tenant may still add.
    private let room: Int
    /// A queue may hold this many times the room that remains.
    private let factor: Int

    package init(used: Int, room: Int, factor: Int) {
        self.used = used
        self.room = max(room, 0)
        self.factor = factor
    }

    /// How much a queue of this size has used of what it may hold if no other queue grows.
    package func percent(ofQueueWith bytes: Int) -> Int {
        guard bytes > 0 else { return 0 }
        let share = (Double(bytes) + Double(room)) * Double(factor) / Double(factor + 1)
        return min(Int(100 * Double(bytes) / share), 100)
    }
}
