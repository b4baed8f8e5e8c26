import Dist

/// The topics of one route query, in the order of their results. The query goes to one range, or to
/// all ranges that hold a tenant's wildcard filters.
final class TopicBatch {
    struct Topic {
        let id: QueryID
        /// Responses to an earlier attempt are ignored.
        let attempt: UInt32
    }

    /// The maximum number of topics and topic bytes in one query. Further topics go into another
    /// query.
    static let topicsMax = 256
    static let bytesMax = 64 << 10

    /// A topic's result has one part per range. This is the part that the response fills: 0 for the
    /// exact filter, a part's index for a further page of that part, or -1 for the wildcard ranges,
    /// whose parts are assigned in the order of their responses.
    let part: Int
    /// The range that held the exact filters of the batch's topics. If it has been split since,
    /// some of them are in another range, and all topics are queried again.
    let stamp: DistRangeStamp?
    /// The key that is used to find the range.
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

/// A list of batches in creation order, with an index of the newest batch for each key.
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
