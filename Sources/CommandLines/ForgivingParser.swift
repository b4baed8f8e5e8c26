import ArgumentParser
import Base

/// A command that prompts for a password, or reads it from standard input.
package protocol PasswordCommand: ParsableCommand {}

/// Parses a program's command line. Beyond swift-argument-parser, it accepts options before the
/// subcommand, and explains near misses. A line that the library accepts keeps its meaning.
package struct ForgivingParser {
    private static let passwordOptions = ["--password", "--pass", "-P", "-p", "-b"]

    private let root: CommandPath
    private let redirects: [String: String]

    /// `redirects` maps commands that people expect to the real ones, where the names differ.
    package init(_ program: any ParsableCommand.Type, redirects: [String: String] = [:]) {
        root = CommandPath(program)
        self.redirects = redirects
    }

    /// Runs the command, and ends the process if it fails.
    package func run(_ arguments: [String]) {
        do {
            var command = try parse(arguments)
            try command.run()
        } catch {
            root.command.exit(withError: error)
        }
    }

    private func parse(_ arguments: [String]) throws -> any ParsableCommand {
        do {
            return try root.command.parseAsRoot(arguments)
        } catch {
            guard root.command.exitCode(for: error) == .validationFailure else { throw error }
            let invocation = Invocation(arguments, root: root)
            if invocation.path.children.isEmpty, invocation.ordered != arguments {
                return try parse(invocation.ordered)
            }
            guard
                let advice = commandAdvice(invocation) ?? passwordAdvice(invocation, error)
                    ?? optionAdvice(invocation) ?? flagAdvice(invocation, error)
            else { throw error }
            StandardError.write(
                "Error: \(advice)\n  See '\(invocation.path.text) --help' for more information.\n")
            throw ExitCode.validationFailure
        }
    }

    private func commandAdvice(_ invocation: Invocation) -> String? {
        let group = invocation.path
        guard !group.children.isEmpty else { return nil }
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

    /// The library's message would repeat the password.
    private func passwordAdvice(_ invocation: Invocation, _ error: any Error) -> String? {
        guard invocation.path.command is any PasswordCommand.Type,
            root.command.message(for: error).lowercased().contains("unexpected argument")
                || invocation.optionNames.contains(where: Self.passwordOptions.contains)
        else { return nil }
        return """
            The password is not an argument, because other users could read it there.
            Omit it to be prompted, or pass it on standard input:
              printf '%s\\n' "$PASSWORD" | \(invocation.path.text) ...
            """
    }

    /// For a flag that was written like a subcommand.
    private func flagAdvice(_ invocation: Invocation, _ error: any Error) -> String? {
        let message = root.command.message(for: error)
        let flag = invocation.path.options.first {
            message == "Unexpected argument '\($0.name.dropFirst(2))'"
        }
        return flag.map { "\(message). Did you mean '\($0.name)'?" }
    }

    private func optionAdvice(_ invocation: Invocation) -> String? {
        let commands = [invocation.path] + invocation.path.descendants
        let known = commands.flatMap(\.options).map(\.name)
        for name in invocation.optionNames where name.count > 2 && !known.contains(name) {
            guard let meant = Suggestions.option(for: name, in: known) else { continue }
            return "Unknown option '\(name)'. Did you mean '\(meant)'?"
        }
        return nil
    }
}
