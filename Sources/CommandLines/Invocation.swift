/// A command line, divided into the deepest command that it names and the other arguments.
struct Invocation {
    private(set) var path: CommandPath
    /// The options, with their values, that precede the command's name.
    private var leading: [String] = []
    /// The arguments from the first one that is neither a command's name nor in `leading`.
    private(set) var rest: ArraySlice<String>

    init(_ arguments: [String], root: CommandPath) {
        path = root
        rest = arguments[...]
        while let word = rest.first, !path.children.isEmpty {
            if let child = path.child(word) {
                path = child
                rest.removeFirst()
            } else if let count = lengthOfOption(word) {
                leading += rest.prefix(count)
                rest = rest.dropFirst(count)
            } else {
                break
            }
        }
    }

    /// The arguments with every option after the command's name, as the parser requires.
    var ordered: [String] { Array(path.words.dropFirst()) + leading + Array(rest) }

    /// The names of the options that were given.
    var optionNames: [String] {
        (leading + rest).prefix { $0 != "--" }.filter { $0.hasPrefix("-") }.map(Self.optionName)
    }

    private static func optionName(_ word: String) -> String { String(word.prefix { $0 != "=" }) }

    /// How many arguments an option takes up. Nil if no command below `path` has it.
    private func lengthOfOption(_ word: String) -> Int? {
        guard word.hasPrefix("-") else { return nil }
        let name = Self.optionName(word)
        for command in path.descendants {
            let found = command.options.filter { $0.name == name }
            if !found.isEmpty { return name == word && found.contains(where: \.takesValue) ? 2 : 1 }
        }
        return nil
    }
}
