/// Explains a near miss better than the parser's own message does.
struct Advice {
    private static let passwordOptions = ["--password", "--pass", "-P", "-p", "-b"]

    let invocation: Invocation
    let root: CommandPath
    /// Maps commands that people expect to the real ones, where the names differ.
    let redirects: [String: String]

    /// `error` is nil if the command's own validation failed. Returns nil if there is no advice.
    func text(for error: UsageError?) -> String? {
        if let advice = commandAdvice { return advice }
        if invocation.optionNames.contains(where: Self.passwordOptions.contains),
            let advice = passwordAdvice
        {
            return advice
        }
        switch error {
        case .unexpectedArguments(let words):
            return passwordAdvice ?? flagAdvice(words)
        case .unknownOption(let word) where !word.isLong && word.name.count > 2:
            let hyphens = "\nPut '--' before a name that begins with a hyphen."
            return optionAdvice ?? passwordAdvice.map { $0 + hyphens }
        case .unknownOption, .missingValue, .invalidValue, .unexpectedValue, .conflictingFlags,
            .missingArgument, nil:
            return optionAdvice
        }
    }

    private var commandAdvice: String? {
        let group = invocation.path
        guard group.isGroup else { return nil }
        let list = "\nCommands: " + group.children.map(\.name).joined(separator: ", ")
        guard let word = invocation.rest.first else {
            return "'\(group.text)' needs a command." + list
        }
        guard !word.hasPrefix("-"), word != "help" else { return nil }
        let meant =
            redirects["\(group.text) \(word)"].map { [$0] }
            ?? Suggestions.commands(for: invocation.rest, in: group, root: root)
        let question = meant.isEmpty ? "" : " Did you mean '\(meant.joined(separator: "' or '"))'?"
        return "'\(group.text)' has no command '\(word)'." + question + list
    }

    /// The parser's message would repeat the password.
    private var passwordAdvice: String? {
        guard invocation.path.command is any PasswordCommand.Type else { return nil }
        return """
            The password is not an argument, because other users could read it there.
            Omit it to be prompted, or pass it on standard input:
              printf '%s\\n' "$PASSWORD" | \(invocation.path.text) ...
            """
    }

    /// For a flag that was written like a subcommand.
    private func flagAdvice(_ words: [String]) -> String? {
        guard words.count == 1,
            invocation.path.parameters.flatMap(\.names).contains("--" + words[0])
        else { return nil }
        return "Unexpected argument '\(words[0])'. Did you mean '--\(words[0])'?"
    }

    private var optionAdvice: String? {
        let commands = [invocation.path] + invocation.path.descendants
        let known = commands.flatMap(\.parameters).flatMap(\.names)
        for name in invocation.optionNames where name.count > 2 && !known.contains(name) {
            guard let meant = Suggestions.option(for: name, in: known) else { continue }
            return "Unknown option '\(name)'. Did you mean '\(meant)'?"
        }
        return nil
    }
}
