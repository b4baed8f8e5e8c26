import FoundationEssentials

/// The JSON that `--experimental-dump-help` prints: a command and everything below it.
///
/// `Packaging/man_pages.py` makes the manual pages from it. Empty texts and lists are omitted.
struct HelpDocument: Encodable {
    private let serializationVersion = 0
    private let command: CommandEntry

    init(_ path: CommandPath) {
        command = CommandEntry(path, adding: [CommandPath(HelpCommand.self, below: path)])
    }

    func json() throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys]
        return String(decoding: try encoder.encode(self), as: UTF8.self)
    }
}

private struct CommandEntry: Encodable {
    let commandName: String
    let superCommands: [String]?
    let aliases: [String]?
    let abstract: String?
    let discussion: String?
    let shouldDisplay: Bool
    let arguments: [ParameterEntry]
    let subcommands: [CommandEntry]?

    init(_ path: CommandPath, adding more: [CommandPath] = []) {
        commandName = path.name
        superCommands = Array(path.words.dropLast()).unlessEmpty
        aliases = path.configuration.aliases.unlessEmpty
        abstract = path.configuration.abstract.unlessEmpty
        discussion = path.configuration.discussion.unlessEmpty
        shouldDisplay = path.configuration.shouldDisplay
        arguments = path.parameters.map(ParameterEntry.init)
        subcommands = (path.allChildren + more).map { CommandEntry($0) }.unlessEmpty
    }
}

private struct ParameterEntry: Encodable {
    let kind: String
    let parsingStrategy: String
    let names: [NameEntry]?
    let preferredName: NameEntry?
    let valueName: String
    let abstract: String?
    let discussion: String?
    let sectionTitle: String?
    let shouldDisplay = true
    let isOptional: Bool
    let isRepeating: Bool
    let defaultValue: String?
    let allValues: [String]?
    let completionKind: CompletionEntry?

    init(_ parameter: Parameter) {
        kind = parameter.names.isEmpty ? "positional" : parameter.kind == .flag ? "flag" : "option"
        parsingStrategy = parameter.kind == .trailing ? "postTerminator" : "default"
        names = parameter.names.map(NameEntry.init).unlessEmpty
        preferredName = parameter.preferredName.map(NameEntry.init)
        valueName = parameter.valueName
        abstract = parameter.help.abstract.unlessEmpty
        discussion = parameter.help.discussion.unlessEmpty
        sectionTitle = parameter.section
        isOptional = !parameter.isRequired
        isRepeating = parameter.isRepeating
        defaultValue = parameter.defaultText.unlessEmpty
        allValues = parameter.allValues.unlessEmpty
        completionKind = parameter.completion.map(CompletionEntry.init)
    }
}

private struct NameEntry: Encodable {
    let kind: String
    let name: String

    init(_ text: String) {
        kind = text.hasPrefix("--") ? "long" : "short"
        name = String(text.drop { $0 == "-" })
    }
}

private enum CompletionEntry: Encodable {
    case file(extensions: [String])
    case directory
    case list(values: [String])

    init(_ kind: CompletionKind) {
        switch kind {
        case .anyFile: self = .file(extensions: [])
        case .directory: self = .directory
        case .list(let values): self = .list(values: values)
        }
    }
}

extension Collection {
    fileprivate var unlessEmpty: Self? { isEmpty ? nil : self }
}
