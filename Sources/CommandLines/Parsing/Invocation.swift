/// A command line, divided into the deepest command that it names and the other arguments.
struct Invocation {
    private(set) var path: CommandPath
    /// The options, with their values, that precede the command's name.
    private(set) var leading: [String] = []
    /// The arguments from the first one that is neither a command's name nor in `leading`.
    private(set) var rest: ArraySlice<String>

    init(_ arguments: [String], root: CommandPath) {
        path = root
        rest = arguments[...]
        while let word = rest.first, path.isGroup {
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

    /// The arguments without the names of the commands.
    var words: ArraySlice<String> { leading[...] + rest }

    /// The names of the options that were given.
    var optionNames: [String] {
        words.prefix { $0 != OptionWord.terminator }.compactMap { OptionWord($0)?.name }
    }

    /// How many arguments an option takes up. Nil if no command below `path` has it.
    private func lengthOfOption(_ word: String) -> Int? {
        guard let option = OptionWord(word),
            let found = path.parametersBelow.first(where: { $0.names.contains(option.name) })
        else { return nil }
        return found.kind == .option && option.value == nil ? 2 : 1
    }
}
