/// Assigns the words of a command line to the parameters of one command.
///
/// The initializer reads the options. The caller then looks at `builtIns`, because `--help` is
/// valid on an incomplete line, and otherwise calls `complete`.
struct ArgumentBinding {
    private let command: any ParsableCommand
    private let parameters: [Parameter]
    private let builtInNames: [String]
    /// The indices of the parameters that were given.
    private var given: Set<Int> = []
    /// The words that are still to be read. After the initializer, those after `--`.
    private var unread: ArraySlice<String>
    /// The words before `--` that belong to no option.
    private var positionals: [String] = []
    private var firstUnknown: OptionWord?
    /// Those of `builtInNames` that were given. A command's own option of that name hides one.
    private(set) var builtIns: Set<String> = []

    init(
        _ words: ArraySlice<String>, to type: any ParsableCommand.Type, builtInNames: [String]
    ) throws(UsageError) {
        command = type.parsedType.init()
        parameters = command.parameters
        self.builtInNames = builtInNames
        unread = words
        while let word = unread.popFirst(), word != OptionWord.terminator {
            if let option = OptionWord(word) { try read(option) } else { positionals.append(word) }
        }
    }

    /// Assigns the positional arguments, and returns the validated command.
    mutating func complete() throws -> any ParsableCommand {
        if let firstUnknown { throw UsageError.unknownOption(firstUnknown) }
        let surplus = try assignPositionals()
        for (index, parameter) in parameters.enumerated()
        where parameter.isRequired && !given.contains(index) {
            throw UsageError.missingArgument(parameter)
        }
        try command.validateWithGroups()
        guard surplus.isEmpty else { throw UsageError.unexpectedArguments(surplus) }
        return command
    }

    private func index(of name: String) -> Int? {
        parameters.firstIndex { $0.names.contains(name) }
    }

    /// A group counts only if every letter is known. Otherwise, any value that begins with a hyphen
    /// and contains an `h` would print help, and end with status 0.
    private mutating func read(_ option: OptionWord) throws(UsageError) {
        let names = builtInNames.contains(option.name) ? [option.name] : option.names
        guard names.allSatisfy({ index(of: $0) != nil || builtInNames.contains($0) }) else {
            firstUnknown = firstUnknown ?? option
            return
        }
        for name in names {
            guard let index = index(of: name) else {
                builtIns.insert(name)
                continue
            }
            if parameters[index].kind == .flag {
                try setFlag(index, option)
            } else {
                try assign(try value(of: option, for: parameters[index]), to: index)
            }
        }
    }

    private func setFlag(_ index: Int, _ option: OptionWord) throws(UsageError) {
        guard option.value == nil || option.isLong && option.value == "" else {
            throw .unexpectedValue(flag: option.name)
        }
        guard parameters[index].take("") else {
            let rivals = parameters.filter { $0.property == parameters[index].property }
            throw .conflictingFlags(rivals.map(\.label))
        }
    }

    /// `--tenant=` and `--tenant --all` usually come from an empty shell variable, so both fail.
    private mutating func value(
        of option: OptionWord, for parameter: Parameter
    ) throws(UsageError) -> String {
        if let value = option.value {
            if value.isEmpty && option.isLong { throw .missingValue(parameter) }
            return value
        }
        guard let word = unread.popFirst(), OptionWord.isValue(word) else {
            throw .missingValue(parameter)
        }
        return word
    }

    private mutating func assign(_ word: String, to index: Int) throws(UsageError) {
        guard parameters[index].take(word) else { throw .invalidValue(word, parameters[index]) }
        given.insert(index)
    }

    /// Returns the words that no parameter takes.
    private mutating func assignPositionals() throws(UsageError) -> [String] {
        if let trailing = parameters.firstIndex(where: { $0.kind == .trailing }) {
            while let word = unread.popFirst() { try assign(word, to: trailing) }
        }
        var words = (positionals + Array(unread))[...]
        for index in parameters.indices where parameters[index].kind == .positional {
            let count = parameters[index].isRepeating ? words.count : 1
            for word in words.prefix(count) { try assign(word, to: index) }
            words = words.dropFirst(count)
        }
        return Array(words)
    }
}
