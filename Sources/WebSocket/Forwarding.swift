import Base

/// What the header fields of a request say about the proxies that it came through.
package struct Forwarding: Equatable, Sendable {
    /// The request has a `Forwarded`, `X-Real-IP` or `X-Forwarded-*` field.
    package var isForwarded = false
    /// The entries of `X-Forwarded-For`, client first; nil for one that is no address.
    package var hops: [IPAddress?] = []

    package init() {}

    /// The client's address, for a request from a trusted proxy: the last entry that is not a
    /// trusted proxy itself. The client may have written anything before it. Nil if there is none.
    package func client(trusting trusted: [IPNetwork]) -> IPAddress? {
        var client: IPAddress?
        for hop in hops.reversed() {
            guard let hop else { break }
            client = hop
            if !trusted.contains(where: { $0.contains(hop) }) { break }
        }
        return client
    }

    /// Whether `X-Forwarded-For` is there and names only this machine.
    package var isAllLoopback: Bool { !hops.isEmpty && hops.allSatisfy { $0?.isLoopback == true } }

    /// Adds an entry: an address, perhaps with a port.
    mutating func addHop(_ text: String) {
        hops.append(IPAddress(text) ?? IPAddress(Authority(text).host))
    }
}

/// Host and port of a URL or a `Host` field, in lower case. IPv6 addresses lose their brackets.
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

    /// The authority of an `Origin` field; nil for `null` and anything else that is no URL.
    init?(origin: String) {
        guard let colon = origin.firstIndex(of: ":"), origin[colon...].hasPrefix("://") else {
            return nil
        }
        self.init(String(origin[colon...].dropFirst(3)))
    }

    /// Whether the host can only be this machine, whatever DNS says.
    var isLoopback: Bool {
        host == "localhost" || host.hasSuffix(".localhost") || IPAddress(host)?.isLoopback == true
    }
}
