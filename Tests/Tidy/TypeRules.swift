/// Rules that keep types separate and their names standard.
enum TypeRules {
    static let all: [Rule] = [workerOwners, queueRoles, retiredNames, extensionFiles]

    // MARK: References to the worker

    /// A type with an `OwningWorker` can reach all of the worker's state, so it is in effect a part
    /// of `Worker`.
    private static let typesWithWorker: Set = ["AdminHandler", "Rebalancer"]

    static let workerOwners = Rule.perFile(
        "only listed types hold an OwningWorker", where: { $0.isSwift && $0.module == "Broker" }
    ) { file in
        file.linesWithToken("@OwningWorker").compactMap { line in
            let name = enclosingType(ofLine: line, in: file.code) ?? "an unknown type"
            guard !typesWithWorker.contains(name) else { return nil }
            return file.violation(
                line, "\(name) holds an OwningWorker",
                "pass it the values that it needs, and return its decisions")
        }
    }

    /// The nearest type above a line that is indented less. `line` counts from 1.
    private static func enclosingType(ofLine line: Int, in code: [String]) -> String? {
        func indent(_ text: String) -> Int { text.prefix { $0 == " " }.count }
        let outer = code[..<line].filter { indent($0) < indent(code[line - 1]) }
        return outer.compactMap { NamingRules.declaredType($0)?.name }.last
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
