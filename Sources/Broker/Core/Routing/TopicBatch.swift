import Dist

/// Topics that stand in one question to one range, or to all ranges of a tenant's wildcards, in the
/// order of their answers.
final class TopicBatch {
    struct Topic {
        let id: QueryID
        /// Answers of an earlier attempt are ignored.
        let attempt: UInt32
    }

    /// Topics and their bytes in one question; with more, another one is asked.
    static let topicsMax = 256
    static let bytesMax = 64 << 10

    /// The part of each topic's question: the exact filter (0), a further page of a part, or
    /// wildcard ranges as they answer (-1).
    let part: Int
    /// The range that the exact filters of several topics were in. If it was cut since, some of
    /// them are elsewhere, and all are asked for again.
    let stamp: DistRangeStamp?
    /// Where the range is found from.
    let key: [UInt8]
    fileprivate(set) var topics: [Topic]
    fileprivate var bytes = 0

    init(part: Int, stamp: DistRangeStamp?, key: [UInt8], topics: [Topic] = []) {
        self.topics = topics
        self.part = part
        self.stamp = stamp
        self.key = key
    }
}

/// Batches in the order in which they were begun; the newest of a group is found by its key.
struct TopicBatchList<Key: Hashable> {
    private(set) var batches: [TopicBatch] = []
    private var newest: [Key: TopicBatch] = [:]
    private var last: (key: Key, batch: TopicBatch)?

    mutating func add(
        _ topic: TopicBatch.Topic, _ size: Int, _ key: Key, _ make: () -> TopicBatch
    ) {
        var batch = last?.key == key ? last?.batch : newest[key]
        if let known = batch,
            known.topics.count >= TopicBatch.topicsMax
                || known.bytes + size > TopicBatch.bytesMax
        {
            batch = nil
        }
        let chosen = batch ?? make()
        if batch == nil {
            batches.append(chosen)
            newest[key] = chosen
        }
        last = (key, chosen)
        chosen.topics.append(topic)
        chosen.bytes += size
    }
}
