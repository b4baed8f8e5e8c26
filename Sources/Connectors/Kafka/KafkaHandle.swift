import CKafka
import Policy
import Sinks

/// A producer or consumer of librdkafka, with its queues and topics.
///
/// librdkafka's handles are thread-safe. Beside the connector, only a metadata query uses them.
final class KafkaHandle: @unchecked Sendable {
    typealias Options = [(name: String, value: String)]

    let library: KafkaLibrary
    let client: OpaquePointer
    /// Delivery reports, results of commits, and errors.
    let events: OpaquePointer?
    /// Nil for a producer.
    let records: OpaquePointer?
    let topics: [OpaquePointer]
    /// The topics that a template has named. Only the connector's thread uses this.
    private var named: [String: OpaquePointer] = [:]

    init(
        _ type: rd_kafka_type_t, _ options: Options, topics names: [String], _ library: KafkaLibrary
    ) throws(ConnectorFailure) {
        let call = library.call
        let settings = call.conf_new()
        call.conf_set_events(settings, RD_KAFKA_EVENT_DR | RD_KAFKA_EVENT_ERROR)
        call.conf_set_log_cb(settings, nil)
        var text = [CChar](repeating: 0, count: 512)
        let isValid = options.allSatisfy {
            call.conf_set(settings, $0.name, $0.value, &text, text.count) == RD_KAFKA_CONF_OK
        }
        guard isValid, let client = call.new(type, settings, &text, text.count) else {
            call.conf_destroy(settings)
            throw ConnectorFailure(
                .configuration, "librdkafka cannot start: \(String(nullable: text))")
        }
        self.library = library
        self.client = client
        events = call.queue_get_main(client)
        records = call.queue_get_consumer(client)
        topics = names.compactMap { call.topic_new(client, $0, nil) }
        guard topics.count == names.count else {
            throw ConnectorFailure(.configuration, "librdkafka refuses the topic")
        }
    }

    deinit {
        let call = library.call
        if records == nil {
            _ = call.purge(client, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT)
        }
        while let event = call.queue_poll(events, 0) { call.event_destroy(event) }
        for topic in topics + named.values { call.topic_destroy(topic) }
        for queue in [events, records] where queue != nil { call.queue_destroy(queue) }
        call.destroy_flags(client, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE)
    }

    func topic(named name: String) -> OpaquePointer? {
        if named[name] == nil { named[name] = library.call.topic_new(client, name, nil) }
        return named[name]
    }

    /// Asks a broker for the number of partitions of a topic, or without one only whether it
    /// responds. The call cannot be interrupted.
    func partitionCount(ofTopic name: String?, milliseconds: Int32) -> Result<
        Int32, ConnectorFailure
    > {
        var metadata: UnsafePointer<rd_kafka_metadata>?
        let asked = name.flatMap { library.call.topic_new(client, $0, nil) }
        defer { if let asked { library.call.topic_destroy(asked) } }
        let code = library.call.metadata(client, 0, asked, &metadata, milliseconds)
        let subject = name.map { "Kafka topic " + $0 } ?? "Kafka"
        guard let metadata else { return .failure(library.failure(code, subject)) }
        defer { library.call.metadata_destroy(metadata) }
        if name == nil { return .success(0) }
        let topic = metadata.pointee.topic_cnt > 0 ? metadata.pointee.topics?.pointee : nil
        guard let topic, topic.err == RD_KAFKA_RESP_ERR_NO_ERROR else {
            return .failure(
                library.failure(topic?.err ?? RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC, subject))
        }
        return .success(topic.partition_cnt)
    }
}
