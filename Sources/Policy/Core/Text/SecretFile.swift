/// Reads secrets and keys as editors and shells save them: with a byte order mark, CRLF or blank
/// lines, or in UTF-16, which `>` writes in Windows PowerShell.
///
/// No error quotes the file. The caller bounds the file's size.
package enum SecretFile {
    /// The file as UTF-8 with trimmed lines that end in LF, and without blank lines. Suits PEM,
    /// JSON and base64. Binary data, such as DER, is unchanged.
    package static func text(_ bytes: [UInt8]) -> [UInt8] {
        let text = TextFile.utf8(bytes)
        return isBinary(text) ? bytes : lines(text).flatMap { Array($0.utf8) + [0x0A] }
    }

    /// The only line of a file that holds one token, API key or password, without the whitespace
    /// around it.
    package static func line(_ bytes: [UInt8], path: String) throws(PolicyFileError) -> String {
        let text = TextFile.utf8(bytes)
        guard !isBinary(text), String(validating: text, as: UTF8.self) != nil else {
            throw notText(path)
        }
        let lines = lines(text)
        guard lines.count == 1 else {
            throw PolicyFileError(
                path: path, problem: lines.isEmpty ? "is empty" : "has \(lines.count) lines",
                remedy: "write the secret on one line, with nothing else in the file")
        }
        return lines[0]
    }

    /// The number of lines that are not blank. Binary data has none.
    package static func lineCount(_ bytes: [UInt8]) -> Int {
        let text = TextFile.utf8(bytes)
        return isBinary(text) || String(validating: text, as: UTF8.self) == nil
            ? 0 : lines(text).count
    }

    /// The first line with its spaces, for a password that is piped to a command.
    package static func firstLine(_ bytes: [UInt8], path: String) throws(PolicyFileError) -> String
    {
        var line = TextFile.utf8(bytes).prefix { $0 != 0x0A }
        while line.last == 0x0D { line.removeLast() }
        guard let text = String(validating: line, as: UTF8.self) else { throw notText(path) }
        return text
    }

    /// Whether a password has a character that its author probably cannot see: a space at either
    /// end, a no-break space or a control character.
    package static func hasHiddenCharacter(_ password: String) -> Bool {
        password != password.trimmed
            || password.unicodeScalars.contains { $0.isInvisible || ($0.isSpace && $0 != " ") }
    }

    /// Whether the start of a stream is enough for `firstLine`. UTF-16 is read to its end.
    package static func hasFirstLine(_ bytes: [UInt8]) -> Bool {
        WideEncoding(of: bytes) == nil && bytes.contains(0x0A)
    }

    /// The possible meanings of a shared secret, which may be any bytes. The first is the file
    /// without one final line break. The second is the result of `line`, if that differs.
    package static func readings(_ bytes: [UInt8]) -> [[UInt8]] {
        let ending = bytes.suffix(2) == [0x0D, 0x0A] ? 2 : bytes.last == 0x0A ? 1 : 0
        let exact = Array(bytes.dropLast(ending))
        guard let line = try? line(bytes, path: ""), !line.utf8.elementsEqual(exact) else {
            return [exact]
        }
        return [exact, Array(line.utf8)]
    }

    /// Describes what an editor added to a file whose exact bytes count, such as "has a byte order
    /// mark". Returns nil for binary data, and for plain text with at most one final LF.
    package static func addition(in bytes: [UInt8]) -> String? {
        let text = TextFile.utf8(bytes)
        guard !isBinary(text), String(validating: text, as: UTF8.self) != nil else { return nil }
        if let encoding = WideEncoding(of: bytes) { return "is \(encoding.name)" }
        if text != bytes { return "has a byte order mark" }
        if text.contains(0x0D) { return "has CRLF line endings" }
        let plain = self.text(text)
        return text == plain || text + [0x0A] == plain ? nil : "has blank lines or extra spaces"
    }

    private static func notText(_ path: String) -> PolicyFileError {
        PolicyFileError(
            path: path, problem: "is neither UTF-8 nor UTF-16 text", remedy: "save it as UTF-8")
    }

    /// Every DER structure has a tag below 9, and no text has such a control character.
    private static func isBinary(_ bytes: [UInt8]) -> Bool { bytes.contains { $0 < 0x09 } }

    private static func lines(_ text: [UInt8]) -> [String] {
        TextFile.rawLines(text).map { String(decoding: $0.content, as: UTF8.self).trimmed }
            .filter { !$0.isEmpty }
    }
}
