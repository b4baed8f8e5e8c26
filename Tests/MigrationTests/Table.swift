import ConfigurationFiles
import NodeSetup
import Testing

/// Tables of test cases are text, which compiles much faster than literals.
enum Table {
    /// Each line is a row, whose cells are separated by ` => `. In a cell, `; ` is a line break.
    static func rows(_ text: String) -> [[String]] {
        text.split(separator: "\n").map { row in
            row.split(separator: " => ").map { String($0.replacing("; ", with: "\n")) }
        }
    }

    /// Expects that `body` throws an error whose message contains `text`.
    static func expectError(_ text: String, _ body: () throws -> Any) {
        let error = #expect(throws: (any Error).self) { try body() }
        let message = error.map { "\($0)" } ?? ""
        #expect(message.contains(text))
    }

    /// Expects a valid configuration that has each line of `options`, such as `a.b: 1`.
    static func expect(_ options: String, in yaml: String) throws {
        let parsed = try ConfigurationFile.parse(yaml, path: "apus.yaml")
        #expect(ConfigurationDecoder.decode([parsed]).errors.map(\.problem) == [])
        var path: [Substring] = []
        let actual = yaml.split(separator: "\n").map { line in
            let indent = line.prefix { $0 == " " }.count
            path = path.prefix(indent / 2) + [line.dropFirst(indent)]
            return path.joined(separator: ".").replacing(":.", with: ".")
        }
        for option in options.split(separator: "\n") { #expect(actual.contains(String(option))) }
    }
}
