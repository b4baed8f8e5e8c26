import MQTT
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
        /// See `AccessRule.isLiteral`.
        var isLiteral = false
    }

    /// Neighbouring filters with the same verdict share a rule. This bounds the length of its line.
    private static let filtersPerLine = 8
    /// Bounds the work for a file with far more rules than a node accepts.
    private static let linesMax = 2 * AccessTable.rulesMax
    private static let share: ExactName = "$share"

    private let source: DynamicSecurity
    /// The first levels with `$` that the rules name. A leading wildcard does not match them.
    private let dollarRoots: [ExactName]
    private var connectRules: [String] = []
    /// Rules without conditions, the users that have them, and the roles of the first.
    private var blocks: [(rules: [String], users: [String], roles: [ExactName])] = []
    private var blockPositions: [[ExactName]: Int] = [:]
    private var lineCount = 0
    private(set) var passwords: [UInt8] = []
    private(set) var notes = Findings()
    private(set) var shutOut = Findings()

    init(_ source: DynamicSecurity) {
        self.source = source
        let topics = source.roles.values.flatMap { $0.entries.map(\.topic) } + ["$SYS"]
        let named = topics.filter { $0.hasPrefix("$") && !Self.isReserved($0) }
        dollarRoots = Set(named.map { Self.levels($0, hasPlaceholders: false)[0] }).sorted()
        var users: [[ExactName]: [String]] = [source.anonymousRoles: [""]]
        var restricted: [String] = []
        for client in source.clients where addLogin(of: client) {
            users[client.roles, default: []].append(client.name)
            if client.isDisabled || client.clientID != nil { restricted.append(client.name) }
        }
        connectRules += RuleText.conditions(users: restricted).map { "deny connect " + $0 }
        for (roles, names) in users.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) })
        where lineCount <= Self.linesMax {
            addRules(of: roles, for: names)
        }
        for (name, role) in source.roles.sorted(by: { $0.key < $1.key }) {
            noteOmissions(of: role, name.text)
        }
        if !source.defaults.unsubscribe { notes.add("clients may always unsubscribe") }
    }

    /// The rule file without its default. `condition` is appended to each rule.
    func lines(condition: String) -> [String] {
        var lines = connectRules.map { $0 + condition }
        for (rules, users, roles) in blocks {
            lines += ["", "# Roles: " + roles.map(\.text.escapedForLog).joined(separator: ", ")]
            for names in RuleText.conditions(users: users) {
                lines += rules.map { "\($0) \(names)\(condition)" }
            }
        }
        return lines + ["", #"deny subscribe "$share/#" "$oshare/#""# + condition]
    }

    /// Returns false if the user gets no rules.
    private mutating func addLogin(of client: DynamicSecurity.Client) -> Bool {
        guard RuleText.isExact(user: client.name),
            client.clientID.map({ RuleText.isExact($0) }) != false
        else {
            shutOut.count("users whose name or client ID a rule cannot express", client.name)
            return false
        }
        if let id = client.clientID, !client.isDisabled {
            connectRules.append(
                "allow connect user=\(RuleText.quoted(client.name)) client=\(RuleText.quoted(id))")
        }
        guard let hash = client.hash else { return true }
        let line = Array("\(client.name):\(hash)\n".utf8)
        let names = (try? PasswordTable(line, path: ""))?.entries.map(\.key)
        if names == [ExactName(client.name)] {
            passwords += line
        } else {
            shutOut.count("users whose name or hash is not valid in a password file", client.name)
        }
        return true
    }

    private mutating func addRules(of names: [ExactName], for users: [String]) {
        let roles = names.compactMap { source.roles[$0] }
        let sending = list(roles, [.send], default: source.defaults.send)
        let receiving = list(roles, [.receive], default: source.defaults.receive)
        var subscribing = list(
            roles, [.subscribeLiteral, .subscribePattern], default: source.defaults.subscribe)
        if !roles.allSatisfy(\.allowsWildcards) {
            subscribing.removeAll { $0.allows && $0.levels.contains { $0 == "+" || $0 == "#" } }
        }
        let reading = reading(subscribing.filter { $0.levels[0] != Self.share }, receiving)
        let joining = joining(subscribing.filter { $0.levels[0] == Self.share }, reading)
        let owner = users.count == 1 ? users[0] : ""
        let rules =
            Self.lines("publish", Self.needed(sending), owner: owner)
            + Self.lines("subscribe", reading + joining, owner: owner)
        guard !rules.isEmpty else { return }
        let key = rules.map { ExactName($0) }
        if let position = blockPositions[key] { return blocks[position].users += users }
        blockPositions[key] = blocks.count
        blocks.append((rules, users, names))
        lineCount += rules.count
    }

    private mutating func reading(_ subscribing: [Rule], _ receiving: [Rule]) -> [Rule] {
        var reading: [Rule] = []
        for rule in subscribing where reading.count <= AccessTable.rulesMax {
            let parts = rule.allows ? receiving.compactMap { Self.cut($0, to: rule) } : [rule]
            if rule.allows, rule.isLiteral {
                reading += literal(rule, parts)
                continue
            }
            if rule.allows, !Self.needed(parts).contains(rule), parts.contains(where: \.allows) {
                shutOut.count(
                    "filters that are now refused because the client may receive only a part of "
                        + "them, and must subscribe to that part", Self.text(rule))
            }
            reading += parts
        }
        return Self.needed(reading)
    }

    /// `parts` are the entries for receiving, cut down to the filter. Those that allow only some of
    /// its topics are left out, because they would allow subscriptions to other filters.
    private mutating func literal(_ rule: Rule, _ parts: [Rule]) -> [Rule] {
        let narrower = parts.prefix { $0.levels != rule.levels }
        let isAllowed = parts.dropFirst(narrower.count).first?.allows == true
        let denials = narrower.filter { !$0.allows }
        if denials.count < narrower.count, !isAllowed || !denials.isEmpty {
            shutOut.count(
                "literal filters that lose topics because the client may receive only a part of "
                    + "them", Self.text(rule))
        }
        return isAllowed ? denials + [rule] : []
    }

    /// The exceptions to the last rule, which denies all groups. A member must also be allowed to
    /// subscribe to the filter after the group's name.
    private mutating func joining(_ entries: [Rule], _ reading: [Rule]) -> [Rule] {
        let rules = entries.filter {
            ($0.levels.count > 2 || $0.levels.last == "#")
                && FilterPattern(Self.text($0), mayNameGroup: true) != nil
        }
        for rule in rules where rule.allows && rule.levels.count > 2 {
            let inner = Rule(levels: Array(rule.levels.dropFirst(2)), allows: true)
            let isReadable = reading.contains {
                $0.allows
                    && ($0.isLiteral ? $0.levels == inner.levels : Self.cut($0, to: inner) == inner)
            }
            if isReadable { continue }
            shutOut.count(
                "shared subscriptions that are now refused because the client may not subscribe to "
                    + "their topics without the group", Self.text(rule))
        }
        return Self.needed(rules)
    }

    /// The entries of the roles in the order in which mosquitto checks them, and then the default.
    private func list(
        _ roles: [DynamicSecurity.Role], _ kinds: [DynamicSecurity.Kind], default allows: Bool
    ) -> [Rule] {
        // mosquitto checks a shared subscription as a whole, like a topic that begins with `$`.
        let hasGroups = kinds.contains(.subscribePattern)
        let roots = dollarRoots + (hasGroups ? [Self.share] : [])
        let all = roles.flatMap { role in
            kinds.flatMap { kind in role.entries.filter { $0.kind == kind } }
        }
        let known = all.filter {
            !Self.isReserved($0.topic) || hasGroups && $0.topic.hasPrefix("$share/")
        }
        let rules = known.flatMap { kind, topic, allows -> [Rule] in
            let hasPlaceholders = source.hasPlaceholders && kind != .subscribeLiteral
            var rule = Rule(
                levels: Self.levels(topic, hasPlaceholders: hasPlaceholders), allows: allows)
            rule.isLiteral =
                kind == .subscribeLiteral && TopicPrefix(of: Array(topic.utf8))?.isShared != false
                && (!allows || rule.levels.contains { $0 == "+" || $0 == "#" })
            // Only in mosquitto 2.0 does a pattern certainly cover topics with `$`.
            let coversDollar = kind == .subscribePattern && !(allows && source.hasPlaceholders)
            return coversDollar ? Self.extended(rule, to: roots) : [rule]
        }
        return rules + Self.extended(Rule(levels: ["#"], allows: allows), to: roots)
    }

    private static func extended(_ rule: Rule, to roots: [ExactName]) -> [Rule] {
        guard rule.levels[0] == "#" || rule.levels[0] == "+" else { return [rule] }
        let rest = rule.levels.dropFirst(rule.levels[0] == "+" ? 1 : 0)
        return roots.map { Rule(levels: [$0] + rest, allows: rule.allows) } + [rule]
    }

    /// Writes the name of `owner` as `%u`, so that devices with a role each can share their rules.
    private static func lines(_ action: String, _ rules: [Rule], owner: String) -> [String] {
        let isSubstituted = !owner.isEmpty && !owner.utf8.contains { "/+#$%".utf8.contains($0) }
        var lines: [String] = []
        var rest = rules[...]
        while let first = rest.first {
            let run = rest.prefix(filtersPerLine).prefix {
                $0.allows == first.allows && $0.isLiteral == first.isLiteral
            }
            rest = rest.dropFirst(run.count)
            let filters = run.map { rule -> String in
                var rule = rule
                if isSubstituted, !rule.isLiteral {
                    rule.levels = rule.levels.map { $0 == ExactName(owner) ? "%u" : $0 }
                }
                return RuleText.quoted(text(rule))
            }
            let words = [first.allows ? "allow" : "deny", action] + filters
            lines.append(words.joined(separator: " ") + (first.isLiteral ? " literal=yes" : ""))
        }
        return lines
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
        var seen: Set<Rule> = []
        var rules = rules.filter {
            seen.insert(Rule(levels: $0.levels, allows: true, isLiteral: $0.isLiteral)).inserted
        }
        while rules.last?.allows == false { rules.removeLast() }
        return rules
    }

    private mutating func noteOmissions(of role: DynamicSecurity.Role, _ name: String) {
        if !role.allowsWildcards {
            shutOut.count("roles whose users lose all permissions with + or # to subscribe", name)
        }
        for (kind, topic, allows) in role.entries {
            let example = name + ": " + topic
            if topic.hasPrefix("$CONTROL") {
                notes.count("entries for $CONTROL left out, which apus ctl replaces", example)
            } else if !allows, kind == .unsubscribeLiteral || kind == .unsubscribePattern {
                notes.count("entries left out because clients may always unsubscribe", example)
            } else if !allows, kind == .subscribePattern {
                shutOut.count(
                    "denied patterns whose topics are now withheld from wider subscriptions too",
                    example)
            } else if !source.hasPlaceholders, topic.contains("%c") || topic.contains("%u") {
                notes.count("entries whose %c or %u is ordinary text, as in mosquitto 2.0", example)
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
}
