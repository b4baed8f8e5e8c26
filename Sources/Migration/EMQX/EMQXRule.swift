import Policy

/// One rule of an acl.conf, with its conditions and topics in the notation of Apus.
struct EMQXRule {
    /// A topic filter. With `eq`, EMQX compares a subscription with it as text.
    struct Topic {
        let filter: String
        /// Whether it has `eq` and a wildcard.
        let isLiteral: Bool
    }

    let line: TextLine
    let isAllowing: Bool
    private(set) var publishes = true
    private(set) var subscribes = true
    private(set) var alternatives: [EMQXClients.Conditions] = [[:]]
    private(set) var qos: [String] = []
    private(set) var retain: Bool?
    private(set) var topics = [Topic(filter: "#", isLiteral: false)]

    /// `%c` and `%u` are placeholders in EMQX 4, and ordinary text in EMQX 5.
    init(_ term: ErlangTerm, _ line: TextLine, isVersion4: Bool) throws(PolicyFileError) {
        if term.pair?.value.pair?.name == "security_profile" {
            throw line.error(
                "depends on EMQX's security_profile",
                "write {allow, all}. or {deny, all}., whichever holds for your installation")
        }
        guard case .tuple(let parts) = term, parts.count == 4 || term.pair?.value == .word("all"),
            ["allow", "deny"].contains(parts[0].word)
        else {
            throw line.error(
                "is not a rule", "write {allow, WHO, ACTION, [TOPICS]}. or {deny, all}.")
        }
        self.line = line
        isAllowing = parts[0].word == "allow"
        guard parts.count == 4 else { return }
        alternatives = try EMQXClients(line: line).alternatives(parts[1])
        try readAction(parts[2])
        guard parts[3] != .word("all") else { return }
        topics = []
        for item in parts[3].items { topics.append(try topic(item, isVersion4: isVersion4)) }
    }

    private mutating func readAction(_ term: ErlangTerm) throws(PolicyFileError) {
        let action = term.word ?? term.pair?.name
        guard ["publish", "subscribe", "all", "pubsub"].contains(action) else {
            throw line.error("has an unknown action", "write publish, subscribe or all")
        }
        publishes = action != "subscribe"
        subscribes = action != "publish"
        for option in term.pair?.value.items ?? [] {
            let words = option.pair?.value.items.map { $0.word ?? "" } ?? []
            if option.pair?.name == "qos", !words.isEmpty,
                words.allSatisfy(["0", "1", "2"].contains)
            {
                qos += words
            } else if option.pair?.name == "retain", retain == nil,
                [["true"], ["false"], ["all"]].contains(words)
            {
                retain = Bool(words[0])
            } else {
                throw line.error("has an invalid option", "write {qos, [0, 1]} or {retain, false}")
            }
        }
    }

    private func topic(_ term: ErlangTerm, isVersion4: Bool) throws(PolicyFileError) -> Topic {
        guard let text = term.pair?.name == "eq" ? term.pair?.value.text : term.text else {
            throw line.error("has an invalid topic", "write \"a/#\" or {eq, \"a/#\"}")
        }
        let hasPrefix = term.text?.hasPrefix("eq ") == true
        let isExact = hasPrefix || term.text == nil
        let levels = text.dropFirst(hasPrefix ? 3 : 0).split(
            separator: "/", omittingEmptySubsequences: false)
        let filter = try levels.map { level throws(PolicyFileError) -> String in
            let escaped = String(level.replacing("%", with: "%%"))
            if isExact { return escaped }
            if level == "%c" || level == "%u" {
                if isVersion4 { return String(level) }
                throw line.error(
                    "has \(level), which only EMQX 4 replaces", "write ${clientid} or ${username}")
            }
            let translated = escaped.replacing("${clientid}", with: "%c")
                .replacing("${username}", with: "%u").replacing("${cert_common_name}", with: "%u")
            guard !translated.contains("${") else {
                throw line.error(
                    "has a placeholder that Apus lacks in \(text.excerpt)",
                    "use ${clientid}, ${username} or ${cert_common_name}")
            }
            return translated
        }.joined(separator: "/")
        guard FilterPattern(filter) != nil else {
            throw line.error(
                "\(text.excerpt) is not a valid filter for a rule",
                "correct its wildcards, or remove $share/GROUP/")
        }
        return Topic(
            filter: filter, isLiteral: isExact && levels.contains { $0 == "+" || $0 == "#" })
    }
}
