import Base
import MQTT
import NodeSetup
import Policy

/// Translates EMQX's `acl` into lines of a rule file. The result never lets a client publish or
/// receive a message that the original would not.
enum EMQXRules {
    typealias Problem = ExactJSONParser.Problem

    /// The most rules that deny a wildcard filter with `eq`. Each is compared with all later rules.
    private static let exactDenialsMax = 32
    private static let actions: [ExactName: [String]] = [
        "pub": ["publish"], "publish": ["publish"], "sub": ["subscribe"],
        "subscribe": ["subscribe"], "all": ["publish", "subscribe"],
    ]
    private static let memberNames: Set<ExactName> = [
        "permission", "action", "topic", "topics", "qos", "retain",
    ]
    private static let placeholders = ["${clientid}": "%c", "${username}": "%u", "${$}": "$"]

    /// One action on one topic filter.
    private struct Rule {
        var isAllowing = true
        var action = ""
        /// With Apus's placeholders.
        var filter = ""
        /// True for `eq` with a wildcard, which matches only a subscription with this very filter.
        var isExact = false
        /// The same, written as `literal=yes`.
        var isLiteral = false
        var qos = ""
        var retain = ""

        var line: String { line(filters: [filter]) }

        func line(filters: [String]) -> String {
            var words = ""
            for filter in filters {
                words += " \""
                for scalar in filter.unicodeScalars {
                    if scalar == "\"" || scalar == "\\" { words += "\\" }
                    words.unicodeScalars.append(scalar)
                }
                words += "\""
            }
            return "\(isAllowing ? "allow" : "deny") \(action)\(words)\(qos)"
                + (action == "publish" ? retain : isLiteral ? " literal=yes" : "")
        }

        /// Whether the rule could allow a subscription to `other` for some client.
        func mayAllow(_ other: String) -> Bool {
            guard isAllowing, action == "subscribe" else { return false }
            let levels = Array(filter.utf8).split(separator: 0x2F, omittingEmptySubsequences: false)
                .map { $0.contains(UInt8(ascii: "%")) ? [UInt8(ascii: "+")] : $0 }
            return Array(levels.joined(separator: [0x2F])).withRawSpan { widest in
                Array(other.utf8).withRawSpan { FilterSubset.isSubset($0, of: widest) }
            }
        }
    }

    /// Translates the object with the lists `pub`, `sub` and `all`. It denies everything else.
    static func lines(lists: [ExactName: ExactJSON]) throws(Problem) -> [String] {
        var rules: [Rule] = []
        for (name, value) in lists.sorted(by: { $0.key < $1.key }) {
            guard let actions = actions[name], let topics = (value.nonNull ?? .list([])).texts
            else { throw Problem("may have only the lists of topics 'pub', 'sub' and 'all'") }
            try add(Rule(), actions, topics, to: &rules)
        }
        return rules.map(\.line)
    }

    /// Translates the list of objects with `permission`, `action` and `topic`.
    static func lines(
        _ items: [ExactJSON], unmatched: IdentityFields.ACLDefault
    ) throws(Problem) -> [String] {
        var rules: [Rule] = []
        for item in items { try add(item, to: &rules) }
        return try lines(rules: rules, unmatched: unmatched, write: { $0.map(\.line) })
    }

    /// Translates the rows of a database, which have the same members. The caller bounds them.
    ///
    /// EMQX tolerates an invalid filter such as `$share/GROUP/#`. Leaving out a row that allows
    /// one widens nothing, so its topic is only passed to `skip`.
    static func lines(
        rows: [ExactJSON], unmatched: IdentityFields.ACLDefault, skip: (String) -> Void
    ) throws(Problem) -> [String] {
        var rules: [Rule] = []
        for row in rows {
            if row["permission"]?.text == "allow", let topic = row["topic"]?.text,
                let filter = try? unchecked(topic), FilterPattern(filter) == nil
            {
                skip(topic)
                continue
            }
            var ofRow: [Rule] = []
            try add(row, to: &ofRow)
            rules += ofRow
        }
        for (index, rule) in rules.enumerated()
        where rule.isExact && !rule.isAllowing && !rule.filter.hasPrefix("$") {
            rules[index].isExact = false
            rules[index].isLiteral = true
        }
        // In EMQX, such a denial also covers the topics with `$`, which `default allow` would open.
        let deniesAnyRoot = rules.contains {
            !$0.isAllowing && !$0.isLiteral && $0.action == "subscribe"
                && ["#", "+"].contains($0.filter.first)
        }
        guard unmatched == .allow, deniesAnyRoot else {
            return try lines(rules: rules, unmatched: unmatched, write: merged)
        }
        return merged(rules) + ["allow publish,subscribe #"]
    }

