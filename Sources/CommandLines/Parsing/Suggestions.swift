import Base

/// Finds the commands and options that a user may have meant. None of them is ever run.
enum Suggestions {
    private static let commandsMax = 4
    /// A shorter word is the beginning of too many names.
    private static let prefixLettersMin = 3
    /// Words with about the same meaning. The first one that a group has is suggested.
    private static let synonyms = [
        ["set", "add", "create", "import", "new", "update", "edit", "put", "apply", "passwd"],
        ["delete", "leave", "remove", "rm", "del", "revoke", "lift", "clear", "unban"],
        ["show", "status", "list", "get", "info", "describe", "inspect", "export"],
        ["list", "status", "ls"], ["disconnect", "kick", "kill", "close"],
        ["serve", "start", "run"], ["check", "verify", "test", "validate"],
        ["pause", "stop", "cancel", "disable"], ["resume", "start", "enable", "unpause"],
        ["rules", "acl", "acls"], ["clients", "session", "connections"], ["keys", "apikeys"],
        ["pub", "publish", "send"], ["sub", "subscribe"], ["conn", "connect"],
    ]

    /// The commands for the words, of which the first is no subcommand of `group`.
    static func commands(
        for words: ArraySlice<String>, in group: CommandPath, root: CommandPath
    ) -> [String] {
        let word = words.first?.lowercased() ?? ""
        let related = synonyms.filter { $0.contains(word) }.joined()
        let sibling =
            group.child(word) ?? related.compactMap(group.child).first
            ?? closest(to: word, in: group.children.map(\.name)).flatMap(group.child)
        // The same verb in an unrelated group would act on something else.
        let elsewhere = root.descendants.filter {
            [word, word + "s"].contains($0.name) && $0.words != sibling?.words
                && ($0.words.contains(group.name) || $0.words.count == 2)
        }
        let found = (sibling.map { [$0] } ?? []) + elsewhere
        let continued = found.filter { words.dropFirst().first.flatMap($0.child) != nil }
        return (continued.isEmpty ? found : continued).prefix(commandsMax)
            .map { $0.following(words.dropFirst()).text }
    }

    /// The long option that resembles `name`.
    static func option(for name: String, in known: [String]) -> String? {
        let words = known.filter { $0.hasPrefix("--") }.map { String($0.dropFirst(2)) }
        return closest(to: String(name.drop { $0 == "-" }), in: words).map { "--" + $0 }
    }

    /// Of equally close names, the one with the longest common beginning wins: `ofline` is as far
    /// from `online` as from `offline`.
    private static func closest(to word: String, in names: [String]) -> String? {
        func common(_ name: String) -> Int { zip(word, name).prefix { $0 == $1 }.count }
        let ranked = names.sorted { common($0) > common($1) }
        return EditDistance.closest(to: word, in: ranked)
            ?? ranked.first { common($0) >= max(min(word.count, $0.count), prefixLettersMin) }
    }
}
