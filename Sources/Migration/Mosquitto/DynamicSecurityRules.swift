import Policy

/// Translates dynamic security into a password file and a rule file. Where the rule file cannot
/// say the same, it allows less.
///
/// mosquitto has one list for subscribing and one for receiving, and a message must pass both. Apus
/// has one. Each entry that allows a subscription therefore becomes the whole list for receiving,
/// cut down to the topics of that entry.
struct DynamicSecurityRules {
    /// A topic filter in the notation of the rule file, and its verdict.
    private struct Rule: Hashable {
        var levels: [ExactName]
        let allows: Bool
    }

    /// Users with the same roles share a rule. This bounds the length of its line.
    private static let usersPerLine = 50
    /// Bounds the work for a file with far more rules than a node accepts. The factor leaves room
    /// for comments and empty lines.
    private static let linesMax = 4 * AccessTable.rulesMax

    private let source: DynamicSecurity
    /// The first levels with `$` that the rules name. A leading wildcard does not match them.
    private let dollarRoots: [ExactName]
    private var lines = ["default deny"]
    private var remarks: Set<String> = [
        "shared subscriptions are turned off, because rules cannot limit who joins a group; "
            + "see SharedSubscriptionEnabled",
        "a denied publish now disconnects a client that uses MQTT 3 or QoS 0",
    ]
    private(set) var passwords: [UInt8] = []

    var rules: [UInt8] { Array((lines.joined(separator: "\n") + "\n").utf8) }
    var notes: [String] { remarks.sorted() }

