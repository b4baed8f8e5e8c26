import Base
import CKafka
import Sinks

/// Produces a batch, and waits for its delivery reports.
///
/// Kafka accepts any first sequence number from a producer, so idempotence alone lets a request
/// overtake a refused one. The producer therefore has one request in flight on each connection,
/// never gives up a request that it may repeat, and stops at one that it may not.
///
/// It is replaced after every failure. The other partitions have meanwhile confirmed later
/// messages, which the next attempt passes over.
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
    /// More than a record needs for its framing and the headers that every record has.
    private static let recordOverheadBytes = 256

    private let destination: KafkaDestination
    private let client: KafkaClient
    private var idText = ByteWriter()
    private var topics = KafkaTopics()
    /// The messages that Kafka has confirmed behind one that has failed in another partition.
    private var confirmed: Set<SinkMessage.ID> = []

    init(_ destination: KafkaDestination, name: String, _ context: ConnectorContext)
        throws(ConnectorFailure)
    {
        self.destination = destination
        let options = [
            ("max.in.flight", "1"),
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
        var reports = KafkaReports()
        var hasFoundForbidden = false
        var longestWait: Duration?
        do {
            if topics.isFull { close() }
            let handle = try client.open()
            targets = try self.targets(of: batch, handle)
            var bytes = 0
            for (message, target) in zip(batch, targets) where progress.canStart {
                switch target {
                case .topic(let topic, let name):
                    bytes += produce(message, to: topic, name, &progress)
                case .confirmed: progress.confirm(progress.start())
                case .rejected(let reason, let evidence):
                    progress.reject(progress.start(), reason, evidence)
                }
            }
            longestWait = try awaitReports(&progress, count: targets.count, bytes: bytes) {
                report, progress in
                let offset = Int(bitPattern: report._private)
                guard case .topic(_, let name) = targets[offset] else { return }
                guard let error = reports.add(report, at: offset, topic: name) else {
                    if destination.hasVaryingTopic { topics.recordWritten(name) }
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
        var result = progress.result
        result.longestWait = longestWait
        guard let failure = progress.failure else { return (result, false) }
        confirmed.formUnion(reports.writtenInOrder.map { batch[batch.startIndex + $0].id })
        topics.forgetLookups()
        let explained = client.close(after: failure)
        let whole = SendResult(
            handled: result.handled, rejections: result.rejections,
            failure: result.failure == nil ? nil : explained)
        return (whole, hasFoundForbidden)
    }

    /// Passes the report of each pending message to `body`, which ends it in `progress`. Returns
    /// the longest wait for a report.
    private func awaitReports(
        _ progress: inout BatchProgress, count: Int, bytes: Int,
        _ body: (rd_kafka_message_t, inout BatchProgress) -> Void
    ) throws(ConnectorFailure) -> Duration {
        var deadline = client.deadline
        var (lastReport, longestWait) = (Deadline.now, Duration.zero)
        // On a slow link, the endless retries of a refused request look like one long upload.
        var uploadEnd: UInt64?
        while progress.pending > 0 {
            let slice = Result { () throws(ConnectorFailure) in try deadline.slice() }
                .mapError { Self.explain(silence: $0, count: count) }
            client.poll(milliseconds: try slice.get()) { event in
                while let report = client.library.call.event_message_next(event)?.pointee {
                    body(report, &progress)
                }
                deadline = deadline.renewed
                uploadEnd = nil
                longestWait = max(longestWait, Deadline.now - lastReport)
                lastReport = Deadline.now
            }
            guard let sockets = client.handle?.sockets, sockets.hasTransferred() else { continue }
            let end = uploadEnd ?? sockets.sentBytes + 2 * UInt64(bytes)
            uploadEnd = end
            if sockets.sentBytes <= end { deadline = deadline.renewed }
        }
        return longestWait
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

    /// Returns about how many bytes the record takes in a request.
    private func produce(
        _ message: SinkMessage, to topic: OpaquePointer?, _ name: String,
        _ progress: inout BatchProgress
    ) -> Int {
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
            let headerBytes = message.topic.count + message.properties.count
            return (key?.count ?? 0) + value.count + headerBytes + Self.recordOverheadBytes
        } catch {
            progress.reject(offset, error.reason)
            return 0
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
