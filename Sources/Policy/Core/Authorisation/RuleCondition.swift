import Base

/// The conditions of a rule, written as `name=value` or `name=value,value`.
package enum RuleCondition: String, CaseIterable {
    case user
    case client
    case tenant
    case network
    case listener
    case qos
    case retain
    case literal

    /// Condition names that other brokers use, each with the Apus condition to suggest instead.
    static let aliases = [
        "username": "user", "user_name": "user", "login": "user", "clientid": "client",
        "client_id": "client", "client-id": "client", "id": "client", "ip": "network",
        "ipaddr": "network", "address": "network", "host": "network", "cidr": "network",
        "retained": "retain",
    ]

    /// Every unquoted word with `=` is a condition, whether or not its name is known.
    static func isCondition(_ word: TextLine.Word) -> Bool {
        !word.isQuoted && word.text.utf8.contains(UInt8(ascii: "="))
    }

    /// Adds the condition in `word` to the rule.
    static func apply(
        _ word: TextLine.Word, to rule: inout AccessRule, _ line: TextLine
    ) throws(PolicyFileError) {
        guard let (name, value) = word.text.cut(at: "="), !name.isEmpty else {
            throw line.error("has a space before '='", "write NAME=VALUE without spaces")
        }
        guard let condition = RuleCondition(rawValue: name) else {
            throw line.unknown(
                "condition", name, known: allCases.map(\.rawValue), aliases: aliases,
                hint: "Put a topic filter that contains '=' in double quotes.")
        }
        var parsed = word
        parsed.text = value
        try condition.apply(value: parsed, to: &rule, line)
    }

    /// Returns the name of the condition that `filter` resembles if its `=` was dropped or
    /// mistyped, as in `user:alice`.
    static func resembled(by filter: String, _ line: TextLine) -> String? {
        if let alias = filter.cut(at: ":").flatMap({ aliases[$0.head.lowercased()] }) {
            return alias
        }
        let levels = filter.split(separator: "/", omittingEmptySubsequences: false)
        let isPlural = levels.count > 1 && ["users", "clients"].contains(levels[0])
        let hasWildcard = levels.dropFirst().contains { ["+", "#", "%c", "%u", "%t"].contains($0) }
        if isPlural || hasWildcard { return nil }
        // Earlier releases have stored rules with filters such as `listeners/status`.
        return allCases.filter { $0 != .listener && $0 != .literal }.first { condition in
            let count = condition.rawValue.count
            guard String(filter.unicodeScalars.prefix(count)).lowercased() == condition.rawValue
            else { return false }
            let rest = filter.unicodeScalars.dropFirst(count)
            return rest.isEmpty || condition.accepts(String(rest), line)
                || condition.accepts(String(rest.dropFirst()), line)
        }?.rawValue
    }

    /// Returns whether `value` would be valid for this condition if it were quoted.
    private func accepts(_ value: String, _ line: TextLine) -> Bool {
        var rule = AccessRule(isAllowing: true, actions: .publish, line: 0)
        let word = TextLine.Word(text: value, quotedCount: 1, emptyQuotedCount: 1)
        return (try? apply(value: word, to: &rule, line)) != nil
    }

    private func apply(
        value: TextLine.Word, to rule: inout AccessRule, _ line: TextLine
    ) throws(PolicyFileError) {
        let items = value.text.unicodeScalars
            .split(separator: ",", omittingEmptySubsequences: false).map { String($0) }
        guard items.count(where: \.isEmpty) <= value.emptyQuotedCount else {
            throw line.error(
                "\(rawValue)= has an empty value",
                "remove any space after '=' or ','; user=\"\" matches clients without a user name")
        }
        let isQuoted = value.quotedCount > 0
        switch self {
        case .user: rule.users += try names(items, isQuoted: isQuoted, line)
        case .client where value.text == "%u" && !isQuoted: rule.isClientUser = true
        case .client: rule.clients += try names(items, isQuoted: isQuoted, line)
        case .tenant: rule.tenants += try Self.tenants(items, line)
        case .listener: rule.listeners += try names(items, isQuoted: isQuoted, line)
        case .network: rule.networks += try Self.networks(items, line)
        case .qos: rule.qosMask = try Self.qosMask(items, line)
        case .retain:
            guard let flag = Units.flag(value.text) else {
                throw line.error(
                    "retain= has the value \(value.text.excerpt)", "write retain=yes or retain=no")
            }
            rule.retain = flag
        case .literal:
            guard Units.flag(value.text) == true else {
                throw line.error(
                    "literal= has the value \(value.text.excerpt)", "write literal=yes, or omit it")
            }
            rule.isLiteral = true
        }
    }

    private func names(
        _ items: [String], isQuoted: Bool, _ line: TextLine
    ) throws(PolicyFileError) -> [AccessRule.NamePattern] {
        for item in items {
            if items.count > 1, item != item.trimmed {
                throw line.error("\(rawValue)= has a space next to a comma", "remove the space")
            }
            let isPattern = item.dropLast().contains("*") || ["%c", "%u", "%t"].contains(item)
            if !isQuoted, isPattern || item.hasPrefix("=") {
                throw line.error(
                    "\(rawValue)= has the value \(item.excerpt)",
                    "write a name, or a prefix followed by *. Put a literal name in double quotes.")
            }
        }
        return items.map(AccessRule.NamePattern.init)
    }

    private static func tenants(
        _ items: [String], _ line: TextLine
    ) throws(PolicyFileError) -> [AccessRule.NamePattern] {
        for item in items where item != "*" {
            guard TenantName(item.hasSuffix("*") ? String(item.dropLast()) : item) != nil else {
                throw line.error(
                    "\(item.excerpt) is not a valid tenant name",
                    "use 1 to 64 letters, digits, '-', '_' and '.'")
            }
        }
        return items.map(AccessRule.NamePattern.init)
    }

    private static func networks(
        _ items: [String], _ line: TextLine
    ) throws(PolicyFileError) -> [IPNetwork] {
        var networks: [IPNetwork] = []
        for item in items {
            guard let network = IPNetwork(item) else {
                throw line.error(
                    "\(item.excerpt) is not a valid network",
                    "write it as 10.0.0.0/8, with all host bits zero")
            }
            networks.append(network)
        }
        return networks
    }

    private static func qosMask(
        _ items: [String], _ line: TextLine
    ) throws(PolicyFileError) -> UInt8 {
        var mask: UInt8 = 0
        for item in items {
            guard let qos = UInt8(item), qos <= 2 else {
                throw line.error(
                    "\(item.excerpt) is not a valid QoS", "write 0, 1, 2 or a list such as 0,1")
            }
            mask |= 1 << qos
        }
        return mask
    }
}
