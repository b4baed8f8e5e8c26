import FoundationEssentials

/// Parses a program's command line, and runs the command. It accepts options before the
/// subcommand, and explains near misses. Names are exact: it never expands an abbreviation.
package struct ForgivingParser {
    private let root: CommandPath
    private let redirects: [String: String]
    private let terminal: UserTerminal

    /// `redirects` maps commands that people expect to the real ones, where the names differ.
    package init(
        _ program: any ParsableCommand.Type, redirects: [String: String] = [:],
        terminal: UserTerminal = .current
    ) {
        root = CommandPath(program)
        self.redirects = redirects
        self.terminal = terminal
    }

    /// `arguments` lacks the program's name. The caller writes the outcome, and ends the process.
    package func run(_ arguments: [String]) -> Outcome {
        let invocation = Invocation(arguments, root: root)
        let command: any ParsableCommand
        do {
            command = try parse(arguments, invocation)
        } catch {
            return advice(for: error, invocation) ?? outcome(of: error, in: invocation.path)
        }
        do {
            try command.run()
            return Outcome()
        } catch {
            return outcome(of: error, in: invocation.path)
        }
    }

    /// Throws `CleanExit` if the line asks for help, the version or a completion script.
    private func parse(_ arguments: [String], _ invocation: Invocation) throws
        -> any ParsableCommand
    {
        if let shell = try Shell(requestedIn: arguments, terminal: terminal) {
            throw CleanExit.message(shell.script(for: root))
        }
        if arguments.first == "help" { try showHelp(arguments.dropFirst()) }
        // A built-in option applies to the command that is named before the first option.
        let named = root.following(arguments[...])
        var binding = try bind(arguments.dropFirst(named.words.count - 1), to: named)
        if named.isGroup && !invocation.path.isGroup {
            binding = try bind(invocation.words, to: invocation.path)
        }
        return try binding.complete()
    }

    private func bind(
        _ words: ArraySlice<String>, to path: CommandPath
    ) throws -> ArgumentBinding {
        let binding = try ArgumentBinding(
            words, to: path.command, builtInNames: BuiltIn.names(in: path))
        for builtIn in BuiltIn.allCases
        where !binding.builtIns.isDisjoint(with: builtIn.names(in: path)) {
            throw CleanExit.message(try builtIn.text(for: path, terminal: terminal))
        }
        return binding
    }

    /// An unknown name gives the help of the group that lacks it.
    private func showHelp(_ words: ArraySlice<String>) throws -> Never {
        let rest = words.filter { !BuiltIn.help.names(in: root).contains($0) }
        let help = CommandPath(HelpCommand.self, below: root)
        var binding = try bind(rest[...], to: help)
        let names = (try binding.complete() as? HelpCommand)?.subcommands ?? []
        let path = names.first == help.name ? help : root.following(names[...])
        throw CleanExit.message(HelpPage(path, columns: terminal.columns).text)
    }

    private func advice(for error: any Error, _ invocation: Invocation) -> Outcome? {
        guard error is UsageError || error is ValidationError else { return nil }
        let advice = Advice(invocation: invocation, root: root, redirects: redirects)
        return advice.text(for: error as? UsageError).map { refusal($0, in: invocation.path) }
    }

    private func outcome(of error: any Error, in path: CommandPath) -> Outcome {
        var usage: String { "\nUsage: " + HelpPage(path, columns: terminal.columns).usage }
        switch error {
        case CleanExit.message(let text):
            return Outcome(output: text + "\n")
        case CleanExit.help:
            return Outcome(output: HelpPage(path, columns: terminal.columns).text + "\n")
        case let code as ExitCode:
            return Outcome(status: code.rawValue)
        case let error as UsageError:
            return refusal(error.message + usage, in: path)
        case let error as ValidationError:
            return refusal(error.description + usage, in: path)
        default:
            let text = (error as? any LocalizedError)?.errorDescription ?? "\(error)"
            return Outcome(errors: "Error: \(text)\n", status: ExitCode.failure.rawValue)
        }
    }

    private func refusal(_ text: String, in path: CommandPath) -> Outcome {
        Outcome(
            errors: "Error: \(text)\n  See '\(path.text) --help' for more information.\n",
            status: ExitCode.validationFailure.rawValue)
    }
}
