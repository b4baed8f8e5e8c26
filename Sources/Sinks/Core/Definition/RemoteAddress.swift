import Base

/// The host and TCP port of another system.
package struct RemoteAddress: Equatable, Sendable, CustomStringConvertible {
    /// A name in lower case, or an IP address without brackets.
    package let host: String
    package let port: UInt16

    /// The error does not quote the text, which may be a URL with a password.
    package init(_ text: String, defaultPort: UInt16) throws(DefinitionError) {
        let full = text.contains(":") && !text.hasSuffix("]") ? text : "\(text):\(defaultPort)"
        guard let address = SeedAddress(full), !address.isWildcard, let port = address.port,
            port > 0, let colon = full.lastIndex(of: ":")
        else {
            throw DefinitionError(
                "is not a valid address",
                "write HOST:PORT without a scheme, such as example.org:\(defaultPort)")
        }
        host = full[..<colon].filter { $0 != "[" && $0 != "]" }.lowercased()
        self.port = port
    }

    package var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}
