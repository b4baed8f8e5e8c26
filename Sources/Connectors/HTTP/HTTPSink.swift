import Base
import Integrations
import Policy
import Sinks

/// Sends one request at a time. Any 2xx status confirms all its messages.
final class HTTPSink: SinkConnector {
    private static let retryAfterSecondsMax = 600
    /// `send` returns after this time, so that the messages so far are acknowledged.
    private static let turnTime = Duration.milliseconds(250)

    private let destination: HTTPDestination
    private let context: ConnectorContext
    /// Nil after a failure, so that the next attempt reads the secret files again.
    private var client: HTTPSinkClient?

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
        let turnEnd = Deadline.now + Self.turnTime
        while handled < batch.count, Deadline.now < turnEnd {
            var request = HTTPBatch(destination)
            var end = handled
            for message in batch.dropFirst(handled) {
                do {
                    guard try request.add(message) else { break }
                } catch {
                    rejections.append(.init(offset: end, reason: error.reason))
                }
                end += 1
            }
            // Receivers drop a request whose ID they know, so half a batch needs another ID.
            let id = "\(batch[batch.startIndex + handled].id)-\(end - handled)"
            do {
                if !request.isEmpty { try post(&request, id: id) }
            } catch {
                guard error.kind == .message, end - handled == 1 else {
                    if error.kind != .message { client = nil }
                    return SendResult(handled: handled, rejections: rejections, failure: error)
                }
                rejections.append(.init(offset: handled, reason: error.reason))
            }
            handled = end
        }
        return SendResult(handled: handled, rejections: rejections)
    }

    private func post(_ request: inout HTTPBatch, id: String) throws(ConnectorFailure) {
        let client = if let client { client } else { try HTTPSinkClient(destination, context) }
        self.client = client
        let response = try client.send(&request, id: id)
        let start = "\(destination.origin) responded with status \(response.status)"
        switch response.status {
        case 200..<300: return
        case 400, 409, 413, 422:
            throw ConnectorFailure(.message, start + client.excerpt(of: response))
        // Otherwise a publisher could block the sink by choosing a topic.
        case 404 where destination.hasVaryingTarget, 414 where destination.hasVaryingTarget,
            431 where destination.hasVaryingTarget:
            throw ConnectorFailure(.message, start)
        case 300..<400:
            throw ConnectorFailure(
                .configuration, start + "; redirects are not followed, so correct http.url")
        case 401, 403:
            throw ConnectorFailure(
                .configuration, start + "; check http.tokenFile, basicAuthFile or headersFile")
        case 408, 423, 425, 429, 500...:
            let seconds = min(response.retryAfterSeconds, Self.retryAfterSecondsMax)
            throw ConnectorFailure(
                .temporary, start, retryAfter: seconds > 0 ? .seconds(seconds) : nil)
        default:
            throw ConnectorFailure(.configuration, start + "; check http.url, method and headers")
        }
    }
}
