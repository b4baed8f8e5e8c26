import Base
import CKafka
import Glibc
import Sinks

/// Reads every partition of some topics, and stores its offsets in a consumer group.
///
/// It does not join the group. The cluster has chosen one owner already, and a new owner would
/// otherwise wait until Kafka has noticed that the old one is gone.
final class KafkaSource: SourceConnector {
    private struct Partition: Hashable {
        let topic: OpaquePointer?
        let number: Int32
    }

    private static let batchMessagesMax = 1_000
    private static let batchBytesMax = 1 << 20
    private static let prefetchKilobytes = 16_384
    private static let headersMax = 128
    /// A query for offsets blocks the source's thread for at most this long.
    private static let queryMilliseconds: Int32 = 3_000

    private let definition: SourceDefinition
    private let client: KafkaClient
    /// The handle that has been assigned its partitions, and their numbers for each topic.
    private weak var assigned: KafkaHandle?
    private var assignedCounts: [Int32] = []
    /// The next offset of each partition of `assigned` that has advanced since the last commit.
    private var offsets: [Partition: Int64] = [:]
    private var hasUncommittedRecords = false
    private let startsAtEnd: Bool
    /// The offset that should come next in each partition, and whether it is from the group.
    private var expected: [Partition: (offset: Int64, isStored: Bool)] = [:]

    init(_ definition: SourceDefinition, _ origin: KafkaOrigin, _ context: ConnectorContext)
        throws(ConnectorFailure)
    {
        self.definition = definition
        startsAtEnd = origin.start == "latest"
        let name = context.remoteName(definition.name)
        let options = [
            ("client.id", name), ("group.id", origin.group ?? name),
            ("enable.auto.commit", "false"),
            ("enable.auto.offset.store", "false"),
            // This applies when retention has removed the stored offset.
            ("auto.offset.reset", "earliest"),
            // With `latest`, a partition needs a stored offset before its first record. The next
            // owner would otherwise start at a later end.
            ("enable.partition.eof", String(origin.start == "latest")),
            ("queued.max.messages.kbytes", String(Self.prefetchKilobytes)),
            ("fetch.wait.max.ms", "100"),
        ]
        client = try KafkaClient(
            RD_KAFKA_CONSUMER, origin.cluster, topics: definition.topics, options: options, context)
    }

    var descriptor: Int32? { nil }
    private var call: apus_kafka { client.library.call }

    func maintain() throws(ConnectorFailure) { _ = try client.open() }
    func close() { client.close() }

    func receive(waiting: Duration) throws(ConnectorFailure) -> SourceBatch {
        let handle = try open()
        var batch = SourceBatch()
        var (count, bytes) = (0, 0)
        let wait = Int32(clamping: waiting.nanoseconds / 1_000_000)
        while count < Self.batchMessagesMax, bytes < Self.batchBytesMax,
            let record = call.consume_queue(handle.records, count == 0 ? wait : 0)
        {
            defer { withExtendedLifetime(handle) { call.message_destroy(record) } }
            count += 1
            let partition = Partition(topic: record.pointee.rkt, number: record.pointee.partition)
            if record.pointee.err == RD_KAFKA_RESP_ERR__PARTITION_EOF {
                batch.warning =
                    gap(before: record.pointee.offset, in: partition, handle) ?? batch.warning
                expected[partition] = (record.pointee.offset, false)
                offsets[partition] = record.pointee.offset
                continue
            }
            guard record.pointee.err == RD_KAFKA_RESP_ERR_NO_ERROR else {
                throw client.close(
                    after: client.library.failure(record.pointee.err, "cannot read from Kafka"))
            }
            batch.warning =
                gap(before: record.pointee.offset, in: partition, handle) ?? batch.warning
            expected[partition] = (record.pointee.offset + 1, false)
            let message = message(record)
            bytes += record.pointee.len + record.pointee.key_len + message.properties.count
            batch.add(message, if: definition.condition, as: definition.publish)
            offsets[partition] = record.pointee.offset + 1
            hasUncommittedRecords = true
        }
        if !hasUncommittedRecords { try commit() }
        return batch
    }

    func commit() throws(ConnectorFailure) {
        defer { (offsets, hasUncommittedRecords) = ([:], false) }
        guard let handle = client.handle, handle === assigned, !offsets.isEmpty else { return }
        var outcome: rd_kafka_resp_err_t? = withList(offsets) {
            call.commit_queue(handle.client, $0, handle.events, nil, nil)
        }
        if outcome == RD_KAFKA_RESP_ERR_NO_ERROR { outcome = nil }
        do throws(ConnectorFailure) {
            let deadline = client.deadline
            while outcome == nil {
                client.poll(milliseconds: try deadline.slice()) { outcome = call.event_error($0) }
            }
            guard let outcome, outcome != RD_KAFKA_RESP_ERR_NO_ERROR else { return }
            throw client.library.failure(
                outcome, "cannot commit to kafka.group, which no other consumer may use")
        } catch {
            throw client.close(after: error)
        }
    }

