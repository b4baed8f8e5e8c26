import MQTT
import NodeSetup
import Policy

/// Converts EMQX's acl.conf to a rule file. No client can publish or read more than before: what
/// has no equivalent becomes stricter with a warning, or is an error.
package struct EMQXRuleFile {
    /// The filters that match every topic.
    private static let everything = ["#", "+/#"]

    package private(set) var warnings = FileWarnings()
    /// Whether the last rule allows whatever no other rule matches.
    private(set) var allowsRest = false
    private var lines = ["default deny"]
    /// The first levels with `$` that some rule allows.
    private var dollarRoots: [String] = []
    private let ignoresEq: Bool

    package var text: String { lines.joined(separator: "\n") + "\n" }

    /// With `ignoresEq`, a client that may read every topic may also subscribe to `#`.
    package init(_ bytes: [UInt8], path: String, ignoresEq: Bool) throws(PolicyFileError) {
        self.ignoresEq = ignoresEq
        try ForeignFile.refuse(bytes, path: path, except: .emqxRules)
        let rules = try Self.rules(bytes, path: path)
        guard let last = rules.last else {
            throw PolicyFileError(
                path: path, problem: "has no rules", remedy: "name EMQX's acl.conf")
        }
        let roots = rules.filter(\.isAllowing).flatMap(\.topics).map {
            String($0.filter.prefix { $0 != "/" })
        }
        dollarRoots = Set(roots).filter { $0.hasPrefix("$") }.sorted()
        if String(decoding: bytes, as: UTF8.self).contains("${cert_common_name}") {
            warnings.add(
                PolicyFileError(
                    path: path, problem: "has ${cert_common_name}, which becomes the user name %u",
                    remedy: "put certificate first in authentication.order"))
        }
        let coversRest =
            last.alternatives == [[:]] && last.publishes && last.subscribes
            && last.topics.first?.filter == "#"
        // `default deny` has the same effect, and lets a rule that is appended later decide.
        for rule in rules.dropLast(coversRest && !last.isAllowing ? 1 : 0) { try add(rule) }
        if !coversRest {
            warnings.add(
                last.line.error(
                    "whatever no rule matches is denied",
                    "if EMQX has authorization.no_match = allow, end the file with {allow, all}."))
        } else {
            allowsRest = last.isAllowing
        }
        lines = try ConvertedRules.withoutMisplacedDenials(lines, path: "the rules for \(path)")
    }

    private static func rules(_ bytes: [UInt8], path: String) throws(PolicyFileError) -> [EMQXRule]
    {
        var reader = try ErlangReader(bytes, path: path)
        var terms: [(term: ErlangTerm, line: TextLine)] = []
        while let next = try reader.next() { terms.append(next) }
        let isVersion4 = terms.contains {
            if case .tuple(let parts) = $0.term { parts.contains(.word("pubsub")) } else { false }
        }
        return try terms.map { one throws(PolicyFileError) in
            try EMQXRule(one.term, one.line, isVersion4: isVersion4)
        }
    }

    private mutating func add(_ rule: EMQXRule) throws(PolicyFileError) {
        let published = rule.publishes ? rule.topics.filter { !$0.isLiteral }.map(\.filter) : []
        var subscribed: [String] = []
        var literals: [String] = []
        for topic in rule.topics where rule.subscribes {
            let isPlain = TopicPrefix(of: Array(topic.filter.utf8)) == nil
            if !topic.isLiteral || !isPlain {
                subscribed += subscriptions(topic, rule)
            } else if rule.isAllowing || !ignoresEq || !Self.everything.contains(topic.filter) {
                literals.append(topic.filter)
            }
        }
        let parts =
            published == subscribed
            ? [("publish,subscribe", published, false)]
            : [("publish", published, false), ("subscribe", subscribed, false)]
        for (action, filters, isLiteral) in parts + [("subscribe", literals, true)]
        where !filters.isEmpty {
            for conditions in rule.alternatives {
                var words =
                    [rule.isAllowing ? "allow" : "deny", action] + filters.map(\.quotedForJSON)
                words += conditions.map { "\($0)=\($1.quotedForJSON)" }.sorted()
                if !rule.qos.isEmpty { words.append("qos=" + rule.qos.joined(separator: ",")) }
                if let retain = rule.retain, action != "subscribe" {
                    words.append("retain=\(retain ? "yes" : "no")")
                }
                if isLiteral { words.append("literal=yes") }
                lines.append(words.joined(separator: " "))
            }
        }
        guard lines.count <= AccessTable.rulesMax else {
            throw rule.line.error(
                "exceeds the limit of \(AccessTable.rulesMax) rules", "use placeholders")
        }
    }

    /// The filters that stand for a topic in a rule about subscriptions.
    private mutating func subscriptions(_ topic: EMQXRule.Topic, _ rule: EMQXRule) -> [String] {
        let filter = topic.filter
        if topic.isLiteral {
            warnings.add(
                rule.line.error(
                    "despite eq, \(filter.excerpt) applies to all topics that it matches",
                    "check the result"))
        }
        if rule.isAllowing { return [filter] }
        // In EMQX's rules, a leading wildcard also matches a level that begins with `$`.
        guard ["#", "+"].contains(where: filter.hasPrefix) else { return [filter] }
        return [filter] + dollarRoots.map { $0 + (filter == "#" ? "/#" : filter.dropFirst()) }
    }
}
