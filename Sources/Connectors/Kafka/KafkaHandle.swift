import CKafka
import Policy
import Sinks

/// A producer or consumer of librdkafka, with its queues and topics.
///
/// librdkafka's handles are thread-safe. Any call that waits for the library's own threads may
/// never return, so `KafkaClient.wait` makes those on other threads.
final class KafkaHandle: @unchecked Sendable {
    typealias Options = [(name: String, value: String)]

    /// What a broker knows of a topic.
    struct Topic: Equatable {
        var partitionCount: Int32 = 0
        /// The partitions that have no leader.
        var offline: Set<Int32> = []
    }

    /// How long the release of a handle waits for librdkafka. It usually takes a few milliseconds.
    private static let destroyMilliseconds: Int32 = 200

    let library: KafkaLibrary
    let sockets = KafkaSockets()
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
        // A refused record is a fatal error, but librdkafka still sends the request that it has
        // prepared next. Only this callback runs in between, on the thread of that connection.
        call.conf_set_log_cb(settings) { _, _, facility, _ in
            if String(nullable: facility) == "FATAL" { KafkaSockets.disconnectThisThread() }
        }
        call.conf_set_opaque(settings, Unmanaged.passUnretained(sockets).toOpaque())
        call.conf_set_socket_cb(settings) { domain, type, transport, sockets in
            KafkaSockets.from(sockets)?.open(domain: domain, type: type, transport: transport) ?? -1
        }
        call.conf_set_closesocket_cb(settings) { KafkaSockets.from($1)?.close($0) ?? -1 }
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

    /// librdkafka 2.0.2 never finishes destroying a consumer whose topic was deleted. Its thread is
    /// then left behind.
    deinit {
        nonisolated(unsafe) let parts = (client, events, records, topics + named.values)
        sockets.disconnect()
        let destroyed = try? Handoff.start { [library, sockets] in
            let (call, (client, events, records, topics)) = (library.call, parts)
            if records == nil {
                _ = call.purge(client, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT)
            }
            while let event = call.queue_poll(events, 0) { call.event_destroy(event) }
            for topic in topics { call.topic_destroy(topic) }
            for queue in [events, records] where queue != nil { call.queue_destroy(queue) }
            withExtendedLifetime(sockets) {
                call.destroy_flags(client, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE)
            }
        }
        // Without a thread the handle lives on, and still opens its sockets through this object.
        if destroyed == nil { _ = Unmanaged.passRetained(sockets) }
        _ = destroyed?.take(waiting: Self.destroyMilliseconds)
    }

    func topic(named name: String) -> OpaquePointer? {
        if named[name] == nil { named[name] = library.call.topic_new(client, name, nil) }
        return named[name]
    }

    /// Asks a broker about a topic, or without one only whether it responds.
    func describe(topic name: String?, milliseconds: Int32) -> Result<Topic, KafkaError> {
        var metadata: UnsafePointer<rd_kafka_metadata>?
        let asked = name.flatMap { library.call.topic_new(client, $0, nil) }
        defer { if let asked { library.call.topic_destroy(asked) } }
        let code = library.call.metadata(client, 0, asked, &metadata, milliseconds)
        guard let metadata else { return .failure(KafkaError(code)) }
        defer { library.call.metadata_destroy(metadata) }
        if name == nil { return .success(Topic()) }
        let topic = metadata.pointee.topic_cnt > 0 ? metadata.pointee.topics?.pointee : nil
        guard let topic, topic.err == RD_KAFKA_RESP_ERR_NO_ERROR else {
            return .failure(KafkaError(topic?.err ?? RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC))
        }
        let all = UnsafeBufferPointer(start: topic.partitions, count: Int(topic.partition_cnt))
        let offline = all.filter { $0.leader < 0 }.map(\.id)
        return .success(Topic(partitionCount: topic.partition_cnt, offline: Set(offline)))
    }
}

extension KafkaSockets {
    fileprivate static func from(_ opaque: UnsafeMutableRawPointer?) -> KafkaSockets? {
        opaque.map { Unmanaged.fromOpaque($0).takeUnretainedValue() }
    }
}
