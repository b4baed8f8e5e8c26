import Base
import HTTPTypes

/// What is known of a connection before its requests are decoded.
struct ConnectionOrigin: Sendable {
    /// From the PROXY header, else from the socket; nil for a Unix socket.
    var address: IPAddress?
    var hasProxyHeader = false
    /// Its first request is of HTTP/1.0.
    var isHTTP10 = false
}

/// Who has sent a request, and whether a proxy has passed it on.
struct RequestOrigin: Sendable {
    /// Nil for a client of a Unix socket.
    let address: IPAddress?
    /// Such a request never counts as local, whoever claims it.
    let isProxied: Bool
    /// The proxy is one that the operator has configured.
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

    /// A bare `proxy_pass` adds no header. It sends HTTP/1.0 with `Connection: close`, which that
    /// version does not need.
    private static func hasDefaultsOfNginx(
        _ connection: ConnectionOrigin, _ headers: HTTPFields
    ) -> Bool {
        connection.isHTTP10 && headers[.connection]?.lowercased() == "close"
    }

    /// The last address in `X-Forwarded-For` that is not a trusted proxy. The client itself may
    /// have written everything before it.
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
