/// Why the words of a command line do not fit the parameters of its command.
enum UsageError: Error {
    case unknownOption(OptionWord)
    case missingValue(Parameter)
    case invalidValue(String, Parameter)
    /// A flag was given a value with `=`.
    case unexpectedValue(flag: String)
    case conflictingFlags([String])
    case missingArgument(Parameter)
    /// Never empty.
    case unexpectedArguments([String])

    var message: String {
        switch self {
        case .unknownOption(let word):
            "Unknown option '\(word.name)'."
                + (word.isLong ? "" : " Put '--' before an argument that begins with a hyphen.")
        case .missingValue(let parameter):
            "Missing value for '\(parameter.label)'." + Self.explanation(parameter)
        case .invalidValue(let word, let parameter):
            "Invalid value '\(word)' for '\(parameter.label)'." + Self.explanation(parameter)
        case .unexpectedValue(let flag):
            "The flag '\(flag)' takes no value."
        case .conflictingFlags(let flags):
            "Give only one of \(Self.quoted(flags))."
        case .missingArgument(let parameter):
            "Missing argument '\(parameter.synopsis)'." + Self.explanation(parameter)
        case .unexpectedArguments(let words):
            "Unexpected argument\(words.count == 1 ? "" : "s") \(Self.quoted(words))."
        }
    }

    private static func quoted(_ words: [String]) -> String {
        words.map { "'\($0)'" }.joined(separator: ", ")
    }

    private static func explanation(_ parameter: Parameter) -> String {
        let (values, abstract) = (parameter.allValues, parameter.help.abstract)
        return (values.isEmpty ? "" : " Use one of \(quoted(values)).")
            + (abstract.isEmpty ? "" : "\nHelp:  \(parameter.label)  \(abstract)")
    }
}

// The parameters are only read, by the thread that parses the command line and catches the error.
extension UsageError: @unchecked Sendable {}
