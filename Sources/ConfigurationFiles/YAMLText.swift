import Policy

/// Prepares the text of a configuration file for the YAML parser, keeping the line numbers.
///
/// YAML rejects tabs in indentation and takes no-break spaces as part of a name or value. Editors
/// and web pages produce both, so they become plain spaces wherever that is unambiguous.
struct YAMLText {
    /// The normalised lines, each with a line feed.
    let text: String

    /// `dropsCommentLines` empties each line that begins with `#`, even inside a value.
    init(_ bytes: [UInt8], path: String, dropsCommentLines: Bool) throws(PolicyFileError) {
        let lines = try TextFile.lines(bytes, path: path)
        try Self.checkIndentation(lines)
        let kept = lines.map { dropsCommentLines && Self.isBlankOrComment($0.text) ? "" : $0.text }
        text = kept.map(Self.normalise).joined(separator: "\n") + "\n"
    }

    /// The width of a tab is unknown, so a file must not indent with both tabs and spaces.
    private static func checkIndentation(_ lines: [TextLine]) throws(PolicyFileError) {
        let content = lines.filter { !isBlankOrComment($0.text) }
        guard let tabbed = content.first(where: { indentation($0.text).contains("\t") }),
            content.contains(where: { indentation($0.text).contains { $0 != "\t" } })
        else { return }
        throw tabbed.error(
            "is indented with a tab, but the file also indents with spaces", "use only spaces")
    }

    private static func isBlankOrComment(_ line: String) -> Bool {
        let trimmed = line.trimmed
        return trimmed.isEmpty || trimmed.utf8.first == UInt8(ascii: "#")
    }

    private static func indentation(_ line: String) -> [Unicode.Scalar] {
        line.unicodeScalars.prefix(while: \.isPadding).filter(\.isSpace)
    }

    /// Replaces the indentation, and spaces next to YAML's punctuation up to the first quote.
    private static func normalise(_ line: String) -> String {
        if line.trimmed.isEmpty { return "" }
        var result = indentation(line).map { $0 == "\t" ? "    " : " " }.joined()
        var rest = line.trimmed.unicodeScalars[...]
        // Only the parser knows whether such a line is a comment, or a part of a value.
        if rest.first == "#" {
            return result + String(String.UnicodeScalarView(rest.map(printable)))
        }
        while let scalar = rest.first, scalar != "\"", scalar != "'" {
            rest.removeFirst()
            let previous = result.unicodeScalars.last ?? " "
            let isSeparator =
                scalar.isSpace
                && (" :-,[{".unicodeScalars.contains(previous)
                    || " :#,]}".unicodeScalars.contains(rest.first ?? " "))
            result.unicodeScalars.append(isSeparator ? " " : scalar)
        }
        return result + String(rest)
    }

    /// A comment may have any bytes, but the parser refuses control characters, and ends a line at
    /// Unicode's separators.
    private static func printable(_ scalar: Unicode.Scalar) -> Unicode.Scalar {
        let isControl = scalar != "\t" && scalar.properties.generalCategory == .control
        let isRefused = isControl || [0x2028, 0x2029, 0xFFFE, 0xFFFF].contains(scalar.value)
        return isRefused ? "\u{FFFD}" : scalar
    }
}
