import Admin
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// A blocking client of the HTTP API that uses one connection per request.
///
/// A request is bounded by `timeoutSeconds`, from connect to the last byte, and by
/// `ResponseReader.bodyBytesMax`. The client never retries, because not every request is
/// idempotent.
struct APIClient {
    let address: APIAddress
    let key: String?
    let timeoutSeconds: Int64
    /// Set if the address is an `https` URL.
    let tls: ClientTLS?

    /// Sends a request and returns the JSON response, or `null` if it has no body. `path` is
    /// relative to `/api/v1/`.
    @discardableResult
    func send(
        _ method: HTTPMethod, _ path: String, body: JSONValue? = nil, headers: HTTPHeaders = [:]
    ) throws(CtlError) -> JSONValue {
        let response = try request(method, path, body, headers)
        let document =
            response.body.isEmpty ? JSONValue.null : try? JSONReader.decode(response.body)
        if let document, (200..<300).contains(response.status) { return document }
        throw failure(response.status, document)
    }

    /// Returns the body of the response to a GET request, which need not be JSON.
    func download(_ path: String) throws(CtlError) -> [UInt8] {
        let response = try request(.GET, path, nil, [:])
        if response.status == 200 { return response.body }
        throw failure(response.status, try? JSONReader.decode(response.body))
    }

    private func request(
        _ method: HTTPMethod, _ path: String, _ body: JSONValue?, _ headers: HTTPHeaders
    ) throws(CtlError) -> ResponseReader.Response {
        let bytes = body?.encoded ?? []
        var head = HTTPRequestHead(version: .http1_1, method: method, uri: "/api/v1/" + path)
        head.headers = ["Host": address.authority, "Content-Length": "\(bytes.count)"]
        head.headers.add(contentsOf: headers)
        if body != nil { head.headers.add(name: "Content-Type", value: "application/json") }
        if let key { head.headers.add(name: "Authorization", value: "Bearer \(key)") }
        return try exchange(head, bytes)
    }

    private func failure(_ status: UInt, _ problem: JSONValue?) -> CtlError {
        if status == 401 {
            let fault = key == nil ? "an API key is required" : "the API key was rejected"
            return CtlError(.unauthorized, "\(fault): see --key-file and APUSCTL_API_KEY")
        }
        guard let detail = problem?["detail"]?.text, let code = problem?["code"]?.text else {
            let hint = status == 400 && tls == nil ? " If it uses TLS, use https://." : ""
            return CtlError(
                .unavailable,
                "unexpected response from \(address) (HTTP \(status)); is this an Apus node?" + hint
            )
        }
        return CtlError(CtlError.Kind(status: status), "\(detail) (\(code))", status: status)
    }

    private func exchange(_ head: HTTPRequestHead, _ body: [UInt8]) throws(CtlError)
        -> ResponseReader.Response
    {
        let deadline = NIODeadline.now() + .seconds(timeoutSeconds)
        let channel = try connect()
        defer { channel.close(promise: nil) }
        let response = channel.eventLoop.makePromise(of: ResponseReader.Response.self)
        let timer = channel.eventLoop.scheduleTask(deadline: deadline) { [timeoutSeconds] in
            response.fail(CtlError(.outcomeUnknown, "timed out after \(timeoutSeconds) s"))
        }
        defer { timer.cancel() }
        channel.eventLoop.submit {
            if let tls { try channel.pipeline.syncOperations.addHandler(tls.handler()) }
            try channel.pipeline.syncOperations.addHTTPClientHandlers()
            try channel.pipeline.syncOperations.addHandler(ResponseReader(response))
            channel.write(HTTPClientRequestPart.head(head), promise: nil)
            channel.write(
                HTTPClientRequestPart.body(.byteBuffer(ByteBuffer(bytes: body))), promise: nil)
            channel.writeAndFlush(HTTPClientRequestPart.end(nil)).cascadeFailure(to: response)
        }.cascadeFailure(to: response)
        do {
            return try response.futureResult.wait()
        } catch {
            if let problem = ClientTLS.handshakeProblem(error) {
                throw CtlError(.unavailable, "cannot connect to \(address): \(problem)")
            }
            let note = head.method == .GET ? "" : "; the request may still take effect"
            throw CtlError(
                .outcomeUnknown, "no response from \(address): \(Self.cause(error))\(note)")
        }
    }

    private func connect() throws(CtlError) -> any Channel {
        let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connectTimeout(.seconds(timeoutSeconds))
        do {
            switch address {
            case .host(let host, let port, _):
                return try bootstrap.connect(host: host, port: port).wait()
            case .unix(let path): return try bootstrap.connect(unixDomainSocketPath: path).wait()
            }
        } catch {
            throw CtlError(.unavailable, "cannot connect to \(address): \(Self.cause(error))")
        }
    }

    private static func cause(_ error: any Error) -> String {
        if let error = error as? CtlError { return error.text }
        if let error = error as? IOError { return String(cString: strerror(error.errnoCode)) }
        guard let attempts = error as? NIOConnectionError else { return "\(error)" }
        return attempts.connectionErrors.last.map { cause($0.error) }
            ?? "the host name could not be resolved"
    }
}

/// The address of a node's HTTP listener.
enum APIAddress: CustomStringConvertible {
    case host(String, port: Int, usesTLS: Bool)
    case unix(path: String)

    /// Parses `http[s]://HOST:PORT`, `HOST:PORT` and `unix:PATH`.
    init?(_ text: String) {
        if text.hasPrefix("unix:") {
            self = .unix(path: String(text.dropFirst("unix:".count)))
            return
        }
        guard let url = URL(string: text.contains("://") ? text : "http://" + text),
            url.scheme == "http" || url.scheme == "https", url.user == nil, url.query == nil,
            ["", "/"].contains(url.path), let host = url.host, !host.isEmpty,
            let port = UInt16(exactly: url.port ?? (url.scheme == "https" ? 443 : 80))
        else { return nil }
        self = .host(host, port: Int(port), usesTLS: url.scheme == "https")
    }

    /// The value of the `Host` header.
    var authority: String {
        switch self {
        case .host(let host, let port, _):
            host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        case .unix: "localhost"
        }
    }

    var description: String {
        switch self {
        case .host(_, _, let usesTLS): (usesTLS ? "https://" : "http://") + authority
        case .unix(let path): "unix:" + path
        }
    }
}

/// Collects one HTTP response. Confined to its channel's event loop. The first outcome completes
/// the promise, and later ones are ignored.
private final class ResponseReader: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart

    /// The status code and the complete body.
    struct Response: Sendable {
        var status: UInt = 0
        var body: [UInt8] = []
    }

    static let bodyBytesMax = 64 << 20

    private let promise: EventLoopPromise<Response>
    private var response = Response()

    init(_ promise: EventLoopPromise<Response>) { self.promise = promise }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head): response.status = head.status.code
        case .body(let part):
            guard response.body.count + part.readableBytes <= Self.bodyBytesMax else {
                return promise.fail(CtlError(.outcomeUnknown, "the response body is too large"))
            }
            response.body += part.readableBytesView
        case .end: promise.succeed(response)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { promise.fail(error) }

    func channelInactive(context: ChannelHandlerContext) {
        promise.fail(CtlError(.outcomeUnknown, "the connection was closed"))
    }
}
