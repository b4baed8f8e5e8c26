import APIModel
import CommandLines
import Integrations
import JSONCoding

/// A blocking client of the HTTP API that uses one connection per request.
///
/// A request is bounded by `bodyBytesMax`, and by `--timeout`, which restarts while a body moves.
/// The client never retries, because not every request is idempotent.
struct APIClient {
    /// An API key, and the file that it was read from.
    struct Key {
        let secret: String
        let path: String?
    }

    private static let bodyBytesMax = 64 << 20

    let address: APIAddress
    /// The common options of the command line that made this client.
    let options: CtlOptions
    private let key: Key?
    private var extraTime = Duration.zero
    /// The start of every URL. Its host is the name that the node's certificate must have.
    private let base: String
    private let transport: HTTPTransport

    /// `tls` is set if the address is an `https` URL.
    init(address: APIAddress, key: Key?, options: CtlOptions, tls: ClientTLS?) {
        self.address = address
        self.key = key
        self.options = options
        var settings = HTTPTransport.Settings()
        settings.route = address.route
        settings.trust = tls?.trust ?? .system
        settings.identity = tls?.identity
        if tls?.serverName != nil, case .host(let origin) = address {
            settings.route = .server(origin)
        }
        base = (tls?.serverName?.description ?? address.url) + "/api/v1/"
        transport = HTTPTransport(settings)
    }

    /// For a request that the node holds open on purpose.
    func waiting(longerBy time: Duration) -> APIClient {
        var client = self
        client.extraTime = time
        return client
    }

    /// Asks the node whether it refuses the key. Any other failure is left to the next request.
    func isKeyRefused() -> Bool { (try? request(.get, "whoami", nil, []))?.status == 401 }

    /// Sends a request and returns the JSON response, or `null` if it has no body. `path` is
    /// relative to `/api/v1/`.
    @discardableResult
    func send(
        _ method: HTTPExchange.Method, _ path: String, body: JSONValue? = nil,
        headers: HTTPExchange.Headers = []
    ) throws(CtlError) -> JSONValue {
        try exchange(method, path, body: body, headers: headers).json
    }

    /// Like `send`, and also returns the HTTP status.
    func exchange(
        _ method: HTTPExchange.Method, _ path: String, body: JSONValue?,
        headers: HTTPExchange.Headers = []
    ) throws(CtlError) -> (json: JSONValue, status: Int) {
        let response = try request(method, path, body, headers)
        let document =
            response.body.isEmpty ? JSONValue.null : try? JSONReader.decode(response.body)
        if let document, (200..<300).contains(response.status) {
            return (document, response.status)
        }
        throw failure(response.status, document)
    }

    /// Returns the body of the response to a GET request, which need not be JSON.
    func download(_ path: String) throws(CtlError) -> [UInt8] {
        let response = try request(.get, path, nil, [])
        if response.status == 200 { return response.body }
        throw failure(response.status, try? JSONReader.decode(response.body))
    }

    private func request(
        _ method: HTTPExchange.Method, _ path: String, _ body: JSONValue?,
        _ further: HTTPExchange.Headers
    ) throws(CtlError) -> HTTPExchange.Response {
        var headers = [("Host", address.authority)] + further
        if body != nil { headers.append(("Content-Type", "application/json")) }
        if let key { headers.append(("Authorization", "Bearer \(key.secret)")) }
        var exchange = HTTPExchange(
            method, url: base + path, headers: headers, body: body?.encoded ?? [],
            timeout: options.timeout.duration + extraTime, responseBytesMax: Self.bodyBytesMax)
        exchange.allowsSlowTransfer = true
        let isQuery = method == .get || path.hasPrefix("export/")
        return try transport.sendAndWait(exchange).mapError { failure($0, isQuery: isQuery) }.get()
    }

    private func failure(_ status: Int, _ json: JSONValue?) -> CtlError {
        let problem = json?.view(ProblemBody.self)
        if status == 401 {
            if problem?.code == "keyExpired", let detail = problem?.detail {
                return CtlError(.unauthorized, detail)
            }
            let source = key?.path.map { " in \($0)" } ?? ""
            let fault = key == nil ? "an API key is required" : "the API key\(source) was rejected"
            let hint = key == nil ? InstalledKey.hint : ""
            let reason = problem?.detail.map { ". The node says: \($0)" } ?? ""
            return CtlError(
                .unauthorized, "\(fault): see --key-file and APUSCTL_API_KEY" + hint + reason)
        }
        guard let detail = problem?.detail, let code = problem?.code else {
            let hint = status == 400 && !address.usesTLS ? " If it uses TLS, use https://." : ""
            return CtlError(
                .unavailable,
                "unexpected response from \(address) (HTTP \(status)); is this an Apus node?" + hint
            )
        }
        let hint = code == "pathUnknown" ? "; the node may run an earlier release" : ""
        return CtlError(CtlError.Kind(status: status), "\(detail) (\(code))" + hint, status: status)
    }

    private func failure(_ cause: HTTPFailure, isQuery: Bool) -> CtlError {
        func notSent(_ reason: String) -> CtlError {
            CtlError(.unavailable, "cannot connect to \(address): \(reason)")
        }
        func unanswered(_ reason: String) -> CtlError {
            let note = isQuery ? "" : "; the request may still take effect"
            return CtlError(.outcomeUnknown, "no response from \(address): \(reason)\(note)")
        }
        return switch cause {
        case .nameNotFound, .unreachable, .handshakeFailed: notSent(cause.explained)
        case .connectTimedOut: notSent("timed out after \(options.timeout.text)")
        case .untrustedCertificate(let reason):
            notSent("the node's certificate is expired or not trusted (\(reason)); see --ca-file")
        case .certificateForOtherName:
            notSent("the node's certificate is for another name; see --server-name")
        case .notTLS: notSent("the listener does not use TLS; use http://")
        case .invalid(let reason): CtlError(.usage, reason)
        case .timedOut: unanswered("timed out after \(options.timeout.text)")
        case .bodyTooLong: unanswered("the response body is too large")
        case .broken(let reason): unanswered(reason)
        }
    }
}

extension HTTPFailure {
    /// The failure of a request to a node, with its likely cause.
    package var explained: String {
        guard case .unreachable = self else { return description }
        return "\(self); check that the node is running and has listeners.http, or see --url"
    }
}
