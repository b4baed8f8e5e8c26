import Base
import CKafka
import Sinks

/// Produces a batch, and waits for its delivery reports.
///
/// The producer is idempotent, and stops at the first record that Kafka refuses, so that no later
/// one overtakes it. It is replaced after every failure.
final class KafkaSink: SinkConnector {
    private enum Target {
        case topic(OpaquePointer?)
        case rejected(String, Blame.Evidence)
    }

    /// A batch ends after this time of looking up new topics.
    private static let lookupTime = Duration.milliseconds(500)

    private let destination: KafkaDestination
    private let client: KafkaClient
    private var idText = ByteWriter()
    private var topics = KafkaTopics()

    init(_ destination: KafkaDestination, name: String, _ context: ConnectorContext)
        throws(ConnectorFailure)
    {
        self.destination = destination
        let options = [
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
        topics = KafkaTopics()
    }

    func send(_ batch: ArraySlice<SinkMessage>) -> SendResult {
        var progress = BatchProgress(count: batch.count)
        do {
            if topics.isFull { close() }
            let handle = try client.open()
            for (message, target) in zip(batch, try targets(of: batch, handle))
            where progress.canStart {
                switch target {
                case .topic(let topic): produce(message, to: topic, handle, &progress)
                case .rejected(let reason, let evidence):
                    progress.reject(progress.start(), reason, evidence)
                }
            }
            var deadline = client.deadline
            while progress.pending > 0 {
                client.poll(milliseconds: try deadline.slice()) { event in
                    readReports(event, &progress)
                    deadline = deadline.renewed
                }
            }
        } catch {
            progress.fail(error)
        }
        let result = progress.result
        if result.failure != nil { topics = KafkaTopics() }
        return SendResult(
            handled: result.handled, rejections: result.rejections,
            failure: result.failure.map(client.close(after:)))
    }

    /// The topics for a prefix of the batch.
    private func targets(of batch: ArraySlice<SinkMessage>, _ handle: KafkaHandle)
        throws(ConnectorFailure) -> [Target]
    {
        guard destination.hasVaryingTopic else {
            return Array(repeating: .topic(handle.topics[0]), count: batch.count)
        }
        var targets: [Target] = []
        let end = Deadline.now + Self.lookupTime
        for message in batch {
            guard targets.isEmpty || Deadline.now < end && !topics.isFull else { break }
            switch Result(catching: { () throws(TemplateError) in
                try destination.topic(for: message)
            }) {
            case .failure(let error): targets.append(.rejected(error.reason, .certain))
            case .success(let name):
                let problem = try topics.problem(of: name, client, handle)
                targets.append(
                    problem.map { .rejected($0, .doubtful) } ?? .topic(handle.topic(named: name)))
            }
        }
        return targets
    }

    private func produce(
        _ message: SinkMessage, to topic: OpaquePointer?, _ handle: KafkaHandle,
        _ progress: inout BatchProgress
    ) {
        let offset = progress.start()
        do {
            let (key, value) = try destination.record(for: message)
            let code = withUnsafePointer(to: client.library.call) {
                apus_kafka_produce(
                    $0, handle.client, topic, key, key?.count ?? 0, value, value.count,
                    headers(of: message), Int64(clamping: message.time.milliseconds), offset)
            }
            if code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE {
                progress.reject(offset, "the record is too large for kafka.maximumRecordSize")
            } else if code != RD_KAFKA_RESP_ERR_NO_ERROR {
                progress.fail(failure(code), at: offset)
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

    private func readReports(_ event: OpaquePointer, _ progress: inout BatchProgress) {
        // All reports of one event have the same outcome.
        var cause: ConnectorFailure?
        while let report = client.library.call.event_message_next(event)?.pointee {
            let offset = Int(bitPattern: report._private)
            if report.err != RD_KAFKA_RESP_ERR_NO_ERROR { cause = cause ?? failure(report.err) }
            if let cause { progress.fail(cause, at: offset) } else { progress.confirm(offset) }
        }
    }

    private func failure(_ code: rd_kafka_resp_err_t) -> ConnectorFailure {
        client.library.failure(code, "cannot write to Kafka topic \(destination.topic)")
    }
}
