import Base
import CKafka
import Sinks

/// Reads every partition of some topics, and stores its offsets in a consumer group.
///
/// ```
///   fetched ──receive──> received ──commit──> published ──Kafka agrees──> stored
/// ```
/// It does not join the group. The cluster has chosen one owner already, and a new owner would
/// otherwise wait until Kafka has noticed that the old one is gone. Invariant: it reads nothing
/// while published offsets are not stored, because a new handle starts from the stored ones.
final class KafkaSource: SourceConnector {
    private static let batchMessagesMax = 1_000
    private static let batchBytesMax = 1 << 20
    private static let prefetchKilobytes = 16_384
    /// No topic is deleted, created and filled beyond its old offsets in less than this.
    private static let offsetsTrustTime = Duration.milliseconds(250)

    private let definition: SourceDefinition
    private let client: KafkaClient
    private let offsets: KafkaOffsets
    /// The handle that has been assigned its partitions, and those; none if they must start again.
    private weak var assigned: KafkaHandle?
    private var assignment: [KafkaPartition] = []
    private var latest: KafkaLatestStart
    /// The offset that should come next in each partition, and whether it is from the group.
    private var expected: [KafkaPartition: (offset: Int64, isStored: Bool)] = [:]
    /// The next offsets of the partitions that have advanced, at each stage.
    private var received: KafkaOffsets.Table = [:]
    private var published: KafkaOffsets.Table = [:]
    private var stored: KafkaOffsets.Table = [:]
    private var stalls = KafkaStallWatch()
    /// When the group's offsets were last read.
    private var offsetsSeenAt = (instant: Instant.zero, time: WallTime(milliseconds: 0))
    private var nextRenewal = Instant.zero
    private var nextReview = Instant.zero

    init(_ definition: SourceDefinition, _ origin: KafkaOrigin, _ context: ConnectorContext)
        throws(ConnectorFailure)
    {
        self.definition = definition
        latest = KafkaLatestStart(topics: origin.start == "latest" ? definition.topics : [])
        let name = context.remoteName(definition.name)
        let options = [
            ("client.id", name), ("group.id", origin.group ?? name),
            ("enable.auto.commit", "false"),
            ("enable.auto.offset.store", "false"),
            // This applies when retention has removed the stored offset.
            ("auto.offset.reset", "earliest"),
            // Only the end of a partition gets its offset past the markers of transactions.
            ("enable.partition.eof", "true"),
            ("queued.max.messages.kbytes", String(Self.prefetchKilobytes)),
            // Other requests wait behind a fetch. Kafka still returns a larger record.
            ("fetch.max.bytes", String(Self.batchBytesMax)),
            ("fetch.wait.max.ms", "100"),
        ]
        client = try KafkaClient(
            RD_KAFKA_CONSUMER, origin.cluster, topics: definition.topics, options: options, context)
        offsets = KafkaOffsets(client: client, group: origin.group ?? name)
    }

    var descriptor: Int32? { nil }
    var obstacle: ConnectorFailure? {
        client.topicFailure ?? client.leaderFailure ?? stalls.problem
    }
    private var call: apus_kafka { client.library.call }

    func close() { client.close() }

    /// Only a resume follows the group's offsets. Two sources with one group would otherwise skip
    /// each other's records.
    func resume() { assignment = [] }

    /// Kafka deletes an offset of a group without members a week after its last commit. So all are
    /// committed again and again, also while the source is paused or its topics are quiet.
    func maintain() throws(ConnectorFailure) {
        let handle = try open()
        guard Deadline.now >= nextRenewal else { return }
        // An offset that an operator has changed stays as it is.
        try offsets.commit(try storedOffsets(handle))
        nextRenewal = Deadline.now + KafkaClient.probeInterval
    }

    func commit() throws(ConnectorFailure) {
        published.merge(exchange(&received, with: [:])) { $1 }
        try storePublished()
    }

    private func storePublished() throws(ConnectorFailure) {
        guard !published.isEmpty else { return }
        _ = try open()
        try offsets.commit(published)
        stored.merge(exchange(&published, with: [:])) { $1 }
    }

