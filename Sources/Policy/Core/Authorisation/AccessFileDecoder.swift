import Base

/// Parses a rule file in Apus's own format.
///
/// ```
///  # The first rule that matches decides.
///  default deny
///  allow publish,subscribe  devices/%c/#
///  allow publish            "plant one/alarms"  user=alice,bob  qos=0,1  retain=no
///  deny  connect            client=test-*       tenant=acme
///  default allow            listener=local
/// ```
/// A rule is `allow` or `deny`, actions, topic filters and conditions (`RuleCondition`). Almost any
/// word is a valid topic filter, so a mistyped condition could pass for one and leave the rule
/// without its condition. The decoder therefore rejects an unquoted filter that resembles a
/// condition or an action.
package struct AccessFileDecoder {
    private static let actionNames = ["connect", "publish", "subscribe"]
    private static let actionAliases = [
        "pub": "publish", "write": "publish", "sub": "subscribe", "read": "subscribe",
        "all": "publish,subscribe", "pubsub": "publish,subscribe",
        "readwrite": "publish,subscribe",
    ]
    private static let quoteHint = "Put a topic filter of that name in double quotes."

    private var rules: [AccessRule] = []
    private var isDefaultAllow: Bool?
    private var warnings = FileWarnings()

    private init() {}

    /// Parses a whole file. `path` is used in error messages. A file without entries denies
    /// everything.
    package static func decode(
        _ text: [UInt8], path: String
    ) throws(PolicyFileError) -> AccessTable {
        try AccessTable.checkRuleCount(of: text, path: path)
        var decoder = AccessFileDecoder()
        for line in try TextFile.entries(text, path: path) { try decoder.read(line) }
        if decoder.isDefaultAllow == nil {
            guard decoder.rules.isEmpty else {
                throw PolicyFileError(
                    path: path, problem: "has no default for requests that no rule matches",
                    remedy: "add the line: default deny")
            }
            decoder.warnings.add(AccessTable.emptyFileWarning(path))
        }
        decoder.warnOfGrantedGroup(path: path)
        return AccessTable(
            decoder.rules, isDefaultAllow: decoder.isDefaultAllow ?? false,
            warnings: decoder.warnings)
    }

    /// Parses one line, and returns its rule if it has one.
    static func rule(_ line: TextLine) throws(PolicyFileError) -> AccessRule? {
        var decoder = AccessFileDecoder()
        try decoder.read(line)
        return decoder.rules.first
    }

    /// An `allow` with `$share/` only makes an exception to a later `deny`.
    private mutating func warnOfGrantedGroup(path: String) {
        guard let last = rules.last(where: { $0.filters.contains(where: \.namesGroup) }),
            last.isAllowing
        else { return }
        warnings.add(
            PolicyFileError(
                path: path, line: last.line,
                problem: "allows a group that no later rule denies, which has no effect",
                remedy: "allow the filter after the group name"))
    }

    private mutating func read(_ line: TextLine) throws(PolicyFileError) {
        let words = try line.words(hasEscapes: true)
        switch words.first?.text ?? "" {
        case "default": try readDefault(words, line)
        case "allow", "deny": try readRule(words, line)
        case "user", "topic", "pattern":
            throw line.error(
                "is a line of a mosquitto ACL file", "set authorisation.format to mosquitto")
        case let word: throw line.unknown("keyword", word, known: ["allow", "deny", "default"])
        }
    }

    private mutating func readDefault(
        _ words: [TextLine.Word], _ line: TextLine
    ) throws(PolicyFileError) {
        if words.count == 3, words[1].text == "allow", RuleCondition.isCondition(words[2]),
            words[2].text.hasPrefix("listener=")
        {
            var rule = AccessRule(isAllowing: true, actions: [], line: line.number)
            try RuleCondition.apply(words[2], to: &rule, line)
            try check(rule, line)
            return rules.append(rule)
        }
        guard words.count == 2, ["allow", "deny"].contains(words[1].text) else {
            throw line.error(
                "is not a valid default",
                "write 'default deny' or 'default allow'; only the latter can have listener=NAME")
        }
        guard isDefaultAllow == nil else {
            throw line.error("sets the default a second time", "remove one of the two lines")
        }
        isDefaultAllow = words[1].text == "allow"
    }

    private mutating func readRule(
        _ words: [TextLine.Word], _ line: TextLine
    ) throws(PolicyFileError) {
        var rule = AccessRule(
            isAllowing: words[0].text == "allow",
            actions: try Self.actions(words.dropFirst().first?.text ?? "", line), line: line.number)
        let rest = words.dropFirst(2)
        let filterCount = rest.count { !RuleCondition.isCondition($0) }
        // Nil until the first condition.
        var filtersBeforeConditions: Int?
        for word in rest {
            if !word.isQuoted, word.text.hasPrefix("#"),
                !rule.filters.isEmpty || rule.actions == .connect
            {
                throw line.error(
                    "has a comment after the rule",
                    "move it to its own line; the filter # must be the rule's first filter")
            }
            if RuleCondition.isCondition(word) {
                try RuleCondition.apply(word, to: &rule, line)
                filtersBeforeConditions = filtersBeforeConditions ?? rule.filters.count
                continue
            }
            if !word.isQuoted {
                try checkUnquoted(word.text, isOnlyFilter: filterCount == 1, rule.actions, line)
                try Self.checkPosition(word.text, filtersBeforeConditions, line)
            }
            rule.filters.append(try Self.filter(word.text, line))
        }
        try check(rule, line)
        rules.append(rule)
    }

    private static func actions(
        _ text: String, _ line: TextLine
    ) throws(PolicyFileError) -> AccessRule.Actions {
        var actions: AccessRule.Actions = []
        for name in text.split(separator: ",", omittingEmptySubsequences: false) {
            switch name {
            case "connect": actions.insert(.connect)
            case "publish": actions.insert(.publish)
            case "subscribe": actions.insert(.subscribe)
            case "":
                throw line.error(
                    "is missing an action",
                    "write connect, publish, subscribe or publish,subscribe (without a space)")
            default:
                throw line.unknown(
                    "action", String(name), known: actionNames, aliases: actionAliases)
            }
        }
        guard actions == .connect || !actions.contains(.connect) else {
            throw line.error("combines connect with another action", "give connect its own rule")
        }
        return actions
    }

    private static func filter(
        _ text: String, _ line: TextLine
    ) throws(PolicyFileError) -> FilterPattern {
        if let filter = FilterPattern(text, mayNameGroup: true) { return filter }
        throw line.error(
            "\(text.excerpt) is not a valid topic filter",
            FilterPattern.isShared(text)
                ? "write $share/GROUP/FILTER, such as $share/ingest/#"
                : "+ and # must fill a level and # must be last; write %% for a percent sign")
    }

    /// Rejects a word that is more likely a mistyped action, list or condition than a topic.
    private mutating func checkUnquoted(
        _ text: String, isOnlyFilter: Bool, _ actions: AccessRule.Actions, _ line: TextLine
    ) throws(PolicyFileError) {
        if !isOnlyFilter || actions == .connect, let name = RuleCondition.resembled(by: text, line)
        {
            throw line.error(
                "\(text.excerpt) looks like a condition without its '='",
                "write \(name)=VALUE without spaces. \(Self.quoteHint)")
        }
        if !isOnlyFilter, Self.actionNames.contains(text) {
            throw line.error(
                "has the action '\(text)' among its topic filters",
                "write publish,subscribe without a space. \(Self.quoteHint)")
        }
        if text.utf8.first == UInt8(ascii: ",") || text.utf8.last == UInt8(ascii: ",") {
            throw line.error(
                "\(text.excerpt) begins or ends with a comma",
                "separate actions with a comma and topic filters with a space. \(Self.quoteHint)")
        }
        if !isOnlyFilter, text.lowercased().hasPrefix("listener"), !text.contains("/") {
            warnings.add(
                line.error(
                    "\(text.excerpt) is read as a topic filter",
                    "for a condition, write listener=NAME. \(Self.quoteHint)"))
        }
        if text.contains(",") || text.contains("*") || text.contains("{") {
            warnings.add(
                line.error(
                    "',', '*' and '{' are ordinary characters in the filter \(text.excerpt)",
                    "the wildcards are + and #. \(Self.quoteHint)"))
        }
    }

    /// A word after a condition is usually a list item without its comma: `user=alice bob`.
    private static func checkPosition(
        _ text: String, _ filtersBeforeConditions: Int?, _ line: TextLine
    ) throws(PolicyFileError) {
        guard let filtersBeforeConditions else { return }
        let looksLikeFilter = text.contains("/") || text == "#" || text == "+"
        if filtersBeforeConditions == 0, looksLikeFilter { return }
        throw line.error(
            "has \(text.excerpt) after a condition",
            "separate values with commas (user=alice,bob), and put topic filters before conditions")
    }

    private mutating func check(_ rule: AccessRule, _ line: TextLine) throws(PolicyFileError) {
        if rule.actions == .connect, !rule.filters.isEmpty {
            throw line.error("has a topic filter in a connect rule", "remove the filter")
        }
        if rule.actions != .connect, !rule.allowsByDefault, rule.filters.isEmpty {
            throw line.error("has no topic filter", "add one; # matches all topics")
        }
        if rule.isLiteral, rule.actions != .subscribe {
            throw line.error("literal= applies only to subscribe", "remove the condition")
        }
        if rule.isLiteral,
            rule.filters.contains(where: { $0.hasMark || $0.namesPrefix && !$0.namesGroup })
        {
            throw line.error(
                "has literal= with a placeholder or a prefix",
                "write a filter such as # or $share/GROUP/#")
        }
        for filter in rule.filters where filter.namesGroup {
            // Without a filter, the rule would match no subscription, and so deny nothing.
            let levels = filter.bytes.count { $0 == UInt8(ascii: "/") } + 1
            guard levels > 2 || filter.bytes.last == UInt8(ascii: "#") else {
                throw line.error("names a group without a filter", "add /# for the whole group")
            }
        }
        if rule.retain != nil, !rule.actions.contains(.publish) {
            warnings.add(line.error("retain= applies only to publish", "remove the condition"))
        }
        if rule.qosMask != AccessRule.everyQoS, rule.actions == .connect {
            warnings.add(line.error("qos= does not apply to connect", "remove the condition"))
        }
    }
}
