/// The name, the help and the subcommands of a command.
package struct CommandConfiguration: Sendable {
    /// Nil for the name of the type, so that `DeadLetters` becomes `dead-letters`.
    let commandName: String?
    let abstract: String
    /// Replaces the usage line that is derived from the parameters.
    let usage: String?
    let discussion: String
    /// What `--version` prints. Only the program's own value counts.
    let version: String?
    /// False hides the command from help, suggestions and completion.
    let shouldDisplay: Bool
    let subcommands: [any ParsableCommand.Type]
    /// The options that print help. Only the program's own value counts.
    let helpNames: NameSpecification
    let aliases: [String]

    package init(
        commandName: String? = nil, abstract: String, usage: String? = nil,
        discussion: String = "", version: String? = nil, shouldDisplay: Bool = true,
        subcommands: [any ParsableCommand.Type] = [],
        helpNames: NameSpecification = [.short, .long], aliases: [String] = []
    ) {
        self.commandName = commandName
        self.abstract = abstract
        self.usage = usage
        self.discussion = discussion
        self.version = version
        self.shouldDisplay = shouldDisplay
        self.subcommands = subcommands
        self.helpNames = helpNames
        self.aliases = aliases
    }
}