    private func open() throws(ConnectorFailure) -> KafkaHandle {
        defer {
            // The offsets of a deleted topic would skip the records of its successor.
            if client.topicFailure != nil {
                let usable = Set(partitions)
                published = published.filter { usable.contains($0.key) }
                stored = stored.filter { usable.contains($0.key) }
            }
        }
        return try client.open()
    }

    /// Those of the usable topics, as of the last query.
    private var partitions: [KafkaPartition] {
        zip(definition.topics, client.states).flatMap { topic, state in
            (0..<((try? state.get())?.partitionCount ?? 0)).map { .init(topic: topic, number: $0) }
        }
    }

    // MARK: Starting

    /// Changing the assignment of a handle would have it wait for partitions that may be gone.
    private func assignedHandle() throws(ConnectorFailure) -> KafkaHandle {
        var handle = try open()
        if handle === assigned {
            if assignment == partitions { return handle }
            client.close()
            handle = try open()
        }
        var starts = try storedOffsets(handle)
        try latest.store(in: &starts, of: partitions, offsets)
        assignment = partitions
        stored = starts
        expected = starts.mapValues { ($0, true) }
        for partition in assignment where starts[partition] == nil {
            starts[partition] = Int64(RD_KAFKA_OFFSET_BEGINNING)
        }
        try offsets.assign(starts)
        assigned = handle
        client.isFetching = true
        stalls.begin(assignment)
        nextReview = Deadline.now + KafkaClient.probeInterval
        return handle
    }

    private func storedOffsets(_ handle: KafkaHandle) throws(ConnectorFailure) -> KafkaOffsets.Table
    {
        let askedAt = (Deadline.now, Deadline.wallTime)
        var known = try offsets.stored(partitions) {
            guard handle !== assigned, let event = call.consume_queue(handle.records, 0) else {
                return nil
            }
            defer { call.message_destroy(event) }
            return failure(of: event.pointee)
        }
        let deleted = partitions.filter { stored[$0] != nil && known[$0] == nil }
        known.merge(try replaceOffsets(of: deleted)) { $1 }
        offsetsSeenAt = askedAt
        return known
    }

    /// Kafka deletes offsets with their group, and with their topic. If the topic was created
    /// again, all its records are newer than the last sight of the offsets, and must be read.
    private func replaceOffsets(of deleted: [KafkaPartition]) throws(ConnectorFailure)
        -> KafkaOffsets.Table
    {
        var starts = try offsets.ends(deleted)
        let firsts = try offsets.firsts(deleted, since: offsetsSeenAt.time)
        starts.merge(firsts ?? [:], uniquingKeysWith: min)
        starts.merge(stored.filter { starts[$0.key] != nil }, uniquingKeysWith: min)
        try offsets.commit(starts)
        for (partition, start) in starts where stored.updateValue(start, forKey: partition) != start
        {
            (received[partition], published[partition]) = (nil, nil)
            assignment = []
        }
        return starts
    }

    // MARK: Reading

