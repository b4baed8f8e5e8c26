import Base
import Sinks

/// Applies `start: latest` to the topics that have no offset at all. Any other partition without
/// one was added later, or its topic was created again, so all its records are new.
///
/// A topic that the source has seen missing begins at the time of that sight. Its start would be
/// wrong, because a broker that is starting also calls old topics missing. Owned by a
/// `KafkaSource`, with at most one entry for each partition.
struct KafkaLatestStart {
    /// The earliest time that a search can name.
    private static let beginningOfTime = WallTime(milliseconds: 1)

    private var unstartedTopics: Set<String>
    /// The partitions that Kafka cannot search by time, until they give their first new record.
    private var unsearched: [KafkaPartition: (end: Int64, since: WallTime)] = [:]

    init(topics: [String]) { unstartedTopics = Set(topics) }

    /// Adds the first offsets of such topics to `starts`, and commits them.
    mutating func store(
        in starts: inout KafkaOffsets.Table, of partitions: [KafkaPartition],
        _ offsets: KafkaOffsets
    ) throws(ConnectorFailure) {
        unstartedTopics.subtract(starts.keys.map(\.topic))
        let unstarted = partitions.filter { unstartedTopics.contains($0.topic) }
        var firsts = try offsets.ends(unstarted)
        for (topic, since) in offsets.client.missingSince {
            let own = unstarted.filter { $0.topic == topic }
            let newer = try offsets.firsts(own, since: since)
            // Kafka gives the same response if it cannot search, and if it finds nothing.
            let oldest = try offsets.firsts(own, since: Self.beginningOfTime)
            for partition in own {
                guard let end = firsts[partition], end > 0 else { continue }
                let isAllOld = newer != nil && oldest?[partition] != nil
                let start = newer?[partition] ?? (isAllOld ? end : nil)
                firsts[partition] = start.map { min($0, end) }
                unsearched[partition] = start == nil ? (end, since) : nil
            }
        }
        try offsets.commit(firsts)
        starts.merge(firsts) { $1 }
        unstartedTopics.subtract(unstarted.map(\.topic))
    }

    /// Whether the record precedes the source's start.
    mutating func skips(offset: Int64, time: WallTime, in partition: KafkaPartition) -> Bool {
        guard !unsearched.isEmpty, let (end, since) = unsearched[partition] else { return false }
        if offset < end, time < since { return true }
        unsearched[partition] = nil
        return false
    }
}
