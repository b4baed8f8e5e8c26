/// Reads the IDs that must have a test from the files that declare them.
enum RequiredIDs {
    /// The IDs in the first column of the tables in Docs/Reference/REFUSALS.md: a letter and two
    /// digits. Rows that are marked as not testable on a single node are skipped.
    static func refusals(in page: SourceFile) -> [String] {
        page.lines.compactMap { line in
            guard line.hasPrefix("| "), !line.contains("*cluster*"), !line.contains("*storage*")
            else { return nil }
            let id = line.dropFirst(2).prefix { $0 != " " }
            let isID =
                id.count == 3 && id.first?.isUppercase == true
                && id.dropFirst().allSatisfy(\.isNumber)
            return isID ? String(id) : nil
        }
    }

    /// The attack numbers in Tests/Conformance/attacks.
    static func attacks(in list: SourceFile) -> [String] {
        list.lines.compactMap { line in
            let number = line.prefix { $0 != " " }
            return number.count == 2 && number.allSatisfy(\.isNumber) ? String(number) : nil
        }
    }

    /// The names of the rows `SettingRow(1, "Name", …)`.
    static func settings(in repository: Repository) -> [String] {
        let files = repository.sources.filter {
            $0.module == "Policy" && $0.components.last?.hasPrefix("SettingRows") == true
        }
        return files.flatMap { file in
            let text = file.lines.joined(separator: "\n")
            return text.split(separator: "\n").joined().components(of: "SettingRow(")
                .compactMap { $0.split(separator: "\"").dropFirst().first.map(String.init) }
        }
    }

    /// The events that nothing can raise yet, each with the reason. Every other event needs a test.
    static let eventsWithoutCause = [
        "staleServed": "on a single node, ranges respond immediately, so no lease can expire"
    ]

    /// The cases of the enum EventKind.
    static func events(in repository: Repository) -> [String] {
        let files = repository.sources.filter { $0.components.last == "EventKind.swift" }
        return files.flatMap(SwitchRules.declaredEnums).first { $0.name == "EventKind" }?
            .cases.sorted() ?? []
    }
}

extension String {
    /// The text after each occurrence of `marker`, up to the next one.
    fileprivate func components(of marker: String) -> [String] {
        var parts: [String] = []
        var rest = self[...]
        while let range = rest.firstRange(of: marker) {
            rest = rest[range.upperBound...]
            let end = rest.firstRange(of: marker)?.lowerBound ?? rest.endIndex
            parts.append(String(rest[..<end]))
        }
        return parts
    }
}
