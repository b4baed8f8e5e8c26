/// Rules for the top level of the repository, for to-do markers, and for names in the docs.
enum ContentRules {
    static let all: [Rule] = [topLevel, marks, paths, map]

    static let allowedTopLevel: Set<String> = [
        "Package.swift", "Sources", "CShims", "Tests", "Perf", "README.md", "Makefile", "LICENSE",
        "CHANGELOG.md", "Docs", "Packaging",
    ]

    static let topLevel = Rule(name: "the top level has only the listed entries") { repository in
        repository.topLevel.filter { !allowedTopLevel.contains($0) && !$0.hasPrefix(".") }.map {
            Violation(
                path: $0, line: 1, problem: "is not allowed at the top level",
                remedy: "put it under Sources, Tests, Perf, Docs or Packaging")
        }
    }

    /// Markers of unfinished work. They are concatenated so that this file passes its own rule.
    static let unfinished = ["TO" + "DO", "FIX" + "ME", "X" + "XX", "HA" + "CK"]

    static let marks = Rule.perFile("nothing is left unfinished", where: { _ in true }) { file in
        file.lines.indices.flatMap { index -> [Violation] in
            unfinished.filter { Tokens.contains(file.lines[index], Array($0.utf8)) }.map {
                file.violation(index + 1, "contains \($0)", "do it, or open an issue")
            }
        }
    }

    /// A file or folder path in backquotes, such as `Docs/Internals/DECISIONS.md`, must exist.
    static let paths = Rule(name: "pages name files that exist") { repository in
        var known = Set(repository.files.map(\.path))
        for file in repository.files {
            let parts = file.components
            for count in parts.indices.dropFirst() {
                known.insert(parts[..<count].joined(separator: "/"))
            }
        }
        let tops = allowedTopLevel.filter { !$0.contains(".") }
        return names(in: repository.files.filter { $0.path.hasSuffix(".md") }) { path in
            let parts = path.split(separator: "/")
            return parts.count > 1 && tops.contains(String(parts[0])) && !path.contains("*")
                && !path.contains(" ") && !known.contains(parts.joined(separator: "/"))
        }
    }

    static let mapPage = "Docs/Internals/ARCHITECTURE.md"

    /// A type name in backquotes on the architecture page, such as `AdminGateway` or
    /// `Worker+Drain`, must be the name of a file, a folder or a module. The same applies to a name
    /// with a plus sign on any page and in the sources.
    static let map = Rule(name: "ARCHITECTURE.md names sources that exist") { repository in
        var known = Set(Layers.rows.map(\.module) + Layers.shims)
        for file in repository.files {
            known.formUnion(file.components)
            if file.isSwift, let name = file.components.last {
                known.insert(String(name.dropLast(".swift".count)))
            }
        }
        let map = repository.files.filter { $0.path == mapPage }
        return names(in: map) { isTypeName($0) && !known.contains($0) }
            + names(in: repository.files.filter { $0.isInSources || $0.path.hasSuffix(".md") }) {
                name in
                let parts = name.split(separator: "+")
                return parts.count == 2 && parts.allSatisfy(isTypeName) && !known.contains(name)
            }
    }

    /// Whether the name is alphanumeric, starts with an uppercase letter and contains a lowercase
    /// one.
    private static func isTypeName(_ name: some StringProtocol) -> Bool {
        name.first?.isUppercase == true && name.contains(where: \.isLowercase)
            && name.allSatisfy { $0.isLetter || $0.isNumber }
    }

    private static func names(
        in files: [SourceFile], where isWrong: (String) -> Bool
    ) -> [Violation] {
        files.flatMap { file in
            file.lines.enumerated().flatMap { index, line -> [Violation] in
                quoted(line).filter(isWrong).map {
                    file.violation(
                        index + 1, "names \($0), which does not exist", "correct the name")
                }
            }
        }
    }

    private static func quoted(_ line: String) -> [String] {
        guard line.utf8.contains(UInt8(ascii: "`")) else { return [] }
        let parts = line.split(separator: "`", omittingEmptySubsequences: false)
        return parts.indices.filter { $0 % 2 == 1 }.map { String(parts[$0]) }
    }
}
