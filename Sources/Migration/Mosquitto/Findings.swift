import Policy

/// One section of a migration's report. It says each thing once, in the order of discovery.
package struct Findings {
    private struct Entry {
        let text: String
        /// Set if the entry counts records, and not lines of a file.
        let example: String?
        var count = 1
    }

    private var entries: [Entry] = []
    private var positions: [String: Int] = [:]

    package var lines: [String] {
        entries.map { entry in
            if let example = entry.example {
                return "\(entry.text): \(entry.count), such as \(example)"
            }
            return entry.text + (entry.count > 1 ? " (\(entry.count) times)" : "")
        }
    }

    mutating func add(_ text: String) {
        if positions[text] == nil { add(Entry(text: text, example: nil), as: text) }
    }

    /// Only the first line with this problem is named.
    mutating func add(_ finding: PolicyFileError) {
        add(Entry(text: finding.description, example: nil), as: finding.problem + finding.remedy)
    }

    /// `what` is a plural, and `example` a name or topic.
    mutating func count(_ what: String, _ example: @autoclosure () -> String) {
        if let position = positions[what] { return entries[position].count += 1 }
        add(Entry(text: what, example: example().excerpt.escapedForLog), as: what)
    }

    private mutating func add(_ entry: Entry, as key: String) {
        if let position = positions[key] { return entries[position].count += 1 }
        positions[key] = entries.count
        entries.append(entry)
    }
}
