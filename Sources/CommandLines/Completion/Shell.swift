/// A shell for which `--generate-completion-script` prints a script.
///
/// The scripts are static: they hold all names and values, and never start the program.
enum Shell: String, CaseIterable {
    case bash, zsh, fish

    private static let option = "--generate-completion-script"

    /// Nil if the arguments ask for no script. Without a value, the option means the login shell.
    init?(requestedIn arguments: [String], terminal: UserTerminal) throws(ValidationError) {
        let words = arguments.prefix { $0 != OptionWord.terminator }
        guard let index = words.lastIndex(where: { OptionWord($0)?.name == Self.option }) else {
            return nil
        }
        let next = words[(index + 1)...].prefix(1).first(where: OptionWord.isValue)
        let given = OptionWord(words[index])?.value ?? next ?? ""
        let name = given.isEmpty ? terminal.shell ?? "" : given
        guard let shell = Shell(rawValue: name) else {
            let known = Self.allCases.map(\.rawValue).joined(separator: ", ")
            throw ValidationError(
                "There is no completion for the shell '\(name)'. Give \(Self.option) one of "
                    + "\(known).")
        }
        self = shell
    }

    func script(for root: CommandPath) -> String {
        let tree = CompletionTree(root)
        return switch self {
        case .bash: BashScript(tree: tree).text
        case .zsh: ZshScript(tree: tree).text
        case .fish: FishScript(tree: tree).text
        }
    }

    /// One word of a script that stands for exactly `text`.
    func quoted(_ text: String) -> String {
        let parts = text.map { character in
            switch character {
            case "'": #"'\''"#
            case "\\" where self == .fish: #"\\"#
            case "\n": " "
            default: String(character)
            }
        }
        return "'\(parts.joined())'"
    }

    /// One word of a script that stands for the words with spaces between them.
    func quoted(_ words: [String]) -> String { quoted(words.joined(separator: " ")) }
}
