import ArgumentParser

/// A command with its place in the program, such as `apus ctl users`.
struct CommandPath {
    let command: any ParsableCommand.Type
    /// Begins with the program's name.
    let words: [String]

    init(_ command: any ParsableCommand.Type, below parents: [String] = []) {
        self.command = command
        words = parents + [command._commandName]
    }

    var name: String { words[words.count - 1] }
    var text: String { words.joined(separator: " ") }

    var children: [CommandPath] {
        command.configuration.subcommands.filter { $0.configuration.shouldDisplay }
            .map { CommandPath($0, below: words) }
    }

    var descendants: [CommandPath] { children.flatMap { [$0] + $0.descendants } }

    func child(_ word: String) -> CommandPath? {
        children.first { $0.name == word || $0.command.configuration.aliases.contains(word) }
    }

    /// The deepest command that the words name below this one.
    func following(_ words: ArraySlice<String>) -> CommandPath {
        words.first.flatMap(child)?.following(words.dropFirst()) ?? self
    }

    /// The parser publishes the options only in its help, in lines such as `  -c, --config <file>`
    /// and `  --online/--offline`.
    var options: [(name: String, takesValue: Bool)] {
        command.helpMessage(columns: 10_000).split(separator: "\n").filter { $0.hasPrefix("  -") }
            .flatMap { line in
                let words = line.split { " ,/".contains($0) }
                let names = words.prefix { $0.hasPrefix("-") }
                let takesValue = words.dropFirst(names.count).first?.hasPrefix("<") == true
                return names.map { (String($0), takesValue) }
            }
    }
}
