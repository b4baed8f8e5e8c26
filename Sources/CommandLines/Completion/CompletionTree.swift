/// The commands of a program, as the completion scripts need them.
///
/// Each script finds the command in the same way as `Invocation`. It appends each typed word to the
/// current command, and looks the result up among the `spellings`. It skips the word after one of
/// the `optionsWithValue`.
struct CompletionTree {
    struct Command {
        let path: CommandPath
        let subcommands: [CommandPath]
        let options: [Parameter]
        let positionals: [Parameter]

        /// The whole path, and the same with each alias as its last word.
        var spellings: [String] {
            path.names.map { (path.words.dropLast() + [$0]).joined(separator: " ") }
        }

        var optionsWithValue: [String] {
            let kinds = (options + path.parametersBelow).flatMap { parameter in
                parameter.names.map { ($0, parameter.kind) }
            }
            return Dictionary(kinds) { first, _ in first }.filter { $1 == .option }.keys.sorted()
        }
    }

    let program: String
    let commands: [Command]

    init(_ root: CommandPath) {
        let help = CommandPath(HelpCommand.self, below: root)
        program = root.name
        commands = ([root] + root.descendants + [help]).map { path in
            let parameters = path.parameters
            return Command(
                path: path, subcommands: path.children + (path.words == root.words ? [help] : []),
                options: parameters.filter { !$0.names.isEmpty },
                positionals: parameters.filter { $0.kind == .positional })
        }
    }
}
