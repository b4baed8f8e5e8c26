/// One flag, option or positional argument, as the parser, help and completion see it.
struct Parameter {
    enum Kind {
        case flag, option, positional
        /// Takes the words after `--`.
        case trailing
    }

    let kind: Kind
    /// With their hyphens. Empty for a positional or trailing argument.
    let names: [String]
    /// The name of the property that declares the parameter.
    let property: String
    let help: ArgumentHelp
    var isRequired = false
    var isRepeating = false
    /// Empty if help shows no default.
    var defaultText = ""
    /// Empty if the valid values cannot be listed.
    var allValues: [String] = []
    var completion: CompletionKind?
    /// True for a flag that sets the same property as the parameter before it.
    var isAlternative = false
    /// The title of the section of help, if it is not the usual one.
    var section: String?
    /// Stores a word in the property. Returns false if the word is invalid, or if a flag that
    /// excludes this one was given.
    var take: (String) -> Bool = { _ in true }

    /// The first long name, or else the short one.
    var preferredName: String? { names.first { $0.hasPrefix("--") } ?? names.first }

    var valueName: String {
        help.valueName ?? preferredName.map { String($0.drop { $0 == "-" }) }
            ?? NameSpecification.hyphenated(property)
    }

    /// Such as `--json`, `--limit <limit>` or `<topic>`.
    var label: String { label(naming: preferredName ?? "") }

    func label(naming name: String) -> String {
        switch kind {
        case .flag: name
        case .option: "\(name) <\(valueName)>"
        case .positional, .trailing: "<\(valueName)>"
        }
    }

    /// The form in a usage line, such as `[--set <set> ...]`.
    var synopsis: String {
        let words = label + (isRepeating ? " ..." : "")
        return (kind == .trailing ? "-- " : "") + (isRequired ? words : "[\(words)]")
    }
}
