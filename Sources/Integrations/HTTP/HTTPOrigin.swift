import Base
import FoundationEssentials

/// The scheme, host and port of an HTTP server. The host is a name or an IP address, and has no
/// character that could change the meaning of a URL or a header.
package struct HTTPOrigin: Hashable, Sendable, CustomStringConvertible {
    package let host: String
    package let port: Int
    package let usesTLS: Bool

    package init?(host: String, port: Int, usesTLS: Bool) {
        guard Self.isValid(host: host), (1...65_535).contains(port) else { return nil }
        self.host = host
        self.port = port
        self.usesTLS = usesTLS
    }

    /// Returns nil unless `url` is an HTTP or HTTPS URL with a valid host.
    package init?(_ url: URL) {
        guard let scheme = url.scheme?.lowercased(), ["http", "https"].contains(scheme),
            let host = url.host
        else { return nil }
        let usesTLS = scheme == "https"
        self.init(host: host, port: url.port ?? (usesTLS ? 443 : 80), usesTLS: usesTLS)
    }

    /// `HOST:PORT`, as in a URL.
    package var authority: String {
        host.contains(":") ? "[\(host.replacing("%", with: "%25"))]:\(port)" : "\(host):\(port)"
    }

    /// The URL without a path.
    package var description: String { (usesTLS ? "https://" : "http://") + authority }

    private static func isValid(host: String) -> Bool {
        guard host.contains(":") else { return isName(host[...]) }
        // An IPv6 address may name its interface after a percent sign.
        let parts = host.split(separator: "%", maxSplits: 1, omittingEmptySubsequences: false)
        return IPAddress(parts[0]) != nil && parts.dropFirst().allSatisfy(isName)
    }

    private static func isName(_ text: Substring) -> Bool {
        !text.isEmpty
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }
    }
}
