import Base
import FoundationEssentials
import Synchronization

/// The HTTP client for callbacks, key sets and webhooks. Safe to use from any task.
///
/// It follows no redirects and decompresses nothing. A request has one deadline,
/// which covers the wait for a connection, connecting, sending and reading the whole response. A
/// request is sent again if a reused connection ends before the first byte of the response.
///
/// Every feature has an instance of its own, with one `HTTPTransport` for each configured server,
/// so a server that hangs cannot use up the connections of another.
package final class OutboundHTTP: Sendable {
    /// A request. It is a POST if it has a body, and a GET otherwise.
    package struct Request: Sendable {
        package var url: String
        package var headers: [(name: String, value: String)]
        package var body: [UInt8]?
        package var timeout: Duration
        /// A longer response body fails the request.
        package var responseBytesMax: Int
        /// See `HTTPExchange.needsOnlyStatus`.
        var needsOnlyStatus = false

        package init(
            url: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil,
            timeout: Duration, responseBytesMax: Int = 1 << 20
        ) {
            self.url = url
            self.headers = headers
            self.body = body
            self.timeout = timeout
            self.responseBytesMax = responseBytesMax
        }
    }

    /// A complete response with any status, including redirects.
    package typealias Response = HTTPExchange.Response

    /// Why a request has no response. The text contains no part of the URL but host and port.
    package enum Failure: Error, Equatable, CustomStringConvertible {
        /// `requestsMax` requests are in flight, so this one was not sent.
        case busy
        /// No connection could be opened.
        case unreachable(String)
        case timedOut
        case failed(String)

        package var description: String {
            switch self {
            case .busy: "too many requests are waiting for a response"
            case .timedOut: "no complete response within the timeout"
            case .unreachable(let reason), .failed(let reason): reason
            }
        }
    }

    private let settings: HTTPTransport.Settings
    private let requestsMax: Int
    private let route: OutboundRoute
    private let transports = Guarded<[HTTPOrigin: HTTPTransport]>([:])
    private let inFlight = Atomic(0)

    /// `connectionsMax` applies to each server. Further requests wait for a connection, up to
    /// `requestsMax` in all.
    init(_ route: OutboundRoute, connectionsMax: Int, requestsMax: Int = 4_096) {
        var settings = route.transportSettings
        settings.connectionsMax = connectionsMax
        self.settings = settings
        self.requestsMax = requestsMax
        self.route = route
        // Clients are created off the loops, which later start their tasks through this thread.
        _ = BackgroundTasks.thread
    }

    /// Returns why `url` cannot be requested, or nil if it can.
    package static func problem(url: String) -> String? {
        guard let parsed = parse(url), HTTPOrigin(parsed) != nil else {
            return "must be a URL that begins with http:// or https://"
        }
        return parsed.user == nil
            ? nil : "must not contain a user name or password (see the option basicAuthFile)"
    }

    package func send(_ request: Request) async throws(Failure) -> Response {
        defer { inFlight.subtract(1, ordering: .relaxed) }
        guard inFlight.add(1, ordering: .relaxed).newValue <= requestsMax else { throw .busy }
        guard let origin = Self.parse(request.url).flatMap(HTTPOrigin.init) else {
            throw .failed("the URL is not valid")
        }
        var exchange = HTTPExchange(
            request.body == nil ? .get : .post, url: request.url,
            headers: request.headers + route.headers.all(for: origin),
            body: request.body ?? [], timeout: request.timeout,
            responseBytesMax: request.responseBytesMax)
        exchange.needsOnlyStatus = request.needsOnlyStatus
        // A request that only delivers something has no client that waits for its result.
        exchange.allowsSlowTransfer = request.needsOnlyStatus
        return try await transport(to: origin).send(exchange)
            .mapError { failure($0, at: origin) }.get()
    }

    static func parse(_ url: String) -> URL? {
        URL(string: url, encodingInvalidCharacters: false)
    }

    private func transport(to origin: HTTPOrigin) -> HTTPTransport {
        transports.withLock { transports in
            let transport = transports[origin] ?? HTTPTransport(settings)
            transports[origin] = transport
            return transport
        }
    }

    private func failure(_ cause: HTTPFailure, at origin: HTTPOrigin) -> Failure {
        let proxy = route.proxy.map { " through the proxy \($0.origin.authority)" } ?? ""
        let start = "cannot connect to \(origin.authority)\(proxy): "
        return switch cause {
        case .connectTimedOut: .unreachable(start + Failure.timedOut.description)
        case .timedOut: .timedOut
        case .nameNotFound: .unreachable(start + "name not found")
        case .untrustedCertificate: .unreachable(start + "\(cause); see \(route.group).authorities")
        case .unreachable, .certificateForOtherName, .notTLS, .handshakeFailed:
            .unreachable(start + cause.description)
        case .invalid, .bodyTooLong, .broken: .failed(cause.description)
        }
    }
}
