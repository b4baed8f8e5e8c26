/// The address of a seed node, as an operator configures it on another node. It is either a literal
/// address or a host name, whose addresses may change.
package enum SeedAddress: Equatable, Sendable, CustomStringConvertible {
    case address(ListenAddress)
    case name(String, port: UInt16)

    /// Parses everything that `ListenAddress` accepts, and host names such as
    /// `broker-0.example.org:7947`, optionally with a trailing dot.
    package init?(_ text: String) {
        if let address = ListenAddress(text) {
            self = .address(address)
            return
        }
        guard let colon = text.lastIndex(of: ":") else { return nil }
        let (name, digits) = (text[..<colon], text[text.index(after: colon)...])
        // Labels consist of letters, digits, hyphens and underscores. A name needs at least one
        // letter.
        let labels = name.hasSuffix(".") ? name.dropLast() : name
        let isName =
            labels.utf8.count <= 253 && labels.contains(where: \.isLetter)
            && labels.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { label in
                (1...63).contains(label.utf8.count)
                    && label.allSatisfy {
                        $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-" || $0 == "_")
                    }
            }
        guard isName, digits.allSatisfy(\.isNumber), let port = UInt16(digits), port > 0 else {
            return nil
        }
        self = .name(String(name), port: port)
    }

    /// A form that is equal for all spellings of a name: lower case, without a trailing dot.
    package var canonical: String {
        guard case .name(let name, let port) = self else { return description }
        return (name.hasSuffix(".") ? name.dropLast() : name[...]).lowercased() + ":\(port)"
    }

    /// Nil for a name.
    package var literal: ListenAddress? {
        guard case .address(let address) = self else { return nil }
        return address
    }

    /// Nil for a Unix socket.
    package var port: UInt16? {
        switch self {
        case .address(.ip(_, let port)), .name(_, let port): port
        case .address(.unix): nil
        }
    }

    package var isWildcard: Bool { literal?.isWildcard == true }

    package var description: String {
        switch self {
        case .address(let address): address.description
        case .name(let name, let port): "\(name):\(port)"
        }
    }
}
