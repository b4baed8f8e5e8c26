import Base
import CKafka
import Policy
import Sinks

/// What a Kafka sink and source have in common: creating the handle, and checking its health.
///
/// librdkafka retries forever, and also reports errors that it recovers from. After an error, and
/// every `probeInterval`, a metadata query therefore decides whether the cluster is usable.
/// Confined to the connector's thread.
final class KafkaClient {
    private static let probeInterval = Duration.seconds(15)
    /// Keeps one unreachable broker from causing a query for every connection attempt.
    private static let probeGapMin = Duration.seconds(1)

    let library: KafkaLibrary
    private let type: rd_kafka_type_t
    private let cluster: KafkaCluster
    private let topics: [String]
    private let ownOptions: KafkaHandle.Options
    private let context: ConnectorContext
    private(set) var handle: KafkaHandle?
    /// For each topic, as of the last query.
    private(set) var partitionCounts: [Int32] = []
    private var lastProbe: Instant?
    /// The most telling error since the last successful query.
    private var reported: ConnectorFailure?

    init(
        _ type: rd_kafka_type_t, _ cluster: KafkaCluster, topics: [String],
        options: KafkaHandle.Options, _ context: ConnectorContext
    ) throws(ConnectorFailure) {
        library = try KafkaLibrary(path: context.kafkaLibrary)
        self.type = type
        self.cluster = cluster
        self.topics = topics
        ownOptions = options
        self.context = context
        _ = try connectionOptions()
    }

    var deadline: Deadline {
        Deadline(cluster.timeout, for: "Kafka at \(cluster.servers)", context.cancellation)
    }

    /// Returns a healthy handle. No request of the caller may be in progress.
    func open() throws(ConnectorFailure) -> KafkaHandle {
        let handle =
            if let handle { handle } else {
                try KafkaHandle(type, connectionOptions() + ownOptions, topics: topics, library)
            }
        self.handle = handle
        poll(milliseconds: 0) { _ in }
        let gap = reported == nil ? Self.probeInterval : Self.probeGapMin
        if let lastProbe, Deadline.now < lastProbe + gap { return handle }
        do {
            if topics.isEmpty { _ = try probe(handle, topic: nil) }
            partitionCounts = try topics.map { name throws(ConnectorFailure) in
                try probe(handle, topic: name)
            }
        } catch {
            throw close(after: error)
        }
        (lastProbe, reported) = (Deadline.now, nil)
        return handle
    }

    /// Passes every event but errors to `body`. It waits only for the first.
    func poll(milliseconds: Int32, _ body: (OpaquePointer) -> Void) {
        var wait = milliseconds
        while let handle, let event = library.call.queue_poll(handle.events, wait) {
            if library.call.event_type(event) == RD_KAFKA_EVENT_ERROR {
                note(event)
            } else {
                body(event)
            }
            library.call.event_destroy(event)
            wait = 0
        }
    }

    func close() { (handle, lastProbe, reported) = (nil, nil, nil) }

    /// Discards the handle, and adds what librdkafka has reported to an unspecific failure.
    func close(after failure: ConnectorFailure) -> ConnectorFailure {
        defer { close() }
        guard failure.kind == .temporary, let reported else { return failure }
        return ConnectorFailure(reported.kind, "\(failure); \(reported)", suspect: failure.suspect)
    }

    /// A short query comes first, so that a refused connection or login is explained at once.
    func probe(_ handle: KafkaHandle, topic: String?) throws(ConnectorFailure) -> Int32 {
        let (deadline, whole) = (deadline, Int32(clamping: cluster.timeout.nanoseconds / 1_000_000))
        let first = try deadline.run {
            handle.partitionCount(ofTopic: topic, milliseconds: min(3_000, whole / 2))
        }
        poll(milliseconds: 0) { _ in }
        guard case .failure(let failure) = first, failure.kind == .temporary, reported == nil else {
            return try first.get()
        }
        return try deadline.run { handle.partitionCount(ofTopic: topic, milliseconds: whole) }.get()
    }

    private func note(_ event: OpaquePointer) {
        var code = library.call.event_error(event)
        guard reported == nil || code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN else { return }
        if code == RD_KAFKA_RESP_ERR__FATAL {
            var text = [CChar](repeating: 0, count: 8)
            code = library.call.fatal_error(handle?.client, &text, text.count)
        }
        var reason = String(nullable: library.call.event_error_string(event))
        if code == RD_KAFKA_RESP_ERR__AUTHENTICATION, let sasl = cluster.sasl {
            reason = reason.prefix(300) + "; " + library.loginRemedy(mechanism: sasl.mechanism)
        }
        let isConfiguration = library.failure(code, "").kind == .configuration
        guard isConfiguration || reported?.kind != .configuration else { return }
        reported = ConnectorFailure(isConfiguration ? .configuration : .temporary, reason)
    }

    /// A definition cannot name librdkafka's options, because some load code or run commands.
    private func connectionOptions() throws(ConnectorFailure) -> KafkaHandle.Options {
        let security =
            (cluster.sasl == nil ? "" : "sasl_") + (cluster.tls == nil ? "plaintext" : "ssl")
        var options = [
            ("bootstrap.servers", cluster.servers), ("security.protocol", security),
            ("socket.nagle.disable", "true"), ("socket.keepalive.enable", "true"),
            ("reconnect.backoff.max.ms", "1000"),
        ]
        if let (mechanism, user, file) = cluster.sasl {
            options += [("sasl.mechanism", mechanism), ("sasl.username", user)]
            options.append(("sasl.password", try context.secrets.line(of: file)))
        }
        guard let tls = cluster.tls else { return options }
        options.append(("ssl.endpoint.identification.algorithm", "https"))
        let files = [
            ("ssl.ca.location", tls.authorities), ("ssl.key.location", tls.identity?.key),
            ("ssl.certificate.location", tls.identity?.certificate),
        ]
        for case (let name, let file?) in files {
            options.append((name, try context.secrets.path(of: file)))
        }
        return options
    }
}
