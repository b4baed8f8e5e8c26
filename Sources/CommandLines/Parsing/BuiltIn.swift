/// An option that every command accepts, and that prints something instead of running the command.
/// If several are given, the first case wins.
enum BuiltIn: CaseIterable {
    case help, helpAsJSON, version

    static func names(in path: CommandPath) -> [String] { allCases.flatMap { $0.names(in: path) } }

    func names(in path: CommandPath) -> [String] {
        switch self {
        // Help lists neither of the last two, but people and scripts use them.
        case .help: path.helpNames + ["-help", "--help-hidden"]
        case .helpAsJSON: ["--experimental-dump-help"]
        case .version: path.program.version == nil ? [] : ["--version"]
        }
    }

    func text(for path: CommandPath, terminal: UserTerminal) throws -> String {
        switch self {
        case .help: HelpPage(path, columns: terminal.columns).text
        case .helpAsJSON: try HelpDocument(path).json()
        case .version: path.program.version ?? ""
        }
    }
}
