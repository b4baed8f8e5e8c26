import Base

/// What a request's headers say about the proxies that it passed through.
package struct Forwarding: Equatable, Sendable {
    /// True if the request has a `Forwarded`, `X-Real-IP` or `X-Forwarded-*` header.
    package var isForwarded = false
    /// The entries of `X-Forwarded-For`, client first. An entry that is not an IP address is nil.
    package var hops: [IPAddress?] = []

    package init() {}

    /// Returns the client's address for a request from a trusted proxy, or nil if there is none.
    /// This is the last entry that is not itself a trusted proxy. Earlier entries are ignored
    /// because the client can forge them.
    package func client(trusting trusted: [IPNetwork]) -> IPAddress? {
        var client: IPAddress?
        for hop in hops.reversed() {
            guard let hop else { break }
            client = hop
            if !trusted.contains(where: { $0.contains(hop) }) { break }
        }
        return client
    }

    /// Whether `X-Forwarded-For` is present and lists only loopback addresses.
    package var isAllLoopback: Bool { !hops.isEmpty && hops.allSatisfy { $0?.isLoopback == true } }

    /// Adds an entry, which is an address with an optional port.
    mutating func addHop(_ text: String) {
        hops.append(IPAddress(text) ?? IPAddress(Authority(text).host))
    }
}

/// The host and port of a URL or a `Host` header, in lower case. Brackets are removed from IPv6
/// addresses.
struct Authority: Equatable {
    let host: String
    /// Empty for the default ports of HTTP and HTTPS.
    let port: String

    init(_ text: String) {
        var host = Substring(text.lowercased())
        var port: Substring = ""
        if let colon = host.lastIndex(of: ":"), host.last != "]" {
            (host, port) = (host[..<colon], host[colon...].dropFirst())
        }
        if host.first == "[", host.last == "]" { host = host.dropFirst().dropLast() }
        self.host = String(host)
        self.port = port == "80" || port == "443" ? "" : String(port)
    }

    /// Parses the authority of an `Origin` header. Returns nil for `null` and anything else that is
    /// not a URL.
    init?(origin: String) {
        guard let colon = origin.firstIndex(of: ":"), origin[colon...].hasPrefix("://") else {
            return nil
        }
        self.init(String(origin[colon...].dropFirst(3)))
    }

    /// Whether the host always refers to the local host, regardless of DNS.
    var isLoopback: Bool {
        host == "localhost" || host.hasSuffix(".localhost") || IPAddress(host)?.isLoopback == true
    }
}
