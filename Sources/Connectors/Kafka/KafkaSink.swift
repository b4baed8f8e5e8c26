import Base
import CKafka
import Sinks

/// Produces a batch, and waits for its delivery reports.
///
/// The producer is idempotent, and stops at the first record that Kafka refuses, so that no later
/// one overtakes it. It is replaced after every failure. The other partitions have meanwhile
/// confirmed later messages, which the next attempt passes over.
final class KafkaSink: SinkConnector {
    private enum Target {
        case topic(OpaquePointer?, name: String)
        case confirmed
        case rejected(String, Blame.Evidence)
    }

    /// A batch ends after this time of looking up new topics.
    private static let lookupTime = Duration.milliseconds(500)
    /// Bounds `confirmed` if its messages expire or are skipped. It is far above one batch.
    private static let confirmedMax = 1 << 20
    /// librdkafka's pause between two attempts to produce.
    private static let retryPause = Duration.milliseconds(100)

    private let destination: KafkaDestination
    private let client: KafkaClient
    private var idText = ByteWriter()
    private var topics = KafkaTopics()
    /// The messages that Kafka has confirmed behind one that has failed.
    private var confirmed: Set<SinkMessage.ID> = []

    init(_ destination: KafkaDestination, name: String, _ context: ConnectorContext)
        throws(ConnectorFailure)
    {
        self.destination = destination
        // librdkafka names an error only once it stops retrying, so it must do that in time.
        let retries = max(Int(destination.cluster.timeout / 2 / Self.retryPause), 1)
        let options = [
            ("message.send.max.retries", String(retries)),
            ("client.id", context.remoteName(name)), ("enable.idempotence", "true"),
            ("enable.gapless.guarantee", "true"), ("message.timeout.ms", "0"), ("linger.ms", "1"),
            // The Java client's choice of partition.
            ("partitioner", "murmur2_random"), ("compression.codec", destination.compression),
            ("message.max.bytes", String(destination.maximumRecordSize)),
        ]
        client = try KafkaClient(
            RD_KAFKA_PRODUCER, destination.cluster,
            topics: destination.hasVaryingTopic ? [] : [destination.topic], options: options,
            context)
    }

    func maintain() throws(ConnectorFailure) { _ = try client.open() }
    func close() {
        client.close()
        topics.forgetLookups()
    }

    func send(_ batch: ArraySlice<SinkMessage>) -> SendResult {
        var (result, hasFoundForbidden) = attempt(batch)
        // That topic's messages are now refused without a request, and the others get through.
        if hasFoundForbidden { (result, _) = attempt(batch) }
        if confirmed.count > Self.confirmedMax { confirmed = [] }
        if !confirmed.isEmpty { confirmed.subtract(batch.prefix(result.handled).map(\.id)) }
        return result
    }

    private func attempt(_ batch: ArraySlice<SinkMessage>) -> (SendResult, hasFoundForbidden: Bool)
    {
        var progress = BatchProgress(count: batch.count)
        var targets: [Target] = []
        var written: [Int] = []
        var hasFoundForbidden = false
        do {
            if topics.isFull { close() }
            let handle = try client.open()
            targets = try self.targets(of: batch, handle)
            for (message, target) in zip(batch, targets) where progress.canStart {
                switch target {
                case .topic(let topic, let name): produce(message, to: topic, name, &progress)
                case .confirmed: progress.confirm(progress.start())
                case .rejected(let reason, let evidence):
                    progress.reject(progress.start(), reason, evidence)
                }
            }
            try awaitReports(&progress, count: targets.count) { offset, error, progress in
                guard case .topic(_, let name) = targets[offset] else { return }
                guard let error else {
                    if destination.hasVaryingTopic { topics.recordWritten(name) }
                    written.append(offset)
                    return progress.confirm(offset)
                }
                let failure = failure(error, topic: name)
                if destination.hasVaryingTopic, error.concernsOneTopic {
                    topics.recordForbidden(name, failure.reason)
                    hasFoundForbidden = true
                }
                progress.fail(failure, at: offset)
            }
        } catch {
            progress.fail(error)
        }
        let result = progress.result
        guard let failure = progress.failure else { return (result, false) }
        confirmed.formUnion(written.map { batch[batch.startIndex + $0].id })
        topics.forgetLookups()
        let explained = client.close(after: failure)
        let whole = SendResult(
            handled: result.handled, rejections: result.rejections,
            failure: result.failure == nil ? nil : explained)
        return (whole, hasFoundForbidden)
    }

