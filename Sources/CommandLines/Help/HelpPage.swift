/// The text that `--help` prints for one command.
///
///     OVERVIEW: The abstract, and then the discussion.
///
///     USAGE: apus check [<file>] [--config <config>]
///
///     OPTIONS:
///       -c, --config <config>   The description, from `descriptionColumn` on.
///             The discussion, from `discussionColumn` on.
struct HelpPage {
    private static let descriptionColumn = 26
    private static let discussionColumn = 8
    /// A narrower page would leave no room for the descriptions.
    private static let columnsMin = 40
    /// With more parameters, the usage line omits the optional options.
    private static let usageParametersMax = 12

    private let path: CommandPath
    private let columns: Int

    init(_ path: CommandPath, columns: Int) {
        self.path = path
        self.columns = max(columns, Self.columnsMin)
    }

    var text: String {
        let about = [path.configuration.abstract, path.configuration.discussion]
        let overview = "OVERVIEW: " + about.filter { !$0.isEmpty }.joined(separator: "\n\n")
        let head = wrapped(overview, indent: 0) + "\n\nUSAGE: \(usage)\n\n"
        let body = sections.filter { !$0.rows.isEmpty }.map { title, rows in
            title.uppercased() + ":\n" + rows.map { $0 + "\n" }.joined()
        }
        let command = ([path.words[0], "help"] + path.words.dropFirst()).joined(separator: " ")
        let foot = path.isGroup ? "\n  See '\(command) <subcommand>' for detailed help." : ""
        return head + body.joined(separator: "\n") + foot
    }

    var usage: String {
        if let usage = path.configuration.usage { return usage }
        if path.isGroup { return path.text + " <subcommand>" }
        let all = path.declaredParameters
        var words = all.map(\.synopsis)
        if all.count > Self.usageParametersMax {
            let essential = all.filter { $0.isRequired || $0.names.isEmpty }.map(\.synopsis)
            words = essential.isEmpty ? ["<options>"] : ["[<options>]"] + essential
        }
        return ([path.text] + words).joined(separator: " ")
    }

    private var sections: [(title: String, rows: [String])] {
        let all = path.parameters
        var titles = ["Arguments"]
        for title in all.compactMap(\.section) where !titles.contains(title) {
            titles.append(title)
        }
        let parameters = (titles + ["Options"]).map { title in
            let listed = all.filter {
                title == $0.section ?? ($0.names.isEmpty ? "Arguments" : "Options")
            }
            return (title, rows(of: listed))
        }
        let subcommands = path.children.map {
            row($0.names.joined(separator: ", "), $0.configuration.abstract)
        }
        return parameters + [("Subcommands", subcommands)]
    }

    /// Flags that set the same property share a row: `--online/--offline`.
    private func rows(of parameters: [Parameter]) -> [String] {
        parameters.enumerated().filter { !$1.isAlternative }.map { index, parameter in
            let alternatives = parameters[(index + 1)...].prefix(while: \.isAlternative)
            let label = ([parameter] + alternatives).map(Self.label).joined(separator: "/")
            let discussion = parameter.help.discussion
            return row(label, Self.description(of: parameter))
                + (discussion.isEmpty
                    ? "" : "\n" + wrapped(discussion, indent: Self.discussionColumn))
        }
    }

    private static func label(of parameter: Parameter) -> String {
        let long = parameter.names.filter { $0.hasPrefix("--") }
        let short = parameter.names.filter { !long.contains($0) }
        return parameter.label(naming: (short + long).joined(separator: ", "))
    }

    private static func description(of parameter: Parameter) -> String {
        let facts = [
            ("values", parameter.allValues.joined(separator: ", ")),
            ("default", parameter.defaultText),
        ].filter { !$1.isEmpty }.map { "\($0): \($1)" }
        let note = facts.isEmpty ? "" : "(\(facts.joined(separator: "; ")))"
        return [parameter.help.abstract, note].filter { !$0.isEmpty }.joined(separator: " ")
    }

    /// A label that reaches the description's column gets a line of its own.
    private func row(_ label: String, _ description: String) -> String {
        let start = "  " + label
        guard !description.isEmpty else { return start }
        let text = wrapped(description, indent: Self.descriptionColumn)
        let fits = start.count < Self.descriptionColumn
        return start + (fits ? String(text.dropFirst(start.count)) : "\n" + text)
    }

    /// Fills lines with whole words. A line leaves one column for the space or line break after it.
    private func wrapped(_ text: String, indent: Int) -> String {
        let paragraphs = text.split(separator: "\n", omittingEmptySubsequences: false)
        var lines: [String] = []
        for (number, paragraph) in paragraphs.enumerated() {
            let words = paragraph.split(separator: " ", omittingEmptySubsequences: false)
            var line = String(words[0])
            for index in words.indices.dropFirst() {
                let endsText = number == paragraphs.count - 1 && index == words.count - 1
                let longer = line + " " + words[index]
                let fits = indent + longer.count + (endsText ? 0 : 1) <= columns
                if !fits { lines.append(line) }
                line = fits ? longer : String(words[index])
            }
            lines.append(line)
        }
        let margin = String(repeating: " ", count: indent)
        return lines.map { $0.isEmpty ? "" : margin + $0 }.joined(separator: "\n")
    }
}
