import Sinks

/// Finds the partitions that a source cannot read.
///
/// librdkafka retries most errors of a fetch for ever, and reports none of them. A partition is
/// therefore stuck if it had unread records at one review, and has given none by the next. Owned by
/// a `KafkaSource`, with at most one entry for each partition.
struct KafkaStallWatch {
    /// The partitions that have given a record, or their end, since the last review.
    private var heard: Set<KafkaPartition> = []
    private var ended: Set<KafkaPartition> = []
    private var behind: Set<KafkaPartition> = []
    private var hasTransferred = false
    /// A problem outlasts the handle, and ends when its partition is heard of.
    private var problems: [KafkaPartition: ConnectorFailure] = [:]

    var problem: ConnectorFailure? { problems.min { $0.key < $1.key }?.value }

    /// Whether partitions may only be waiting for their turn behind the backlog of others.
    var isCatchingUp: Bool { hasTransferred || !heard.isSubset(of: ended) }

    /// A new handle reports the end even of an empty partition.
    mutating func begin(_ partitions: [KafkaPartition]) {
        let assigned = Set(partitions)
        self = KafkaStallWatch(behind: assigned, problems: problems)
        problems = problems.filter { assigned.contains($0.key) }
    }

    mutating func recordProgress(of partition: KafkaPartition, isAtEnd: Bool) {
        heard.insert(partition)
        if isAtEnd { ended.insert(partition) }
        problems[partition] = nil
    }

    mutating func recordTransfer() { hasTransferred = true }

    mutating func record(_ failure: ConnectorFailure, of partition: KafkaPartition) {
        problems[partition] = failure
    }

    /// `unread` are the partitions with unread records.
    mutating func review(unread: Set<KafkaPartition>) {
        for partition in unread.intersection(behind).subtracting(heard)
        where problems[partition] == nil {
            problems[partition] = partition.failure("gives no records")
        }
        self = KafkaStallWatch(behind: unread, problems: problems)
    }
}

extension KafkaStallWatch {
    private init(behind: Set<KafkaPartition>, problems: [KafkaPartition: ConnectorFailure]) {
        self.init()
        self.behind = behind
        self.problems = problems
    }
}
