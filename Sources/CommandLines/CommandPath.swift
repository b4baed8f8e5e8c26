/// A command with its place in the program, such as `apus ctl users`.
struct CommandPath {
    let command: any ParsableCommand.Type
    /// Begins with the program's name.
    let words: [String]
    /// The configuration of the first command of the path.
    let program: CommandConfiguration

    init(_ command: any ParsableCommand.Type, below parent: CommandPath? = nil) {
        let name = command.configuration.commandName ?? NameSpecification.hyphenated("\(command)")
        self.command = command
        words = (parent?.words ?? []) + [name]
        program = parent?.program ?? command.configuration
    }

    var configuration: CommandConfiguration { command.configuration }
    var name: String { words[words.count - 1] }
    var text: String { words.joined(separator: " ") }
    /// The name, and then its aliases.
    var names: [String] { [name] + configuration.aliases }
    var isGroup: Bool { !configuration.subcommands.isEmpty }

    /// Includes the hidden subcommands.
    var allChildren: [CommandPath] {
        configuration.subcommands.map { CommandPath($0, below: self) }
    }

    var children: [CommandPath] { allChildren.filter(\.configuration.shouldDisplay) }

    var descendants: [CommandPath] { children.flatMap { [$0] + $0.descendants } }

    func child(_ word: String) -> CommandPath? { allChildren.first { $0.names.contains(word) } }

    /// The deepest command that the words name below this one.
    func following(_ words: ArraySlice<String>) -> CommandPath {
        words.first.flatMap(child)?.following(words.dropFirst()) ?? self
    }

    var helpNames: [String] { program.helpNames.names(for: "help") }

    var declaredParameters: [Parameter] { command.parsedType.init().parameters }

    /// The parameters that help lists: the declared ones, then `--version` and `--help`.
    var parameters: [Parameter] {
        let version = Parameter(
            kind: .flag, names: ["--version"], property: "version", help: "Show the version.")
        let help = Parameter(
            kind: .flag, names: helpNames, property: "help", help: "Show help information.")
        return declaredParameters + (program.version == nil ? [] : [version]) + [help]
    }

    /// The parameters of all commands below this one. Any of their options may precede the
    /// subcommand. Where commands disagree about a name, the first one decides.
    var parametersBelow: some Sequence<Parameter> { descendants.lazy.flatMap(\.parameters) }
}