    func receive(waiting: Duration) throws(ConnectorFailure) -> SourceBatch {
        try storePublished()
        let handle = try assignedHandle()
        var (batch, advanced) = (SourceBatch(), KafkaOffsets.Table())
        var (count, bytes) = (0, 0)
        var topic = (pointer: OpaquePointer?.none, name: "")
        let wait = Int32(clamping: waiting.nanoseconds / 1_000_000)
        while count < Self.batchMessagesMax, bytes < Self.batchBytesMax,
            let pointer = call.consume_queue(handle.records, count == 0 ? wait : 0)
        {
            defer { withExtendedLifetime(handle) { call.message_destroy(pointer) } }
            count += 1
            let record = pointer.pointee
            if record.rkt != topic.pointer {
                topic = (record.rkt, record.rkt.map { String(nullable: call.topic_name($0)) } ?? "")
            }
            let partition = KafkaPartition(topic: topic.name, number: record.partition)
            let isAtEnd = record.err == RD_KAFKA_RESP_ERR__PARTITION_EOF
            guard isAtEnd || record.err == RD_KAFKA_RESP_ERR_NO_ERROR else {
                try handleError(record, in: partition)
                continue
            }
            batch.warning = gap(before: record.offset, in: partition, handle) ?? batch.warning
            let next = record.offset + (isAtEnd ? 0 : 1)
            if advanced.updateValue(next, forKey: partition) == nil || isAtEnd {
                stalls.recordProgress(of: partition, isAtEnd: isAtEnd)
            }
            expected[partition] = (next, false)
            if isAtEnd { continue }
            var message = client.library.message(pointer)
            message.tenant = definition.tenant
            bytes += record.len + record.key_len + message.properties.count
            if latest.skips(offset: record.offset, time: message.time, in: partition) { continue }
            batch.add(message, if: definition.condition, as: definition.publish)
        }
        if !advanced.isEmpty, Deadline.now >= offsetsSeenAt.instant + Self.offsetsTrustTime {
            _ = try storedOffsets(handle)
            // The batch may begin in the middle of a new topic.
            guard !assignment.isEmpty else { return SourceBatch() }
        }
        received.merge(advanced.filter { stored[$0.key] != $0.value }) { $1 }
        if handle.sockets.hasTransferred() { stalls.recordTransfer() }
        // The caller commits only a batch that has something.
        guard batch.isEmpty else { return batch }
        try commit()
        if count == 0, Deadline.now >= nextReview { try reviewStalls() }
        return batch
    }

    /// librdkafka retries a fetch that a broker has refused, so the other partitions can go on. It
    /// skips records that it cannot decode, which only a new handle prevents.
    private func handleError(_ event: rd_kafka_message_t, in partition: KafkaPartition)
        throws(ConnectorFailure)
    {
        let (error, failure) = (KafkaError(event.err), failure(of: event))
        let isAssigned = assignment.contains(partition)
        if isAssigned { stalls.record(failure, of: partition) }
        if !isAssigned || error.isLocal || error.isMissingTopic {
            throw client.close(after: failure)
        }
    }

    private func failure(of event: rd_kafka_message_t) -> ConnectorFailure {
        let topic = event.rkt.map { String(nullable: call.topic_name($0)) }
        let subject =
            topic.map { "cannot read from Kafka topic \($0)" }
            ?? "cannot use Kafka group \(offsets.group)"
        var failure = client.library.failure(KafkaError(event.err), subject)
        // A source cannot set a record aside that it cannot fetch.
        if failure.kind == .message { failure.kind = .configuration }
        return failure
    }

    private func reviewStalls() throws(ConnectorFailure) {
        nextReview = Deadline.now + KafkaClient.probeInterval
        guard !stalls.isCatchingUp else { return stalls.review(unread: []) }
        let ends: KafkaOffsets.Table
        do throws(ConnectorFailure) {
            ends = try offsets.ends(assignment.filter { client.offlineSince[$0] == nil })
        } catch {
            // A throttled client gets no answer. Its next handle would seem to run.
            for partition in assignment { stalls.record(error, of: partition) }
            throw error
        }
        let unread = ends.filter { expected[$0.key]?.offset ?? -1 < $0.value }
        stalls.review(unread: Set(unread.keys))
        // A new handle shows whether the problem has ended, even if no record is waiting.
        if stalls.problem != nil { client.close() }
    }

    /// Describes the records that retention has removed before they were read. Compaction and
    /// transactions leave gaps too, but those lie after the start of the partition.
    private func gap(before offset: Int64, in partition: KafkaPartition, _ handle: KafkaHandle)
        -> String?
    {
        guard let next = expected[partition], offset != next.offset else { return nil }
        if offset < next.offset {
            return "\(partition) has gone back from offset \(next.offset) to \(offset)"
        }
        var (low, high) = (offset, offset)
        if next.isStored {
            let start = try? client.wait { handle, milliseconds in
                var (low, high) = (offset, offset)
                _ = handle.library.call.query_watermark_offsets(
                    handle.client, partition.topic, partition.number, &low, &high, milliseconds)
                return low
            }
            low = start ?? low
        } else {
            _ = call.get_watermark_offsets(
                handle.client, partition.topic, partition.number, &low, &high)
        }
        guard low > next.offset else { return nil }
        return
            "\(partition) has a gap: offsets \(next.offset) to \(offset - 1) were removed unread"
    }
}
