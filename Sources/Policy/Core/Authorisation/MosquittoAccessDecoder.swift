import Base

/// Parses a mosquitto ACL file, which has `user`, `topic` and `pattern` lines.
///
/// mosquitto checks a user's denials, the user's permissions, the pattern denials and then the
/// pattern permissions, and denies everything else. The decoder puts the rules in that order.
/// `topic` lines before the first `user` line apply to clients without a user name.
///
/// mosquitto can have a file for each listener. Apus has one, and adds these lines to the format:
/// ```
///  default allow listener=local         as in Apus's own format
///  deny connect user=ann listener=ws    as in Apus's own format
///  listener tcp,ws                      begins the file of these listeners
/// ```
package struct MosquittoAccessDecoder {
    private static let accessWords = ["read", "write", "readwrite", "deny"]

    /// The user whose `topic` lines follow.
    private var user = ""
    /// The latest `listener` line, and its names.
    private var section: (line: TextLine, listeners: [AccessRule.NamePattern])?
    /// The rules in Apus's own format, and those of `topic` lines.
    private var topics: [AccessRule] = []
    private var patterns: [AccessRule] = []
    private var warnings = FileWarnings()

    private init() {}

    /// Parses a whole file. `path` is used in error messages. A file without rules denies
    /// everything.
    package static func decode(
        _ text: [UInt8], path: String
    ) throws(PolicyFileError) -> AccessTable {
        try AccessTable.checkRuleCount(of: text, path: path)
        var decoder = MosquittoAccessDecoder()
        for line in try TextFile.entries(text, path: path) { try decoder.read(line) }
        try checkWrappedLines(text, path: path)
        let rules = [decoder.topics, decoder.patterns].flatMap { rules in
            rules.filter { !$0.isAllowing } + rules.filter(\.isAllowing)
        }
        if let line = decoder.section?.line, rules.allSatisfy(\.listeners.isEmpty) {
            throw line.error("is followed by no rule", "add one, or remove the line")
        }
        if rules.isEmpty { decoder.warnings.add(AccessTable.emptyFileWarning(path)) }
        return AccessTable(
            rules, isDefaultAllow: false, format: .mosquitto, warnings: decoder.warnings)
    }

    /// An indented `#` after `topic WORD` may be the filter of a rule that was wrapped. Skipping it
    /// as a comment would turn a misspelt `deny` into a topic. mosquitto refuses the line too.
    private static func checkWrappedLines(_ text: [UInt8], path: String) throws(PolicyFileError) {
        var previous = ""
        for (index, raw) in TextFile.eachLine(of: TextFile.utf8(text)).enumerated() {
            let line = TextLine(
                path: path, number: index + 1, text: String(decoding: raw.content, as: UTF8.self))
            defer { previous = line.text }
            guard line.text.utf8.first != UInt8(ascii: "#"), line.text.trimmed == "#" else {
                continue
            }
            let (keyword, rest) = firstWord(of: previous.trimmed)
            guard keyword == "topic" || keyword == "pattern", firstWord(of: rest).rest.isEmpty
            else { continue }
            throw line.error("has an indented '#'", "join it to the line above, or remove it")
        }
    }

    private mutating func read(_ line: TextLine) throws(PolicyFileError) {
        let (keyword, rest) = Self.firstWord(of: line.text)
        switch keyword {
        case "user": try readUser(rest, line)
        case "topic", "pattern": try readRule(rest, isPattern: keyword == "pattern", line)
        case "listener": try readListener(rest, line)
        case "allow", "default", "deny": try readOwnRule(keyword, line)
        default: throw line.unknown("keyword", keyword, known: ["user", "topic", "pattern"])
        }
    }

    private mutating func readListener(_ names: String, _ line: TextLine) throws(PolicyFileError) {
        guard !names.isEmpty, Self.firstWord(of: names).rest.isEmpty else {
            throw line.error("is not a list of listeners", "write: listener NAME,NAME")
        }
        var rule = AccessRule(isAllowing: true, actions: [], line: line.number)
        let word = TextLine.Word(text: "listener=" + names, quotedCount: 0, emptyQuotedCount: 0)
        try RuleCondition.apply(word, to: &rule, line)
        section = (line, rule.listeners)
        user = ""
    }

    private mutating func readOwnRule(_ keyword: String, _ line: TextLine) throws(PolicyFileError) {
        let isAboutListener = line.text.contains("listener=")
        if keyword == "deny", !isAboutListener {
            throw line.unknown("keyword", keyword, known: ["user", "topic", "pattern"])
        }
        guard isAboutListener, let rule = try AccessFileDecoder.rule(line), !rule.listeners.isEmpty,
            rule.allowsByDefault || rule.actions == .connect && !rule.isAllowing
        else {
            throw line.error("is a line in Apus's own format", "set authorisation.format to apus")
        }
        topics.append(rule)
    }

    private mutating func readUser(_ name: String, _ line: TextLine) throws(PolicyFileError) {
        guard !name.isEmpty else { throw line.error("has no user name", "write: user NAME") }
        try line.checkUnquotable(name)
        warnIfLiteral(name, line)
        user = name
    }

    private mutating func readRule(
        _ text: String, isPattern: Bool, _ line: TextLine
    ) throws(PolicyFileError) {
        let (access, topic) = try Self.accessAndTopic(text, line)
        try line.checkUnquotable(topic)
        let isShared = FilterPattern.isShared(topic)
        // Without its first character, a shared filter is validated like any other.
        let written = Self.escaped(isShared ? String(topic.dropFirst()) : topic, isPattern)
        guard let filter = FilterPattern(written) else {
            throw line.error(
                "\(topic.excerpt) is not a valid topic filter",
                "+ and # must fill a level and # must be last; a comment needs its own line")
        }
        guard !isShared else {
            warnings.add(
                line.error(
                    "\(topic.excerpt) has no effect, as in mosquitto",
                    "a shared subscription needs read access to the topics after the group name"))
            return
        }
        warnIfLiteral(topic, line)
        let actions: AccessRule.Actions =
            access == "read" ? .subscribe : access == "write" ? .publish : [.publish, .subscribe]
        var rule = AccessRule(isAllowing: access != "deny", actions: actions, line: line.number)
        rule.filters = [filter]
        rule.listeners = section?.listeners ?? []
        if isPattern {
            rule.isMosquittoPattern = true
            patterns.append(rule)
        } else {
            rule.users = [.exact(ExactName(user))]
            topics.append(rule)
        }
    }

    /// A single word is a topic with `readwrite` access. With more words, the first is the access.
    private static func accessAndTopic(
        _ text: String, _ line: TextLine
    ) throws(PolicyFileError) -> (access: String, topic: String) {
        let (word, rest) = firstWord(of: text)
        let isAccess = accessWords.contains(word)
        if rest.isEmpty {
            guard !word.isEmpty, !isAccess else {
                throw line.error("has no topic", "add one; # matches all topics")
            }
            return ("readwrite", word)
        }
        guard isAccess else {
            throw line.unknown(
                "access type", word, known: accessWords,
                hint: "A topic that contains spaces needs an access type before it.")
        }
        return (word, rest)
    }

    /// Warns of text that looks like syntax, but which mosquitto takes as part of the name.
    private mutating func warnIfLiteral(_ value: String, _ line: TextLine) {
        let (first, rest) = Self.firstWord(of: value)
        let suspects: [(isFound: Bool, what: String)] = [
            (value.hasPrefix("\"") || value.hasPrefix("'"), "the quotes"),
            (value.contains("${"), "${...}"), (value.contains(" #"), "the comment"),
            (!rest.isEmpty && Self.accessWords.contains(first), "the word '\(first)'"),
            (value.unicodeScalars.contains { $0.isSpace && !$0.isASCII }, "a no-break space"),
            (
                line.text.hasPrefix("topic") && (value.contains("%c") || value.contains("%u")),
                "%c or %u outside a pattern line"
            ),
        ]
        guard let suspect = suspects.first(where: \.isFound) else { return }
        warnings.add(
            line.error(
                "\(value.excerpt) is matched literally, including \(suspect.what)",
                "check that this is intended"))
    }

    /// The topic in the notation of `FilterPattern`. Only `%c` and `%u` in a pattern are
    /// placeholders; every other percent sign is literal.
    private static func escaped(_ topic: String, _ isPattern: Bool) -> String {
        var result = ""
        var rest = topic.unicodeScalars[...]
        while let scalar = rest.popFirst() {
            result.unicodeScalars.append(scalar)
            let isPlaceholder = isPattern && (rest.first == "c" || rest.first == "u")
            if scalar == "%", !isPlaceholder { result += "%" }
        }
        return result
    }

    private static func firstWord(of text: String) -> (word: String, rest: String) {
        let word = text.unicodeScalars.prefix { !$0.isSpace }
        return (String(word), String(text.unicodeScalars[word.endIndex...]).trimmed)
    }
}
