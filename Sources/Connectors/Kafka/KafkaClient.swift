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
    static let probeInterval = Duration.seconds(15)
    /// Keeps one unreachable broker from causing a query for every connection attempt.
    private static let probeGapMin = Duration.seconds(1)
    /// Once librdkafka has reported an error, a call gets only this long to succeed all the same.
    private static let graceTime = Duration.seconds(3)
    /// librdkafka ends a connection when one of its requests times out, even if a download is
    /// ahead of it. So it gets its longest timeout, and `wait` decides what counts as silence.
    private static let requestMilliseconds: Int32 = 300_000

    let library: KafkaLibrary
    private let type: rd_kafka_type_t
    private let cluster: KafkaCluster
    private let topics: [String]
    private let ownOptions: KafkaHandle.Options
    private let context: ConnectorContext
    private(set) var handle: KafkaHandle?
    /// For each topic, as of the last query.
    private(set) var states: [Result<KafkaHandle.Topic, ConnectorFailure>] = []
    /// When each of the topics was first seen missing.
    private(set) var missingSince: [String: WallTime] = [:]
    /// The partitions without a leader, and the first query in a row that has shown them so.
    private(set) var offlineSince: [KafkaPartition: Instant] = [:]
    /// Names a partition that has had no leader for longer than an election takes.
    private(set) var leaderFailure: ConnectorFailure?
    /// Whether a request may have to wait behind a download. `close` resets it.
    var isFetching = false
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

    /// Returns a handle that can use at least one of its topics. No request of the caller may be in
    /// progress.
    func open() throws(ConnectorFailure) -> KafkaHandle {
        let handle = if let handle { handle } else { try makeHandle() }
        self.handle = handle
        poll(milliseconds: 0) { _ in }
        let gap = reported == nil && topicFailure == nil ? Self.probeInterval : Self.probeGapMin
        if let lastProbe, Deadline.now < lastProbe + gap { return handle }
        do throws(ConnectorFailure) {
            if topics.isEmpty { _ = try probe(topic: nil) }
            states = try topics.map(state)
            reviewLeaders()
            let isAnyUsable = states.contains { (try? $0.get()) != nil }
            if let topicFailure, !isAnyUsable { throw topicFailure }
        } catch {
            throw close(after: error)
        }
        (lastProbe, reported) = (Deadline.now, nil)
        return handle
    }

    private func state(of topic: String) throws(ConnectorFailure)
        -> Result<KafkaHandle.Topic, ConnectorFailure>
    {
        let askedAt = Deadline.wallTime
        let result = try probe(topic: topic)
        if case .failure(let error) = result, error.isMissingTopic, missingSince[topic] == nil {
            missingSince[topic] = askedAt
        }
        return result.mapError { library.failure($0, "Kafka topic " + topic) }
    }

    private func reviewLeaders() {
        let now = Deadline.now
        let earlier = exchange(&offlineSince, with: [:])
        for case (let topic, .success(let state)) in zip(topics, states) {
            for number in state.offline {
                let partition = KafkaPartition(topic: topic, number: number)
                offlineSince[partition] = earlier[partition] ?? now
            }
        }
        let lasting = offlineSince.filter { now >= $0.value + Self.probeInterval }
        leaderFailure = lasting.keys.min()?.failure("has no leader")
    }

    /// Why one of the topics cannot be used.
    var topicFailure: ConnectorFailure? {
        for case .failure(let failure) in states { return failure }
        return nil
    }

    private func makeHandle() throws(ConnectorFailure) -> KafkaHandle {
        let options = try connectionOptions() + ownOptions
        return try deadline.run { [type = type.rawValue, topics, library] in
            Result { () throws(ConnectorFailure) in
                try KafkaHandle(rd_kafka_type_t(type), options, topics: topics, library)
            }
        }.get()
    }

    /// Renews a deadline while a long request or response is under way.
    func renew(_ deadline: inout Deadline) -> Bool {
        guard handle?.sockets.hasTransferred() == true else { return false }
        deadline = deadline.renewed
        return true
    }

    /// Makes a blocking call on another thread, and abandons it after `timeout` of silence. `body`
    /// gets the timeout for librdkafka. `meanwhile` can end the wait with a known cause.
    func wait<Value: Sendable>(
        meanwhile: () -> ConnectorFailure? = { nil },
        for body: @escaping @Sendable (KafkaHandle, _ milliseconds: Int32) -> Value
    ) throws(ConnectorFailure) -> Value {
        guard let handle else { throw ConnectorFailure(.temporary, "not connected to Kafka") }
        // An abandoned call keeps its handle, and those of an unreachable cluster must not pile up.
        let whole = Int32(clamping: cluster.timeout.nanoseconds / 1_000_000)
        let milliseconds = isFetching ? Self.requestMilliseconds : whole
        let result = try Handoff.start { body(handle, milliseconds) }
        var (deadline, graceEnd) = (deadline, Deadline.now + Self.graceTime)
        while true {
            // No message can cause a query to time out.
            let slice = Result { () throws(ConnectorFailure) in try deadline.slice() }
                .mapError { ConnectorFailure($0.kind, $0.reason) }
            let value = result.take(waiting: try slice.get())
            poll(milliseconds: 0) { _ in }
            if let value { return value }
            if let failure = meanwhile() { throw failure }
            if renew(&deadline) { graceEnd = Deadline.now + Self.graceTime }
            if reported != nil, Deadline.now >= graceEnd {
                throw ConnectorFailure(.temporary, "no response from Kafka at \(cluster.servers)")
            }
        }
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

    func close() {
        // An abandoned call may keep the handle for minutes.
        handle?.sockets.disconnect()
        (handle, lastProbe, reported, isFetching) = (nil, nil, nil, false)
    }

    /// Discards the handle, and adds what librdkafka has reported to an unspecific failure.
    func close(after failure: ConnectorFailure) -> ConnectorFailure {
        defer { close() }
        guard failure.kind == .temporary, let reported else { return failure }
        return ConnectorFailure(reported.kind, "\(failure); \(reported)", suspect: failure.suspect)
    }

    /// Returns an error that concerns only this topic, and throws any other.
    func probe(topic: String?) throws(ConnectorFailure) -> Result<KafkaHandle.Topic, KafkaError> {
        let result = try wait { $0.describe(topic: topic, milliseconds: $1) }
        if case .failure(let error) = result, !error.concernsOneTopic {
            throw library.failure(error, topic.map { "Kafka topic " + $0 } ?? "Kafka")
        }
        return result
    }

    private func note(_ event: OpaquePointer) {
        var code = library.call.event_error(event)
        guard reported == nil || code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN else { return }
        var text = [CChar](repeating: 0, count: 8)
        let fatal = library.call.fatal_error(handle?.client, &text, text.count)
        if fatal != RD_KAFKA_RESP_ERR_NO_ERROR {
            // The other errors are its consequences.
            guard code == RD_KAFKA_RESP_ERR__FATAL else { return }
            code = fatal
        }
        var reason = String(nullable: library.call.event_error_string(event))
        if code == RD_KAFKA_RESP_ERR__AUTHENTICATION, let sasl = cluster.sasl {
            reason = reason.prefix(300) + "; " + library.loginRemedy(mechanism: sasl.mechanism)
        }
        let isConfiguration = KafkaError(code).kind == .configuration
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
            ("socket.timeout.ms", String(Self.requestMilliseconds)),
        ]
        options += library.constantBackoff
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