    private func open() throws(ConnectorFailure) -> KafkaHandle {
        let handle = try client.open()
        let isNew = handle !== assigned
        guard isNew || (assignedCounts != client.partitionCounts && offsets.isEmpty) else {
            return handle
        }
        var starts: [Partition: Int64] = [:]
        for (index, count) in client.partitionCounts.enumerated() {
            for number in 0..<max(count, 0) {
                // All records of a partition that has just been added are new.
                let isAdded = !isNew && number >= assignedCounts[index]
                starts[Partition(topic: handle.topics[index], number: number)] =
                    Int64(isAdded ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_STORED)
            }
        }
        try resolve(&starts, handle)
        let code = withList(starts) { call.assign(handle.client, $0) }
        guard code == RD_KAFKA_RESP_ERR_NO_ERROR else {
            throw client.close(after: client.library.failure(code, "cannot read from Kafka"))
        }
        (assigned, assignedCounts, offsets) = (handle, client.partitionCounts, [:])
        return handle
    }

    /// Replaces `OFFSET_STORED` by the group's offset, or by `start` where it has none.
    private func resolve(_ starts: inout [Partition: Int64], _ handle: KafkaHandle)
        throws(ConnectorFailure)
    {
        let asked = starts.filter { $0.value == RD_KAFKA_OFFSET_STORED }
        expected = [:]
        guard !asked.isEmpty else { return }
        let code = withList(asked) { list in
            let code = call.committed(handle.client, .init(mutating: list), Self.queryMilliseconds)
            guard code == RD_KAFKA_RESP_ERR_NO_ERROR, let list = list?.pointee else { return code }
            for entry in UnsafeBufferPointer(start: list.elems, count: Int(list.cnt)) {
                guard entry.err == RD_KAFKA_RESP_ERR_NO_ERROR else { return entry.err }
                let index = definition.topics.firstIndex(of: String(nullable: entry.topic))
                let partition = Partition(
                    topic: index.map { handle.topics[$0] }, number: entry.partition)
                if entry.offset >= 0 { expected[partition] = (entry.offset, true) }
                starts[partition] =
                    expected[partition]?.offset
                    ?? Int64(startsAtEnd ? RD_KAFKA_OFFSET_END : RD_KAFKA_OFFSET_BEGINNING)
            }
            return code
        }
        guard code != RD_KAFKA_RESP_ERR_NO_ERROR else { return }
        throw client.close(
            after: client.library.failure(code, "cannot read the offsets of kafka.group"))
    }

    /// Describes the records that retention has removed before they were read. Compaction and
    /// transactions leave gaps too, but those lie after the start of the partition.
    private func gap(before offset: Int64, in partition: Partition, _ handle: KafkaHandle)
        -> String?
    {
        guard let next = expected[partition], offset != next.offset else { return nil }
        let name = String(nullable: call.topic_name(partition.topic))
        let subject = "partition \(partition.number) of Kafka topic \(name)"
        if offset < next.offset {
            return "\(subject) has gone back from offset \(next.offset) to \(offset)"
        }
        var low = offset
        var high = offset
        _ =
            next.isStored
            ? call.query_watermark_offsets(
                handle.client, name, partition.number, &low, &high, Self.queryMilliseconds)
            : call.get_watermark_offsets(handle.client, name, partition.number, &low, &high)
        guard low > next.offset else { return nil }
        return
            "\(subject) has a gap: offsets \(next.offset) to \(offset - 1) were removed unread"
    }

    private func withList(
        _ offsets: [Partition: Int64],
        _ body: (UnsafePointer<rd_kafka_topic_partition_list_t>?) -> rd_kafka_resp_err_t
    ) -> rd_kafka_resp_err_t {
        let list = call.topic_partition_list_new(Int32(clamping: offsets.count))
        defer { call.topic_partition_list_destroy(list) }
        for (partition, offset) in offsets where partition.topic != nil {
            call.topic_partition_list_add(list, call.topic_name(partition.topic), partition.number)?
                .pointee.offset = offset
        }
        return body(list)
    }

    private func message(_ pointer: UnsafePointer<rd_kafka_message_t>) -> SinkMessage {
        let record = pointer.pointee
        var message = SinkMessage(
            topic: Self.bytes(call.topic_name(record.rkt)),
            payload: Self.bytes(record.payload, record.len))
        message.key = record.key.map { Self.bytes($0, record.key_len) }
        message.id.partition = Int(record.partition)
        message.id.sequence = UInt64(clamping: record.offset)
        message.time = WallTime(
            milliseconds: UInt64(clamping: call.message_timestamp(pointer, nil)))
        var headers: OpaquePointer?
        guard call.message_headers(pointer, &headers) == RD_KAFKA_RESP_ERR_NO_ERROR else {
            return message
        }
        var (name, value, size): (UnsafePointer<CChar>?, UnsafeRawPointer?, Int) = (nil, nil, 0)
        for index in 0... {
            guard
                call.header_get_all(headers, index, &name, &value, &size)
                    == RD_KAFKA_RESP_ERR_NO_ERROR
            else { break }
            let pair = [Self.bytes(name), Self.bytes(value, size)]
            // A user property must be text. Loop prevention depends on `apus-via`, which is last.
            guard pair.allSatisfy({ $0.count <= UInt16.max && $0.withUnsafeBytes(\.isText) }),
                index < Self.headersMax || pair[0].elementsEqual("apus-via".utf8)
            else { continue }
            message.appendUserProperty(name: pair[0], value: pair[1])
        }
        return message
    }

    private static func bytes(_ start: UnsafeRawPointer?, _ count: Int) -> [UInt8] {
        start == nil ? [] : Array(UnsafeRawBufferPointer(start: start, count: count))
    }

    private static func bytes(_ text: UnsafePointer<CChar>?) -> [UInt8] {
        bytes(text, text.map { strlen($0) } ?? 0)
    }
}
