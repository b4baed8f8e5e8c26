import Base
import CKafka
import Sinks

/// One partition of a Kafka topic.
struct KafkaPartition: Hashable, Comparable, Sendable, CustomStringConvertible {
    let topic: String
    let number: Int32

    var description: String { "partition \(number) of Kafka topic \(topic)" }

    static func < (left: Self, right: Self) -> Bool {
        (left.topic, left.number) < (right.topic, right.number)
    }

    func failure(_ symptom: String) -> ConnectorFailure {
        ConnectorFailure(.temporary, "\(self) \(symptom); check Kafka's brokers and their logs")
    }
}

/// The requests about offsets that a source makes. Each throws after closing the client.
///
/// Confined to the source's thread.
struct KafkaOffsets {
    typealias Table = [KafkaPartition: Int64]
    private typealias List = UnsafeMutablePointer<rd_kafka_topic_partition_list_t>?
    private typealias Call = @Sendable (KafkaHandle, List, Int32) -> rd_kafka_resp_err_t

    let client: KafkaClient
    let group: String

    /// The group's offsets. A partition without one is left out. `meanwhile` returns the errors
    /// that librdkafka reports beside the records, such as a missing right on the group.
    func stored(_ partitions: [KafkaPartition], meanwhile: () -> ConnectorFailure?)
        throws(ConnectorFailure) -> Table
    {
        let asked = Self.table(partitions, RD_KAFKA_OFFSET_INVALID)
        return try ask(asked, "cannot read the offsets of Kafka group \(group)", meanwhile) {
            $0.library.call.committed($0.client, $1, $2)
        }.filter { $0.value >= 0 }
    }

    /// The offsets that the next records will get.
    func ends(_ partitions: [KafkaPartition]) throws(ConnectorFailure) -> Table {
        try ask(Self.table(partitions, RD_KAFKA_OFFSET_END), "cannot list Kafka's offsets") {
            $0.library.call.offsets_for_times($0.client, $1, $2)
        }
    }

    /// The first offsets of records that are not older than `time`. A partition without any is left
    /// out, and so are all if Kafka cannot search by time. Nil if Kafka responds with an error.
    func firsts(_ partitions: [KafkaPartition], since time: WallTime) throws(ConnectorFailure)
        -> Table?
    {
        let asked = Dictionary(
            uniqueKeysWithValues: partitions.map { ($0, Int64(time.milliseconds)) })
        let found = try request(asked) { $0.library.call.offsets_for_times($0.client, $1, $2) }
        return (try? found.get())?.filter { $0.value >= 0 }
    }

    func assign(_ starts: Table) throws(ConnectorFailure) {
        _ = try ask(starts, "cannot read from Kafka") { handle, list, _ in
            handle.library.call.assign(handle.client, list)
        }
    }

    func commit(_ offsets: Table) throws(ConnectorFailure) {
        guard let handle = client.handle, !offsets.isEmpty else { return }
        let call = client.library.call
        var outcome = Self.withList(offsets, call) {
            let code = call.commit_queue(handle.client, $0, handle.events, nil, nil)
            return code == RD_KAFKA_RESP_ERR_NO_ERROR ? nil : Self.read($0, code)
        }
        do throws(ConnectorFailure) {
            var deadline = client.deadline
            while outcome == nil {
                client.poll(milliseconds: try deadline.slice()) {
                    outcome = Self.read(call.event_topic_partition_list($0), call.event_error($0))
                }
                _ = client.renew(&deadline)
            }
            guard case .failure(let error)? = outcome else { return }
            let hint = error.isGroupInUse ? ", which no other consumer may use" : ""
            throw client.library.failure(error, "cannot commit to kafka.group \(group)" + hint)
        } catch {
            throw client.close(after: error)
        }
    }

    private func ask(
        _ offsets: Table, _ subject: String, _ meanwhile: () -> ConnectorFailure? = { nil },
        _ call: @escaping Call
    ) throws(ConnectorFailure) -> Table {
        switch try request(offsets, meanwhile, call) {
        case .success(let table): return table
        case .failure(let error): throw client.close(after: client.library.failure(error, subject))
        }
    }

    /// Throws only if Kafka does not answer.
    private func request(
        _ offsets: Table, _ meanwhile: () -> ConnectorFailure? = { nil }, _ call: @escaping Call
    ) throws(ConnectorFailure) -> Result<Table, KafkaError> {
        guard !offsets.isEmpty else { return .success([:]) }
        do throws(ConnectorFailure) {
            return try client.wait(meanwhile: meanwhile) { handle, milliseconds in
                Self.withList(offsets, handle.library.call) {
                    Self.read($0, call(handle, $0, milliseconds))
                }
            }
        } catch {
            throw client.close(after: error)
        }
    }

    private static func table(_ partitions: [KafkaPartition], _ offset: Int32) -> Table {
        Dictionary(uniqueKeysWithValues: partitions.map { ($0, Int64(offset)) })
    }

    private static func withList<Value>(
        _ offsets: Table, _ call: apus_kafka, _ body: (List) -> Value
    ) -> Value {
        let list = call.topic_partition_list_new(Int32(clamping: offsets.count))
        defer { call.topic_partition_list_destroy(list) }
        for (partition, offset) in offsets {
            call.topic_partition_list_add(list, partition.topic, partition.number)?.pointee.offset =
                offset
        }
        return body(list)
    }

    /// A request succeeds as a whole even if some of its partitions fail.
    private static func read(_ list: List, _ code: rd_kafka_resp_err_t) -> Result<Table, KafkaError>
    {
        guard code == RD_KAFKA_RESP_ERR_NO_ERROR else { return .failure(KafkaError(code)) }
        var table: Table = [:]
        let count = Int(list?.pointee.cnt ?? 0)
        for entry in UnsafeBufferPointer(start: list?.pointee.elems, count: count) {
            if entry.err != RD_KAFKA_RESP_ERR_NO_ERROR { return .failure(KafkaError(entry.err)) }
            let topic = String(nullable: entry.topic)
            table[KafkaPartition(topic: topic, number: entry.partition)] = entry.offset
        }
        return .success(table)
    }
}
