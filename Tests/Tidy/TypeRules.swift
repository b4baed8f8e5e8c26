/// Rules that keep types small and their names standard.
enum TypeRules {
    static let all: [Rule] = [fields, lines, queueRoles, retiredNames, extensionFiles]

    // MARK: Stored properties

    static let fieldsMax = 25

    /// The larger types, each with its exact number of stored properties. A number may only fall.
    /// The types in `lineCeilings` are limited by their lines instead.
    static let fieldCeilings = [
        "RangeReplica": 38, "WorkerShell": 29, "ConsensusMachine": 29, "LoopState": 28,
        "MembershipMachine": 26, "LinkMachine": 26,
    ]

    /// Flat records of options or counters have one field per entry, and no invariant to protect.
    private static let recordEndings = [
        "Settings", "Options", "Configuration", "Metrics", "Counters",
    ]

    static let fields = Rule.perFile(
        "a type has few stored properties", where: { $0.isSwift && $0.isInSources }
    ) { file in
        file.code.indices.compactMap { index in
            guard let name = NamingRules.declaredType(file.code[index])?.name,
                !recordEndings.contains(where: name.hasSuffix), lineCeilings[name] == nil
            else { return nil }
            let count = storedPropertyCount(ofTypeAt: index, in: file.code)
            let problem = "\(name) has \(count) stored properties"
            if count > fieldCeilings[name] ?? fieldsMax {
                return file.violation(
                    index + 1, problem, "give the new state a type of its own with private fields")
            }
            guard let ceiling = fieldCeilings[name], count < ceiling else { return nil }
            return file.violation(index + 1, problem, "lower its entry in TypeRules.fieldCeilings")
        }
    }

    /// Relies on the formatter: members are indented by four spaces more than their type.
    private static func storedPropertyCount(ofTypeAt start: Int, in code: [String]) -> Int {
        guard code[start].last != "}", !Tokens.words(code[start]).contains("typealias") else {
            return 0
        }
        let indent = code[start].prefix { $0 == " " }
        let members = code[(start + 1)...].prefix { $0 != indent + "}" }
        return members.count { line in
            line.prefix { $0 == " " }.count == indent.count + 4 && isStoredProperty(line)
        }
    }

    private static func isStoredProperty(_ line: String) -> Bool {
        let words = Tokens.words(line.prefix { $0 != ":" && $0 != "=" }.description)
        guard words.contains("var") || words.contains("let"), !words.contains("static") else {
            return false
        }
        let isComputed = line.prefix { $0 != "=" }.contains("{")
        return !isComputed || Tokens.words(line).contains { $0 == "didSet" || $0 == "willSet" }
    }

    // MARK: Lines

    /// The types that extensions spread over many files, each with its most lines of code. Comments
    /// and empty lines do not count. `Worker` includes every type with an `OwningWorker`.
    static let lineCeilings = ["Worker": 12_850, "InboxMachine": 4_870, "RangeHost": 2_622]
    /// A ceiling must follow its type down once the type is this much smaller.
    static let lineSlack = 100

    static let lines = Rule(name: "a large type stays within its lines") { repository in
        lineCeilings.sorted { $0.key < $1.key }.compactMap { name, ceiling in
            let names = [name] + (name == "Worker" ? callersOfWorker(repository.sources) : [])
            let parts = repository.sources.flatMap { file in
                file.code.indices.filter { index in
                    names.contains { opensType($0, file.code[index]) }
                }
                .map { (file, $0) }
            }
            let count = parts.reduce(0) { $0 + lineCount(ofTypeAt: $1.1, in: $1.0.code) }
            guard let (file, index) = parts.first, count > ceiling || count < ceiling - lineSlack
            else { return nil }
            return file.violation(
                index + 1, "\(name) has \(count) lines of code, and its ceiling is \(ceiling)",
                count > ceiling
                    ? "move rules into the type that owns their state"
                    : "lower its entry in TypeRules.lineCeilings")
        }
    }

    private static func callersOfWorker(_ files: [SourceFile]) -> [String] {
        files.flatMap { file in
            file.linesWithToken("@OwningWorker").compactMap { line in
                file.code[..<line].compactMap { NamingRules.declaredType($0)?.name }.last
            }
        }
    }

    /// Whether a line declares or extends the type at the top level of its file.
    private static func opensType(_ name: String, _ line: String) -> Bool {
        guard line.first != " ", line.last != "}", !line.contains("\(name).") else { return false }
        let extended = Tokens.words(line).drop { $0 != "extension" }.dropFirst().first
        return extended == name || NamingRules.declaredType(line)?.name == name
    }

    private static func lineCount(ofTypeAt start: Int, in code: [String]) -> Int {
        code[(start + 1)...].prefix { $0 != "}" }.count { !$0.allSatisfy(\.isWhitespace) }
    }

    // MARK: Roles

    private static let roleTests = ["clientID", "id", "publisher"].flatMap { name in
        [".first == 0", ".first != 0", ".starts(with: [0"].map { name + $0 }
    }

    static let queueRoles = Rule.perFile(
        "only QueueRole tests a client ID for a zero byte",
        where: { $0.isSwift && $0.isInSources && $0.components.last != "QueueRole.swift" }
    ) { file in
        file.linesWithToken("0").filter { line in
            roleTests.contains { Tokens.contains(file.code[line - 1], Array($0.utf8)) }
        }.map {
            file.violation($0, "tests the first byte of a client ID", "use a property of QueueRole")
        }
    }

    // MARK: Names

    /// Words that the project once used in a private sense, and their standard replacements.
    static let retiredWords = [
        "Door": "Port, Gateway or Admin", "Desk": "Endpoint or Mailbox", "Roster": "NodeRegistry",
        "Figure": "Metric", "Question": "Query", "Answer": "Response", "Wish": "Request",
        "News": "Update or Status", "Rebirth": "SelfRestart", "Founding": "Bootstrap",
        "RollCall": "OwnerResync",
    ]

    static let retiredNames = Rule.perFile(
        "no type or file has a retired name", where: { $0.isSwift && $0.isInSources }
    ) { file in
        let types = file.code.enumerated().compactMap { index, line in
            NamingRules.declaredType(line).map { (line: index + 1, name: $0.name) }
        }
        return ([(line: 1, name: file.components.last ?? "")] + types).flatMap { line, name in
            retiredWords.filter { name.contains($0.key) }.map {
                file.violation(line, "\(name) contains \($0.key)", "use \($0.value)")
            }
        }
    }

    static let extensionFiles = Rule.perFile(
        "a file named Type+Topic extends that type", where: \.isSwift
    ) { file in
        let parts = (file.components.last ?? "").split(separator: "+")
        guard parts.count == 2, file.linesWithToken("extension \(parts[0])").isEmpty else {
            return []
        }
        return [file.violation(1, "has no extension of \(parts[0])", "name it after its type")]
    }
}
