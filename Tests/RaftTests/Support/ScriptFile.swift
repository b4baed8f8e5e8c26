/// One command of a script, with its arguments, its input and its expected transcript.
struct ScriptCommand {
    struct Argument {
        var key: String
        var values: [String]
    }

    var name: String
    var arguments: [Argument]
    var input: String
    var expected: String
    /// The command's line number in its file, starting at 1.
    var line: Int
    /// The zero-based line range of the transcript, including its delimiters.
    var expectedLines: Range<Int>

    /// The arguments that have no value. Most are replica numbers.
    var words: [String] { arguments.filter { $0.values.isEmpty }.map(\.key) }
    var numbers: [Int] { words.compactMap { Int($0) } }

    func value(_ key: String) -> String? { arguments.first { $0.key == key }?.values.first }
}

/// Parses the script format that is common among Raft implementations.
///
/// ```
///   # a comment
///   command word key=value key=(value, value) \
///       more on the next line
///   input
///   ----
///   transcript, up to an empty line
/// ```
/// A transcript that is enclosed in two pairs of `----` lines may contain empty lines.
struct ScriptFile {
    private let lines: [String]
    private var next = 0

    init(_ text: String) {
        var lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        if lines.last == "" { lines.removeLast() }
        self.lines = lines
    }

    static func commands(_ text: String) -> [ScriptCommand] {
        var file = ScriptFile(text)
        var commands: [ScriptCommand] = []
        while let command = file.nextCommand() { commands.append(command) }
        return commands
    }

    /// Returns `text` with its transcripts replaced. No new transcript may contain an empty line.
    static func text(_ text: String, with transcripts: [(ScriptCommand, String)]) -> String {
        var lines = ScriptFile(text).lines
        for (command, transcript) in transcripts.reversed() {
            lines.replaceSubrange(command.expectedLines, with: [transcript])
        }
        return lines.joined(separator: "\n") + (transcripts.isEmpty ? "\n" : "")
    }

    private mutating func nextLine() -> String? {
        guard next < lines.count else { return nil }
        defer { next += 1 }
        return lines[next]
    }

    private mutating func nextCommand() -> ScriptCommand? {
        while let line = nextLine() {
            var line = Self.trimmed(line)
            let position = next
            if line.hasPrefix("#") || line.isEmpty { continue }
            while line.hasSuffix("\\"), let more = nextLine() {
                line = line.dropLast() + " " + Self.trimmed(more)
            }
            var words = Self.words(line)
            let name = words.removeFirst()
            var input: [String] = []
            while let line = nextLine(), line != "----" { input.append(line) }
            let start = next
            let expected = transcript()
            return ScriptCommand(
                name: name, arguments: words.map(Self.argument),
                input: Self.trimmed(input.joined(separator: "\n")), expected: expected,
                line: position, expectedLines: start..<next)
        }
        return nil
    }

    private mutating func transcript() -> String {
        var text = ""
        guard var line = nextLine() else { return text }
        if line != "----" {
            while !Self.trimmed(line).isEmpty {
                text += line + "\n"
                guard let more = nextLine() else { break }
                line = more
            }
            return text
        }
        while let line = nextLine() {
            if line == "----", next < lines.count, lines[next] == "----" {
                next += 2
                break
            }
            text += line + "\n"
        }
        return text
    }

    private static func trimmed(_ text: String) -> String {
        let isSpace: (Character) -> Bool = { $0 == " " || $0 == "\t" || $0 == "\n" }
        var rest = text.drop(while: isSpace)
        while let last = rest.last, isSpace(last) { rest.removeLast() }
        return String(rest)
    }

    /// Splits at spaces outside parentheses.
    private static func words(_ line: String) -> [String] {
        var words: [String] = [""]
        var depth = 0
        for character in line {
            if character == "(" { depth += 1 }
            if character == ")" { depth -= 1 }
            if character == " ", depth == 0 {
                words.append("")
            } else {
                words[words.count - 1].append(character)
            }
        }
        return words.filter { !$0.isEmpty }
    }

    private static func argument(_ word: String) -> ScriptCommand.Argument {
        guard let equals = word.firstIndex(of: "=") else {
            return ScriptCommand.Argument(key: word, values: [])
        }
        var value = String(word[word.index(after: equals)...])
        if value.hasPrefix("("), value.hasSuffix(")") {
            value = String(value.dropFirst().dropLast())
        }
        return ScriptCommand.Argument(
            key: String(word[..<equals]),
            values: value.split(separator: ",").map { trimmed(String($0)) })
    }
}