    init(_ source: DynamicSecurity) {
        self.source = source
        let topics = source.roles.values.flatMap { $0.entries.map(\.topic) } + ["$SYS"]
        let named = topics.filter { $0.hasPrefix("$") && !Self.isReserved($0) }
        dollarRoots = Set(named.map { Self.levels($0, hasPlaceholders: false)[0] }).sorted()
        var users: [[ExactName]: [String]] = [source.anonymousRoles: [""]]
        for client in source.clients where addLogin(of: client) {
            users[client.roles, default: []].append(client.name)
        }
        for (roles, names) in users.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) })
        where lines.count <= Self.linesMax {
            addRules(of: roles, for: names)
        }
        for (name, role) in source.roles { noteOmissions(of: role, name.text.excerpt) }
        if !source.defaults.unsubscribe { remarks.insert("clients may always unsubscribe") }
    }

    /// Returns false if the user gets no rules.
    private mutating func addLogin(of client: DynamicSecurity.Client) -> Bool {
        func isExact(_ name: String) -> Bool {
            !name.isEmpty && name == name.trimmed && name.utf8.last != UInt8(ascii: "*")
                && name.utf8.allSatisfy { $0 >= 0x20 && $0 != UInt8(ascii: ",") }
        }
        let subject = "the user \(client.name.excerpt)"
        // `user=default/a` would match the user `a` too.
        guard isExact(client.name), client.clientID.map(isExact) != false,
            TenantName.split(client.name)?.tenant != .standard
        else {
            remarks.insert("\(subject) is left out; a rule cannot name it or its client ID")
            return false
        }
        let user = "user=" + Self.quoted(client.name)
        if let id = client.clientID, !client.isDisabled {
            lines.append("allow connect \(user) client=\(Self.quoted(id))")
        }
        if client.isDisabled || client.clientID != nil { lines.append("deny connect " + user) }
        guard let hash = client.hash else { return true }
        let line = Array("\(client.name):\(hash)\n".utf8)
        let names = (try? PasswordTable(line, path: ""))?.entries.map(\.key)
        if names == [ExactName(client.name)] {
            passwords += line
        } else {
            remarks.insert("\(subject) has no password; its name or hash is not valid in Apus")
        }
        return true
    }

    private mutating func addRules(of names: [ExactName], for users: [String]) {
        let roles = names.compactMap { source.roles[$0] }
        let sending = entries(roles, [.send]) + everything(source.defaults.send)
        let receiving = entries(roles, [.receive]) + everything(source.defaults.receive)
        var subscribing =
            entries(roles, [.subscribeLiteral, .subscribePattern])
            + everything(source.defaults.subscribe)
        if !roles.allSatisfy(\.allowsWildcards) {
            subscribing.removeAll { $0.allows && $0.levels.contains { $0 == "+" || $0 == "#" } }
        }
        var reading: [Rule] = []
        for rule in subscribing where reading.count <= AccessTable.rulesMax {
            let parts = rule.allows ? receiving.compactMap { Self.cut($0, to: rule) } : [rule]
            if rule.allows, !Self.needed(parts).contains(rule), parts.contains(where: \.allows) {
                remarks.insert(
                    "a subscription to \(Self.text(rule).excerpt) is now refused where the client "
                        + "may receive only a part of it; subscribe to that part")
            }
            reading += parts
        }
        let rules = [("publish", sending), ("subscribe", reading)].flatMap { action, rules in
            Self.needed(rules).map {
                "\($0.allows ? "allow" : "deny") \(action) \(Self.quoted(Self.text($0)))"
            }
        }
        guard !rules.isEmpty else { return }
        lines += ["", "# Roles: " + names.map(\.text.escapedForLog).joined(separator: ", ")]
        for start in stride(from: 0, to: users.count, by: Self.usersPerLine) {
            let listed = users[start...].prefix(Self.usersPerLine).map(Self.quoted)
            lines += rules.map { $0 + " user=" + listed.joined(separator: ",") }
        }
    }

    private func entries(_ roles: [DynamicSecurity.Role], _ kinds: [DynamicSecurity.Kind]) -> [Rule]
    {
        let all = roles.flatMap { role in
            kinds.flatMap { kind in role.entries.filter { $0.kind == kind } }
        }
        return all.filter { !Self.isReserved($0.topic) }.flatMap { kind, topic, allows in
            let hasPlaceholders = source.hasPlaceholders && kind != .subscribeLiteral
            let rule = Rule(
                levels: Self.levels(topic, hasPlaceholders: hasPlaceholders), allows: allows)
            // Only in mosquitto 2.0 does a pattern certainly cover topics with `$`.
            let coversDollar = kind == .subscribePattern && !(allows && source.hasPlaceholders)
            return coversDollar ? withDollarTopics(rule) : [rule]
        }
    }

    private func everything(_ allows: Bool) -> [Rule] {
        withDollarTopics(Rule(levels: ["#"], allows: allows))
    }

    private func withDollarTopics(_ rule: Rule) -> [Rule] {
        guard rule.levels[0] == "#" || rule.levels[0] == "+" else { return [rule] }
        let rest = rule.levels.dropFirst(rule.levels[0] == "+" ? 1 : 0)
        return dollarRoots.map { Rule(levels: [$0] + rest, allows: rule.allows) } + [rule]
    }

    /// `rule` for only those topics that `scope` matches too, or nil if there are none. A
    /// placeholder may equal any name, so it is taken to do so only if `rule` denies.
    private static func cut(_ rule: Rule, to scope: Rule) -> Rule? {
        var left = rule.levels[...]
        var right = scope.levels[...]
        guard left[0].hasPrefix("$") == right[0].hasPrefix("$") else { return nil }
        var result = Rule(levels: [], allows: rule.allows)
        while left.first != "#", right.first != "#" {
            if left.isEmpty, right.isEmpty { return result }
            guard let one = left.popFirst(), let other = right.popFirst() else { return nil }
            let mayEqual = !rule.allows && [one, other].contains { $0 == "%c" || $0 == "%u" }
            guard one == other || one == "+" || other == "+" || mayEqual else { return nil }
            result.levels.append(one == "+" ? other : one)
        }
        result.levels += left.first == "#" ? right : left
        return result.levels == [""] ? nil : result
    }

    /// Leaves out repeated filters, and the last denials, which the default makes too.
    private static func needed(_ rules: [Rule]) -> [Rule] {
        var seen: Set<[ExactName]> = []
        var rules = rules.filter { seen.insert($0.levels).inserted }
        while rules.last?.allows == false { rules.removeLast() }
        return rules
    }

    private mutating func noteOmissions(of role: DynamicSecurity.Role, _ name: String) {
        func note(_ text: String) { remarks.insert("the role \(name): " + text) }
        if !role.allowsWildcards { note("its users lose all permissions to subscribe with + or #") }
        for (kind, topic, allows) in role.entries {
            if Self.isReserved(topic) {
                note("\(topic.excerpt) is left out; Apus has no rules for $CONTROL or $share")
            } else if !allows, kind == .unsubscribeLiteral || kind == .unsubscribePattern {
                note("clients may always unsubscribe, also from \(topic.excerpt)")
            } else if !allows, kind == .subscribeLiteral || kind == .subscribePattern {
                note("the topics of \(topic.excerpt) are now withheld from every subscription")
            } else if !source.hasPlaceholders, topic.contains("%c") || topic.contains("%u") {
                note("\(topic.excerpt) is matched literally, as in mosquitto 2.0")
            }
        }
    }

    private static func isReserved(_ topic: String) -> Bool {
        topic.hasPrefix("$CONTROL") || ["$share", "$oshare"].contains(topic.prefix { $0 != "/" })
    }

    private static func levels(_ topic: String, hasPlaceholders: Bool) -> [ExactName] {
        topic.unicodeScalars.split(separator: "/", omittingEmptySubsequences: false).map { level in
            let isPlaceholder = hasPlaceholders && ["%c", "%u"].contains(String(level))
            return ExactName(level.map { $0 == "%" && !isPlaceholder ? "%%" : String($0) }.joined())
        }
    }

    private static func text(_ rule: Rule) -> String {
        rule.levels.map(\.text).joined(separator: "/")
    }

    private static func quoted(_ text: String) -> String {
        let escaped = text.unicodeScalars.map { $0 == "\"" || $0 == "\\" ? "\\\($0)" : String($0) }
        return "\"" + escaped.joined() + "\""
    }
}
