import CKafka

/// The delivery reports of one batch, which arrive in any order. An *offset* counts from the start
/// of the batch. Confined to the sink's thread.
struct KafkaReports {
    private var written: [(offset: Int, partition: KafkaPartition)] = []
    private var firstFailed: [KafkaPartition: Int] = [:]

    /// The messages that need not be sent again. One that has overtaken a failed message of its
    /// partition must follow it once more, or its key would end with an old value.
    var writtenInOrder: [Int] {
        written.filter { $0.offset < firstFailed[$0.partition] ?? .max }.map(\.offset)
    }

    /// Returns nil if Kafka has the record.
    mutating func add(_ report: rd_kafka_message_t, at offset: Int, topic: String) -> KafkaError? {
        let partition = KafkaPartition(topic: topic, number: report.partition)
        let isSuccess = report.err == RD_KAFKA_RESP_ERR_NO_ERROR
        // A success without an offset is librdkafka's guess from the success of a later request.
        if isSuccess, report.offset != RD_KAFKA_OFFSET_INVALID {
            written.append((offset, partition))
            return nil
        }
        firstFailed[partition] = min(offset, firstFailed[partition] ?? .max)
        return KafkaError(isSuccess ? RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER : report.err)
    }
}
