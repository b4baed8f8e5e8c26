/// Remembers which queue of sliced fan-outs holds each publisher's messages. A message normally
/// joins the queue of its topic. It joins that of its publisher's earlier messages instead, so
/// that it cannot overtake them.
///
/// Bounded by the queued messages. No count is 0, and the dictionary's order has no effect.
struct QueuedPublishers {
    private var entries: [UInt64: (queue: UInt64, count: Int)] = [:]

    func queue(of publisher: UInt64) -> UInt64? {
        entries.isEmpty ? nil : entries[publisher]?.queue
    }

    /// The queue that a message must join: that of its `PublishSeries`, or else of its publisher.
    func queue(before message: borrowing Message) -> UInt64? {
        if message.series != 0, let own = queue(of: message.orderKey) { return own }
        return queue(of: message.publisherHash)
    }

    mutating func add(_ publisher: UInt64, to queue: UInt64) {
        entries[publisher, default: (queue, 0)].count += 1
    }

    mutating func remove(_ publisher: UInt64) {
        guard let index = entries.index(forKey: publisher) else { return }
        entries.values[index].count -= 1
        if entries.values[index].count == 0 { entries.remove(at: index) }
    }

    var messageCount: Int { entries.values.reduce(0) { $0 + $1.count } }
}
