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
    func run() throws
}

extension ParsableCommand {
    package func run() throws { throw CleanExit.help }
}

/// A command that prompts for a password, or reads it from standard input.
package protocol PasswordCommand: ParsableCommand {}