    /// Fits many rules into a grant. Among consecutive rules with the same permission, the order
    /// decides nothing, so those that differ only in their filters share a line.
    private static func merged(_ rules: [Rule]) -> [String] {
        guard rules.count >= LoginGrant.rulesMax else { return rules.map(\.line) }
        var (rest, lines) = (rules[...], [String]())
        while let first = rest.first {
            let run = rest.prefix { $0.isAllowing == first.isAllowing }
            rest = rest.dropFirst(run.count)
            lines += Dictionary(grouping: run) { $0.line(filters: []) }.values
                .map { $0[0].line(filters: $0.map(\.filter)) }.sorted()
        }
        return lines
    }

    private static func lines(
        rules: [Rule], unmatched: IdentityFields.ACLDefault, write: ([Rule]) -> [String]
    ) throws(Problem) -> [String] {
        guard rules.count(where: { $0.isExact && !$0.isAllowing }) <= exactDenialsMax else {
            throw Problem("denies more than \(exactDenialsMax) wildcard filters with 'eq'")
        }
        if unmatched == .allow { return write(rules) + ["default allow"] }
        // Apus cannot deny a filter without its topics, so such a rule stays only if it is needed.
        let needed = rules.enumerated().filter { index, rule in
            rule.isAllowing || !rule.isExact
                || rules[index...].contains { $0.mayAllow(rule.filter) }
        }
        return write(needed.map(\.element))
    }

    private static func add(_ item: ExactJSON, to rules: inout [Rule]) throws(Problem) {
        if let name = item.members?.keys.filter({ !memberNames.contains($0) }).min() {
            throw Problem("has a rule with the unknown member '\(name.text.prefix(64))'")
        }
        guard let permission = item["permission"]?.text, ["allow", "deny"].contains(permission),
            let actions = item["action"]?.text.flatMap({ actions[ExactName($0)] }),
            let topics = (item["topic"]?.nonNull ?? item["topics"])?.texts
        else { throw Problem("has a rule without a valid 'permission', 'action' or 'topic'") }
        let rule = Rule(
            isAllowing: permission == "allow", qos: try qos(item["qos"]?.nonNull),
            retain: try retain(item["retain"]?.nonNull))
        try add(rule, actions, topics, to: &rules)
    }

    private static func add(
        _ model: Rule, _ actions: [String], _ topics: [String], to rules: inout [Rule]
    ) throws(Problem) {
        var rule = model
        for topic in topics {
            rule.filter = try unchecked(topic)
            guard FilterPattern(rule.filter) != nil else {
                throw Problem("has the invalid topic filter '\(rule.filter.prefix(64))'")
            }
            rule.isExact = isLiteral(topic) && topic.utf8.contains(where: "+#".utf8.contains)
            for action in actions where action == "subscribe" || !rule.isExact {
                rule.action = action
                rules.append(rule)
            }
            guard rules.count <= LoginGrant.rulesMax else {
                throw Problem("has more than \(LoginGrant.rulesMax) rules")
            }
        }
    }

    private static func isLiteral(_ topic: String) -> Bool { topic.utf8.starts(with: "eq ".utf8) }

    /// The topic with Apus's placeholders. The result may not be a valid filter.
    private static func unchecked(_ topic: String) throws(Problem) -> String {
        let isLiteral = isLiteral(topic)
        var (rest, bytes) = (topic.utf8.dropFirst(isLiteral ? 3 : 0), [UInt8]())
        while let byte = rest.first {
            guard !isLiteral, rest.starts(with: "${".utf8) else {
                bytes += byte == UInt8(ascii: "%") ? [byte, byte] : [byte]
                rest.removeFirst()
                continue
            }
            guard let known = placeholders.first(where: { rest.starts(with: $0.key.utf8) }) else {
                throw Problem("has a placeholder other than ${clientid} and ${username}")
            }
            bytes += known.value.utf8
            rest.removeFirst(known.key.utf8.count)
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func qos(_ value: ExactJSON?) throws(Problem) -> String {
        guard let value else { return "" }
        let list = (value.items ?? [value]).map(word).joined(separator: ",")
        let levels = list.split(separator: ",", omittingEmptySubsequences: false)
        guard levels.allSatisfy({ $0 == "0" || $0 == "1" || $0 == "2" }) else {
            throw Problem("has a rule whose 'qos' is not 0, 1, 2 or a list of them")
        }
        return " qos=" + list
    }

    private static func retain(_ value: ExactJSON?) throws(Problem) -> String {
        switch value.map(word) ?? "all" {
        case "all": ""
        case "true", "1": " retain=yes"
        case "false", "0": " retain=no"
        case _: throw Problem("has a rule whose 'retain' is not true, false or \"all\"")
        }
    }

    /// EMQX takes numbers and flags with or without quotes.
    private static func word(_ value: ExactJSON) -> String {
        if let flag = value.flag { return String(flag) }
        return value.text ?? value.number.flatMap { Int(exactly: $0) }.map { String($0) } ?? ""
    }
}
