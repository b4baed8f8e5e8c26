/// The address that a listener binds to: an IP address and port, or the path of a Unix socket.
package enum ListenAddress: Equatable, Sendable, CustomStringConvertible {
    /// With port 0, the kernel chooses the port. `::` accepts both IPv4 and IPv6 clients.
    case ip(IPAddress, port: UInt16)
    case unix(path: String)

    /// Parses `127.0.0.1:1883`, `[::1]:1883`, `localhost:1883`, `unix:/path`, and `:1883` or
    /// `*:1883` (all of the host's addresses).
    package init?(_ text: String) {
        if text.hasPrefix("unix:") {
            let path = String(text.dropFirst(5))
            // The kernel's limit for the path of a socket.
            guard !path.isEmpty, path.utf8.count <= 107 else { return nil }
            self = .unix(path: path)
            return
        }
        guard let colon = text.lastIndex(of: ":"),
            let port = UInt16(text[text.index(after: colon)...]),
            text[text.index(after: colon)...].allSatisfy(\.isNumber)
        else { return nil }
        let host = text[..<colon]
        switch host {
        case "", "*": self = .ip(IPAddress(high: 0, low: 0), port: port)
        case "localhost": self = .ip(.v4Loopback, port: port)
        default:
            let isBracketed = host.hasPrefix("[") && host.hasSuffix("]")
            let inner = isBracketed ? host.dropFirst().dropLast() : host
            guard let address = IPAddress(inner), isBracketed == inner.contains(":") else {
                return nil
            }
            self = .ip(address, port: port)
        }
    }

    package var description: String {
        switch self {
        case .ip(let address, let port):
            address.isV4 ? "\(address):\(port)" : "[\(address)]:\(port)"
        case .unix(let path): "unix:\(path)"
        }
    }

    /// Nil for a Unix socket.
    package var ipAddress: IPAddress? {
        guard case .ip(let address, _) = self else { return nil }
        return address
    }

    /// True for `::` and `0.0.0.0`, which listen on all of the host's addresses but cannot be used
    /// by others to connect.
    package var isWildcard: Bool {
        ipAddress == IPAddress(high: 0, low: 0) || ipAddress == IPAddress(v4: 0)
    }

    /// Whether the address is reachable only from this host.
    package var isLocal: Bool {
        switch self {
        case .ip(let address, _): address.isLoopback
        case .unix: true
        }
    }
}
