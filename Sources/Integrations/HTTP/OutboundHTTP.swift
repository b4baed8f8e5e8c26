import AsyncHTTPClient
import Foundation
import NIOCore
import NIOPosix
import NIOSSL
import Synchronization

/// The HTTP client for callbacks, key sets and webhooks. Safe to use from any thread.
///
/// It follows no redirects and decompresses nothing. A request has one deadline, which covers
/// connecting, sending and reading the whole response. Every feature has an instance of its own,
/// so a server that hangs cannot use up the connections of another feature. All instances share
/// one thread, which starts with the first of them.
package final class OutboundHTTP: Sendable {
    /// A request. It is a POST if it has a body, and a GET otherwise.
    package struct Request: Sendable {
        package var url: String
        package var headers: [(name: String, value: String)]
        package var body: [UInt8]?
        package var timeout: Duration
        /// A longer response body fails the request.
        package var responseBytesMax: Int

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
    package struct Response: Sendable {
        package var status: Int
        package var body: [UInt8]
    }

    /// Why a request has no response. The text contains no part of the URL but host and port.
    package enum Failure: Error, Equatable, CustomStringConvertible {
        /// `requestsMax` requests are in flight, so this one was not sent.
        case busy
        case timedOut
        case failed(String)

        package var description: String {
            switch self {
            case .busy: "too many requests are waiting for a response"
            case .timedOut: "no complete response within the timeout"
            case .failed(let reason): reason
            }
        }
    }

    private let client: HTTPClient
    private let requestsMax: Int
    private let inFlight = Atomic(0)

    /// `connectionsMax` applies to each server. Further requests wait for a connection, up to
    /// `requestsMax` in all. `authorities` is a PEM file of CA certificates that replace the
    /// system's, or empty.
    package init(connectionsMax: Int = 64, requestsMax: Int = 4_096, authorities: String = "") {
        var configuration = HTTPClient.Configuration(redirectConfiguration: .disallow)
        configuration.httpVersion = .http1Only
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = connectionsMax
        // Report a refused connection at once, instead of retrying until the deadline.
        configuration.connectionPool.retryConnectionEstablishment = false
        // Many servers close idle connections after 5 s. Close first, so that no request races it.
        configuration.connectionPool.idleTimeout = .seconds(4)
        if !authorities.isEmpty {
            var tls = TLSConfiguration.makeClientConfiguration()
            tls.trustRoots = .file(authorities)
            configuration.tlsConfiguration = tls
        }
        client = HTTPClient(eventLoopGroup: BackgroundTasks.group, configuration: configuration)
        self.requestsMax = requestsMax
    }

    deinit { client.shutdown { [client] _ in withExtendedLifetime(client) {} } }

    /// Returns why `url` cannot be requested, or nil if it can.
    package static func problem(url: String) -> String? {
        guard let parsed = URL(string: url, encodingInvalidCharacters: false),
            ["http", "https"].contains(parsed.scheme?.lowercased()), parsed.host?.isEmpty == false,
            (1...65_535).contains(parsed.port ?? 80)
        else { return "must be a URL that begins with http:// or https://" }
        return parsed.user == nil ? nil : "must not contain a user name or password"
    }

    /// Returns why the file cannot be used as `authorities`, or nil if it can.
    package static func problem(authorities path: String) -> String? {
        if path.isEmpty || (try? NIOSSLCertificate.fromPEMFile(path))?.isEmpty == false {
            return nil
        }
        return "cannot be read as CA certificates in PEM format"
    }

    package func send(_ request: Request) async throws(Failure) -> Response {
        defer { inFlight.subtract(1, ordering: .relaxed) }
        guard inFlight.add(1, ordering: .relaxed).newValue <= requestsMax else { throw .busy }
        do {
            var outgoing = try HTTPClient.Request(
                url: request.url, method: request.body == nil ? .GET : .POST,
                body: request.body.map { .bytes($0) })
            outgoing.headers.add(name: "User-Agent", value: "apus")
            for header in request.headers {
                outgoing.headers.replaceOrAdd(name: header.name, value: header.value)
            }
            let collector = ResponseAccumulator(
                request: outgoing, maxBodySize: request.responseBytesMax)
            let response = try await client.execute(
                request: outgoing, delegate: collector,
                deadline: .now() + TimeAmount(request.timeout)
            ).futureResult.get()
            return Response(
                status: Int(response.status.code),
                body: response.body.map { Array($0.readableBytesView) } ?? [])
        } catch {
            throw Self.failure(error, request)
        }
    }

    private static func failure(_ error: any Error, _ request: Request) -> Failure {
        if error is ResponseAccumulator.ResponseTooBigError {
            return .failed("the response is longer than \(request.responseBytesMax) bytes")
        }
        if let error = error as? NIOConnectionError {
            let cause = (error.connectionErrors.first?.error as? IOError)
                .map { String(cString: strerror($0.errnoCode)) }
            return .failed(
                "cannot connect to \(error.host):\(error.port): \(cause ?? "name not found")")
        }
        guard let error = error as? HTTPClientError else { return .failed("\(error)") }
        let timeouts: [HTTPClientError] = [
            .deadlineExceeded, .connectTimeout, .getConnectionFromPoolTimeout, .tlsHandshakeTimeout,
        ]
        // The full description may quote a header value, which can be a secret.
        return timeouts.contains(error) ? .timedOut : .failed(error.shortDescription)
    }
}
