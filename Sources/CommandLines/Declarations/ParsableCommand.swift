/// A struct whose properties are marked with `@Option`, `@Flag`, `@Argument` or `@OptionGroup`.
///
/// The parser makes a new value for each command line, and fills in those properties.
package protocol ParsableArguments: SendableMetatype {
    init()
    /// Checks the parsed values together. An option group is checked before its owner.
    func validate() throws
}

extension ParsableArguments {
    package func validate() throws {}
}

/// A command of a program. It has either subcommands, or parameters and a `run` method.
package protocol ParsableCommand: ParsableArguments {
    static var configuration: CommandConfiguration { get }
    /// The command that is parsed and run under this one's name. A family of commands overrides it
    /// to add the options that they have in common.
    static var parsedType: any ParsableCommand.Type { get }
    func run() throws
}

extension ParsableCommand {
    package static var parsedType: any ParsableCommand.Type { Self.self }

    package func run() throws { throw CleanExit.help }
}

/// A command that prompts for a password, or reads it from standard input.
package protocol PasswordCommand: ParsableCommand {}
