import Base
import Integrations
import NodeSetup
import Policy
import Sinks

/// The connection of an `HTTPSink`, with the contents of its secret files.
struct HTTPSinkClient {
    /// A `BulkResponse` has some hundred bytes for each item.
    private static let responseBytesMax = 4 << 20
    /// The transport ends a request that stands still. This bounds only one that keeps moving.
    private static let requestTimeMax = Duration.seconds(86_400)
    private static let excerptLength = 200
    /// Only the start of a secret is searched for, because a response may have it cut off.
    private static let secretPrefixBytes = 8

    private let destination: HTTPDestination
    private let transport: HTTPTransport
    private let secretHeaders: HTTPExchange.Headers
    private let signer: WebhookSigner
    private let deadline: Deadline

    init(_ destination: HTTPDestination, _ context: ConnectorContext) throws(ConnectorFailure) {
        let secrets = context.secrets
        var options = OutboundConfiguration()
        options.authorities = try destination.tls?.authorities.map(secrets.path) ?? ""
        options.headersFile = try destination.secretHeaders.map(secrets.path) ?? ""
        options.basicAuthFile = try destination.basicAuth.map(secrets.path) ?? ""
        options.proxy = destination.proxy.map { "http://\($0)" } ?? ""
        let token = try destination.token.map(secrets.path) ?? ""
        let secret = try destination.signingSecret.map(secrets.bytes)
        let route: OutboundRoute
        do throws(PolicyFileError) {
            route = try OutboundRoute(options, group: "http", tokenFile: token)
            let name = destination.signingSecret?.name ?? ""
            signer =
                if let secret { try WebhookSigner(secret, path: name) } else { WebhookSigner() }
        } catch {
            throw ConnectorFailure(.configuration, error.description)
        }
        var settings = route.transportSettings
        if let (certificate, key) = destination.tls?.identity {
            settings.identity = try [certificate, key].map(secrets.bytes).flatMap(SecretFile.text)
        }
        self.destination = destination
        transport = HTTPTransport(settings)
        secretHeaders = route.headers(forURL: destination.origin)
        deadline = Deadline(Self.requestTimeMax, for: destination.origin, context.cancellation)
    }

    func send(_ request: borrowing HTTPBatch, body: [UInt8], id: String) throws(ConnectorFailure)
        -> HTTPExchange.Response
    {
        let signature = signer.headers(
            id: id, seconds: Deadline.wallTime.milliseconds / 1_000, body: body)
        var exchange = HTTPExchange(
            HTTPExchange.Method(rawValue: destination.method) ?? .post, url: request.url,
            headers: request.headers + secretHeaders + signature, body: body,
            timeout: destination.timeout, responseBytesMax: Self.responseBytesMax)
        exchange.needsOnlyStatus = true
        exchange.allowsSlowTransfer = true
        let outcome = try Handoff<HTTPTransport.Outcome>()
        transport.submit(exchange) { outcome.put($0) }
        return try outcome.take(by: deadline.renewed).mapError(failure).get()
    }

    /// The server's explanation. It is omitted if it repeats a secret.
    func excerpt(of whole: [UInt8]) -> String {
        let body = whole.prefix(2 * Self.excerptLength)
        let secrets = secretHeaders.compactMap { $0.value.split(separator: " ").last }
        let repeatsSecret = (secrets + destination.querySecrets).contains {
            body.firstRange(of: $0.utf8.prefix(Self.secretPrefixBytes)) != nil
        }
        guard !repeatsSecret else { return "; the body is not shown, because it has a secret" }
        guard !body.isEmpty else { return "" }
        return ": " + String(decoding: body.prefix(Self.excerptLength), as: UTF8.self)
    }

    private func failure(_ cause: HTTPFailure) -> ConnectorFailure {
        let reason = "cannot send to \(destination.origin): \(cause)"
        return switch cause {
        case .untrustedCertificate:
            ConnectorFailure(.configuration, reason + "; see http.tls.authoritiesFile")
        case .certificateForOtherName, .notTLS, .invalid: ConnectorFailure(.configuration, reason)
        case .timedOut: ConnectorFailure(.temporary, reason, suspect: .size)
        case .broken: ConnectorFailure(.temporary, reason, suspect: .content)
        case .nameNotFound, .unreachable, .connectTimedOut, .handshakeFailed, .bodyTooLong:
            ConnectorFailure(.temporary, reason)
        }
    }
}
