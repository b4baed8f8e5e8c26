import Base
import Integrations
import Policy
import Sinks

/// Sends one request at a time. A 2xx status confirms all its messages, except the failed items of
/// a `BulkResponse`.
final class HTTPSink: SinkConnector {
    private static let retryAfterSecondsMax = 600
    /// `send` returns after this time, so that the messages so far are acknowledged.
    private static let turnTime = Duration.milliseconds(250)
    /// How often a single message is sent while it gets status 404: usually, and for `doubtTime`
    /// after a repetition has succeeded. One of several servers may lack the path for a while.
    private static let attemptsUsual = 3
    private static let attemptsInDoubt = 20
    private static let doubtTime = Duration.seconds(60)
    /// Some services refuse an old token with 400, like a bad message. After a refusal, the secrets
    /// are therefore read again if they are this old, which costs a new connection.
    private static let secretsTime = Duration.seconds(1)

    private let destination: HTTPDestination
    private let context: ConnectorContext
    /// Nil after a failure, so that the next attempt reads the secret files again.
    private var client: HTTPSinkClient?
    private var secretsEnd = Instant.zero
    private var doubtEnd = Instant.zero

    init(_ destination: HTTPDestination, _ context: ConnectorContext) throws(ConnectorFailure) {
        self.destination = destination
        self.context = context
        client = try HTTPSinkClient(destination, context)
    }

    func maintain() {}
    func close() { client = nil }

    func send(_ batch: ArraySlice<SinkMessage>) -> SendResult {
        var rejections: [SendResult.Rejection] = []
        var handled = 0
        var writtenRows = 0
        let turnEnd = Deadline.now + Self.turnTime
        while handled < batch.count, Deadline.now < turnEnd {
            var request = HTTPBatch(destination)
            var rows: [Int] = []
            for message in batch.dropFirst(handled) {
                let before = request.rowCount
                do {
                    guard try request.add(message) else { break }
                } catch {
                    rejections.append(.init(offset: handled + rows.count, reason: error.reason))
                }
                rows.append(request.rowCount - before)
            }
            let id = Self.requestID(batch.dropFirst(handled).prefix(rows.count))
            let result =
                request.rowCount == 0
                ? SendResult(handled: rows.count) : send(&request, id: id, rows: rows)
            rejections += result.rejections.map {
                .init(offset: handled + $0.offset, reason: $0.reason, $0.evidence)
            }
            handled += result.handled
            writtenRows += rows.prefix(result.handled).reduce(0, +)
            for rejection in result.rejections { writtenRows -= rows[rejection.offset] }
            // The caller decides how many refusals in a row are worth trying.
            guard result.failure == nil, result.rejections.isEmpty else {
                return SendResult(
                    handled: handled, rejections: rejections, failure: result.failure,
                    wroteNothing: writtenRows == 0)
            }
        }
        return SendResult(handled: handled, rejections: rejections, wroteNothing: writtenRows == 0)
    }

    /// Receivers drop a request whose ID they know, so other messages need another ID. In a sink
    /// for all tenants, the first message and the count do not determine the others.
    private static func requestID(_ messages: ArraySlice<SinkMessage>) -> String {
        let first = messages[messages.startIndex].id
        guard first.tenant != nil else { return "\(first)-\(messages.count)" }
        var ids = ByteWriter(capacity: 64 * messages.count)
        for message in messages {
            message.id.write(to: &ids)
            ids.append(UInt8(ascii: " "))
        }
        return "\(first)-\(messages.count)-\(String(BucketHash.hash(ids.array), radix: 16))"
    }

    private func send(_ request: inout HTTPBatch, id: String, rows: [Int]) -> SendResult {
        do {
            return try post(&request, id: id, rows: rows)
        } catch {
            if error.kind != .message || Deadline.now >= secretsEnd { client = nil }
            guard error.kind == .message, rows.count == 1 else {
                return SendResult(handled: 0, failure: error)
            }
            return SendResult(
                handled: 1, rejections: [.init(offset: 0, reason: error.reason, .refused)])
        }
    }

    private func post(_ request: inout HTTPBatch, id: String, rows: [Int]) throws(ConnectorFailure)
        -> SendResult
    {
        if client == nil { secretsEnd = Deadline.now + Self.secretsTime }
        let client = if let client { client } else { try HTTPSinkClient(destination, context) }
        self.client = client
        let body = request.finish()
        var response = try client.send(request, body: body, id: id)
        if response.status == 404, rows.count == 1, destination.hasVaryingTarget {
            let attempts = Deadline.now < doubtEnd ? Self.attemptsInDoubt : Self.attemptsUsual
            for _ in 1..<attempts where response.status == 404 {
                response = try client.send(request, body: body, id: id)
            }
            if response.status < 300 { doubtEnd = Deadline.now + Self.doubtTime }
        }
        var start: String {
            "\(destination.origin) responded with status \(response.status)"
                + client.excerpt(of: response.body)
        }
        switch response.status {
        case 200..<300:
            guard let bulk = BulkResponse(response.body) else {
                return SendResult(handled: rows.count)
            }
            return bulk.result(rows: rows) {
                "\(destination.origin) has not stored an item" + client.excerpt(of: $0)
            }
        // A receiver that is merely unwell does not complain of a message's size.
        case 413 where rows.count == 1:
            let reason = ConnectorFailure(.message, start).reason
            return SendResult(handled: 1, rejections: [.init(offset: 0, reason: reason, .certain)])
        case 400, 409, 413, 422:
            throw ConnectorFailure(.message, start)
        // Otherwise a publisher could block the sink by choosing a topic.
        case 404 where destination.hasVaryingTarget, 414 where destination.hasVaryingTarget,
            431 where destination.hasVaryingTarget:
            throw ConnectorFailure(.message, start)
        case 300..<400:
            throw ConnectorFailure(
                .configuration, start + "; redirects are not followed, so correct http.url")
        // A firewall responds with 403 to content that it dislikes, and a proxy with 502 to a
        // request that makes its server crash.
        case 401, 403:
            var failure = ConnectorFailure(
                .configuration, start + "; check http.tokenFile, basicAuthFile or headersFile",
                suspect: response.status == 403 ? .content : nil)
            failure.concernsTenant = destination.addressesTenant
            throw failure
        case 408, 423, 425, 429, 500...:
            let seconds = min(response.retryAfterSeconds, Self.retryAfterSecondsMax)
            var failure = ConnectorFailure(
                .temporary, start, retryAfter: seconds > 0 ? .seconds(seconds) : nil,
                suspect: [408: .size, 504: .size, 500: .content, 502: .content][response.status])
            failure.isHandlerError = response.status == 500 && seconds == 0
            // The other two need the partition's search, or smaller batches.
            failure.concernsTenant =
                destination.addressesTenant && !failure.isHandlerError && failure.suspect != .size
            throw failure
        default:
            var failure = ConnectorFailure(
                .configuration, start + "; check http.url, method and headers")
            failure.concernsTenant = destination.addressesTenant
            throw failure
        }
    }
}
