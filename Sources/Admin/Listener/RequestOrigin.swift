import Base
import HTTPTypes
import NIOCore

/// The properties of a connection that are known before its requests are decoded.
struct ConnectionOrigin: Sendable {
    /// The client's address, from the PROXY header or else from the socket. Nil for a Unix socket.
    var address: IPAddress?
    var hasProxyHeader = false
    /// True if the connection's first request uses HTTP/1.0.
    var isHTTP10 = false
}

extension ConnectionOrigin {
    /// Reads the origin from the handlers of `ClientChannel`. Fails if the connection has closed.
    init(of channel: any Channel) async throws {
        self = try await channel.eventLoop.submit {
            let pipeline = channel.pipeline.syncOperations
            var origin = try pipeline.handler(type: ProxyHeaderHandler.self).origin
            origin.isHTTP10 = try pipeline.handler(type: RequestLineHandler.self).isHTTP10
            return origin
        }.get()
    }

    /// Whether the connection stays open after the response to a request (RFC 9112, 9.3).
    func persists(after headers: HTTPFields) -> Bool {
        let options = (headers[.connection] ?? "").lowercased()
            .split { $0 == "," || $0.isWhitespace }
        return !options.contains("close") && (!isHTTP10 || options.contains("keep-alive"))
    }
}

/// The client that sent a request, and whether a proxy forwarded it.
struct RequestOrigin: Sendable {
    /// Nil for a client of a Unix socket.
    let address: IPAddress?
    /// True if the request shows any sign of a proxy, trusted or not. A proxied request never
    /// counts as local.
    let isProxied: Bool
    /// True if the proxy is one that the operator configured as trusted.
    let isFromTrustedProxy: Bool

    init(_ connection: ConnectionOrigin, _ headers: HTTPFields, _ options: AdminOptions) {
        let isTrusted = connection.address.map(options.trusts) ?? !options.trustedNetworks.isEmpty
        address =
            isTrusted
            ? Self.forwardedClient(headers, options) ?? connection.address : connection.address
        isProxied =
            connection.hasProxyHeader || headers.contains(where: Self.isSetByProxies)
            || Self.hasDefaultsOfNginx(connection, headers)
        isFromTrustedProxy = connection.hasProxyHeader || (isProxied && isTrusted)
    }

    var text: String { address?.description ?? "a Unix socket" }

    private static func isSetByProxies(_ field: HTTPField) -> Bool {
        let name = field.name.canonicalName
        return name.hasPrefix("x-forwarded-") || ["forwarded", "x-real-ip", "via"].contains(name)
    }

    /// Detects a bare `proxy_pass` of nginx before 1.29.7, which adds no forwarding header. It
    /// sends HTTP/1.0 with `Connection: close`, which is redundant in that version. Later versions
    /// cannot be told from a local client.
    private static func hasDefaultsOfNginx(
        _ connection: ConnectionOrigin, _ headers: HTTPFields
    ) -> Bool {
        connection.isHTTP10 && headers[.connection]?.lowercased() == "close"
    }

    /// Returns the last address in `X-Forwarded-For` that is not a trusted proxy. Earlier entries
    /// are ignored, because the client could have forged them.
    private static func forwardedClient(
        _ headers: HTTPFields, _ options: AdminOptions
    ) -> IPAddress? {
        let entries = headers.filter { $0.name.canonicalName == "x-forwarded-for" }
            .flatMap { $0.value.split(separator: ",") }
        var client: IPAddress?
        for entry in entries.reversed() {
            guard let address = parse(String(entry.filter { !$0.isWhitespace })) else { break }
            client = address
            if !options.trusts(address) { break }
        }
        return client
    }

    /// Some load balancers append the port.
    private static func parse(_ entry: String) -> IPAddress? {
        if let address = IPAddress(entry) { return address }
        guard entry.first != ":", case .ip(let address, _)? = ListenAddress(entry) else {
            return nil
        }
        return address
    }
}