    /// Passes the outcome of each pending message to `body`, which ends it in `progress`.
    private func awaitReports(
        _ progress: inout BatchProgress, count: Int,
        _ body: (_ offset: Int, KafkaError?, inout BatchProgress) -> Void
    ) throws(ConnectorFailure) {
        var deadline = client.deadline
        while progress.pending > 0 {
            let slice = Result { () throws(ConnectorFailure) in try deadline.slice() }
                .mapError { Self.explain(silence: $0, count: count) }
            client.poll(milliseconds: try slice.get()) { event in
                while let report = client.library.call.event_message_next(event)?.pointee {
                    let error =
                        report.err == RD_KAFKA_RESP_ERR_NO_ERROR ? nil : KafkaError(report.err)
                    body(Int(bitPattern: report._private), error, &progress)
                }
                deadline = deadline.renewed
            }
            _ = client.renew(&deadline)
        }
    }

    /// A smaller batch helps against a quota. A single message is not to blame for a silence.
    private static func explain(silence: ConnectorFailure, count: Int) -> ConnectorFailure {
        guard silence.suspect != nil else { return silence }
        return ConnectorFailure(
            .temporary, "\(silence); check the topic's in-sync replicas and the user's quota",
            suspect: count > 1 ? .size : nil)
    }

    /// The topics for a prefix of the batch.
    private func targets(of batch: ArraySlice<SinkMessage>, _ handle: KafkaHandle)
        throws(ConnectorFailure) -> [Target]
    {
        var targets: [Target] = []
        let end = Deadline.now + Self.lookupTime
        for message in batch {
            if !confirmed.isEmpty, confirmed.contains(message.id) {
                targets.append(.confirmed)
                continue
            }
            guard destination.hasVaryingTopic else {
                targets.append(.topic(handle.topics[0], name: destination.topic))
                continue
            }
            guard targets.isEmpty || Deadline.now < end && !topics.isFull else { break }
            switch Result(catching: { () throws(TemplateError) in
                try destination.topic(for: message)
            }) {
            case .failure(let error): targets.append(.rejected(error.reason, .certain))
            case .success(let name):
                switch try topics.verdict(on: name, client) {
                case .send: targets.append(.topic(handle.topic(named: name), name: name))
                case .refuse(let reason): targets.append(.rejected(reason, .doubtful))
                case .sendAlone:
                    return targets.isEmpty
                        ? [.topic(handle.topic(named: name), name: name)] : targets
                }
            }
        }
        return targets
    }

    private func produce(
        _ message: SinkMessage, to topic: OpaquePointer?, _ name: String,
        _ progress: inout BatchProgress
    ) {
        let offset = progress.start()
        do {
            let (key, value) = try destination.record(for: message)
            let code = withUnsafePointer(to: client.library.call) {
                apus_kafka_produce(
                    $0, client.handle?.client, topic, key, key?.count ?? 0, value, value.count,
                    headers(of: message), Int64(clamping: message.time.milliseconds), offset)
            }
            if code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE {
                progress.reject(offset, "the record is too large for kafka.maximumRecordSize")
            } else if code != RD_KAFKA_RESP_ERR_NO_ERROR {
                progress.fail(failure(KafkaError(code), topic: name), at: offset)
            }
        } catch {
            progress.reject(offset, error.reason)
        }
    }

    private func headers(of message: SinkMessage) -> OpaquePointer? {
        let library = client.library
        let headers = library.call.headers_new(4)
        idText.removeAll()
        message.id.write(to: &idText)
        _ = library.call.header_add(headers, "mqtt-topic", -1, message.topic, message.topic.count)
        _ = library.call.header_add(headers, "apus-id", -1, idText.bytes.baseAddress, idText.count)
        message.forEachUserProperty { name, value in
            // A publisher must not be able to pose as another topic or message.
            guard !name.elementsEqual("mqtt-topic".utf8), !name.elementsEqual("apus-id".utf8) else {
                return
            }
            let start = name.baseAddress?.assumingMemoryBound(to: CChar.self)
            _ = library.call.header_add(headers, start, name.count, value.baseAddress, value.count)
        }
        return headers
    }

    private func failure(_ error: KafkaError, topic: String) -> ConnectorFailure {
        client.library.failure(error, "cannot write to Kafka topic \(topic)")
    }
}
