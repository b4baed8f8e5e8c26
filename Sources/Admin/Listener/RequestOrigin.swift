import Base
import HTTP

/// The properties of a connection that are known before its requests are decoded.
struct ConnectionOrigin: Sendable {
    /// The client's address, from the PROXY header or else from the socket. Nil for a Unix socket.
    var address: IPAddress?
    var hasProxyHeader: Bool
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

    init(_ connection: ConnectionOrigin, _ head: RequestHead, _ options: AdminOptions) {
        let headers = head.fields
        let isTrusted = connection.address.map(options.trusts) ?? !options.trustedNetworks.isEmpty
        address =
            isTrusted
            ? Self.forwardedClient(headers, options) ?? connection.address : connection.address
        isProxied =
            connection.hasProxyHeader || headers.contains(where: Self.isSetByProxies)
            || Self.hasDefaultsOfNginx(head)
        isFromTrustedProxy = connection.hasProxyHeader || (isProxied && isTrusted)
    }

    var text: String { address?.description ?? "a Unix socket" }

    private static func isSetByProxies(_ field: HTTPField) -> Bool {
        let name = field.name
        return name.hasPrefix("x-forwarded-") || ["forwarded", "x-real-ip", "via"].contains(name)
    }

    /// Detects a bare `proxy_pass` of nginx before 1.29.7, which adds no forwarding header. It
    /// sends HTTP/1.0 with `Connection: close`, which is redundant in that version. Later versions
    /// cannot be told from a local client.
    private static func hasDefaultsOfNginx(_ head: RequestHead) -> Bool {
        head.isHTTP10 && head.fields["connection"]?.lowercased() == "close"
    }

    /// Returns the last address in `X-Forwarded-For` that is not a trusted proxy. Earlier entries
    /// are ignored, because the client could have forged them.
    private static func forwardedClient(
        _ headers: [HTTPField], _ options: AdminOptions
    ) -> IPAddress? {
        let entries = headers.values("x-forwarded-for").flatMap { $0.split(separator: ",") }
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
