import Base
import Policy

/// Translates the part of an EMQX rule that selects clients.
struct EMQXClients {
    /// The value of each condition of one Apus rule, by its name.
    typealias Conditions = [String: String]

    /// Each combination becomes a rule, and nested conditions multiply them.
    private static let alternativesMax = 1_000
    /// `IPAddress` holds every address as IPv6.
    private static let addressBits = 128
    /// The bits before an IPv4 address that is mapped to IPv6.
    private static let mappedPrefixBits = 96

    let line: TextLine

    /// A client is selected if it meets all conditions of one alternative.
    func alternatives(_ term: ErlangTerm) throws(PolicyFileError) -> [Conditions] {
        if term == .word("all") { return [[:]] }
        let (kind, value) = term.pair ?? ("", term)
        switch kind {
        case "user", "username": return try names(value).map { ["user": $0] }
        case "client", "clientid": return try names(value).map { ["client": $0] }
        case "ipaddr", "ipaddrs": return try value.items.map(network).map { ["network": $0] }
        case "or": return try value.items.map(alternatives).flatMap { $0 }
        case "and":
            var all: [Conditions] = [[:]]
            for part in value.items { all = try combine(all, alternatives(part)) }
            return all
        default:
            throw line.error(
                "selects clients in a way that Apus lacks", "use username, clientid or ipaddr")
        }
    }

    private func combine(_ left: [Conditions], _ right: [Conditions]) throws(PolicyFileError)
        -> [Conditions]
    {
        guard left.count * right.count <= Self.alternativesMax else {
            throw line.error(
                "has more than \(Self.alternativesMax) combinations", "divide the rule")
        }
        guard Set(left.flatMap(\.keys)).isDisjoint(with: right.flatMap(\.keys)) else {
            throw line.error("joins two conditions of one kind with 'and'", "keep the stricter one")
        }
        return left.flatMap { one in right.map { one.merging($0) { first, _ in first } } }
    }

    /// EMQX ignores the bits after the prefix.
    private func network(_ term: ErlangTerm) throws(PolicyFileError) -> String {
        let text = term.text ?? ""
        if IPNetwork(text) != nil { return text }
        if let (head, tail) = text.cut(at: "/"), let address = IPAddress(head),
            let bits = UInt8(tail)
        {
            let count = Int(bits) + (head.contains(":") ? 0 : Self.mappedPrefixBits)
            if count <= Self.addressBits,
                let network = IPNetwork(address: address.prefix(count), prefixCount: count)
            {
                return network.description
            }
        }
        throw line.error("\(text.excerpt) is not a network", "write it as \"10.0.0.0/8\"")
    }

    private func names(_ term: ErlangTerm) throws(PolicyFileError) -> [String] {
        guard let (kind, value) = term.pair, kind == "re", let pattern = value.text else {
            return [try name(term.text ?? "")]
        }
        var body = pattern.dropFirst()
        let ending = [".*$", ".*", "$"].first(where: body.hasSuffix) ?? ""
        body = body.dropLast(ending.count)
        let parts =
            body.hasPrefix("(") && body.hasSuffix(")")
            ? body.dropFirst().dropLast().split(separator: "|", omittingEmptySubsequences: false)
            : [body]
        let literals = parts.compactMap(Self.literal)
        guard pattern.hasPrefix("^"), literals.count == parts.count else {
            throw line.error(
                "has the regular expression \(pattern.excerpt), which is not a name or a prefix",
                "write it as ^name$, ^prefix or ^(one|two)$")
        }
        return try literals.map(name).map { ending == "$" ? $0 : $0 + "*" }
    }

    /// The only text that a regular expression matches, or nil.
    private static func literal(_ pattern: Substring) -> String? {
        var rest = pattern.unicodeScalars[...]
        var text = ""
        while var scalar = rest.popFirst() {
            if "^$.|?*+()[]{}".unicodeScalars.contains(scalar) { return nil }
            if scalar == "\\" {
                guard let escaped = rest.popFirst(), !escaped.properties.isXIDContinue else {
                    return nil
                }
                scalar = escaped
            }
            text.unicodeScalars.append(scalar)
        }
        return text.isEmpty ? nil : text
    }

    private func name(_ text: String) throws(PolicyFileError) -> String {
        guard !text.isEmpty, !text.unicodeScalars.contains(","), text.unicodeScalars.last != "*"
        else {
            throw line.error(
                "has the name \(text.excerpt), which would match other clients in Apus",
                "write a name in double quotes, without a comma or a final *")
        }
        return text
    }
}
