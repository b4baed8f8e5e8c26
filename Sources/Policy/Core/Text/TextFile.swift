/// Reads the text files that operators write: rules, bans, passwords, API keys and configuration.
///
/// Accepts UTF-8, UTF-16 and UTF-32 with or without a byte order mark, and LF, CRLF or CR line
/// endings. Other encodings are errors. The caller bounds the file's size.
package enum TextFile {
    /// A line's bytes and the line ending after them. The last line may have no ending.
    package typealias RawLine = (content: ArraySlice<UInt8>, ending: ArraySlice<UInt8>)

    static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    /// A file as UTF-8 without a byte order mark, however an editor or a shell has saved it. Bytes
    /// that are not UTF-16 or UTF-32 text, such as DER, are otherwise unchanged.
    package static func utf8(_ bytes: [UInt8]) -> [UInt8] {
        var text = (WideEncoding(of: bytes)?.utf8(bytes) ?? bytes)[...]
        while text.starts(with: byteOrderMark) { text = text.dropFirst(byteOrderMark.count) }
        return Array(text)
    }

    /// The result of `utf8`. Throws for binary data, and for a file that mixes encodings.
    package static func text(_ bytes: [UInt8], path: String) throws(PolicyFileError) -> [UInt8] {
        let text = utf8(bytes)
        if let encoding = WideEncoding(of: text)?.name {
            throw PolicyFileError(
                path: path, problem: "is not valid \(encoding)", remedy: "save it as UTF-8")
        }
        try refuseNUL(in: text, path: path)
        return text
    }

    /// The trimmed lines that are neither blank nor comments. A comment may be in any encoding.
    package static func entries(
        _ bytes: [UInt8], path: String
    ) throws(PolicyFileError) -> [TextLine] {
        var entries: [TextLine] = []
        for (index, raw) in eachLine(of: try text(bytes, path: path)).enumerated() {
            let text = String(decoding: raw.content, as: UTF8.self).trimmed
            if text.isEmpty || text.utf8.first == UInt8(ascii: "#") { continue }
            let line = TextLine(path: path, number: index + 1, text: text)
            try checkUTF8(raw.content, of: line)
            entries.append(line)
        }
        return entries
    }

    /// Every line, untrimmed, for formats in which indentation has a meaning.
    package static func lines(
        _ bytes: [UInt8], path: String
    ) throws(PolicyFileError) -> [TextLine] {
        var lines: [TextLine] = []
        for (index, raw) in eachLine(of: try text(bytes, path: path)).enumerated() {
            let text = String(decoding: raw.content, as: UTF8.self)
            let line = TextLine(path: path, number: index + 1, text: text)
            let isComment = text.trimmed.utf8.first == UInt8(ascii: "#")
            if !isComment { try checkUTF8(raw.content, of: line) }
            lines.append(line)
        }
        return lines
    }

    /// The file without characters that could control a terminal or hide a line. An entry with an
    /// escape would mean something else, so it gets a prefix that no decoder accepts.
    package static func escapingControls(_ bytes: [UInt8]) -> [UInt8] {
        var escaped = bytes.starts(with: byteOrderMark) ? byteOrderMark : []
        for (content, ending) in rawLines(bytes) {
            let text = String(decoding: content, as: UTF8.self)
            if text.unicodeScalars.contains(where: \.isInvisible), !text.hasPrefix("#") {
                let first = text.trimmed.utf8.first
                escaped += (first == nil || first == UInt8(ascii: "#") ? "# " : "(escaped) ").utf8
            }
            for scalar in text.unicodeScalars {
                escaped += (scalar.isInvisible ? scalar.escaped(asASCII: true) : "\(scalar)").utf8
            }
            // After a CR alone, the next line would overwrite this one.
            escaped += ending.last == 0x0D ? [0x0A] : ending
        }
        return escaped
    }

    /// Splits the bytes after the byte order mark into lines.
    package static func rawLines(_ bytes: [UInt8]) -> [RawLine] { Array(eachLine(of: bytes)) }

    /// The same, one line at a time. An array of short lines is many times larger than the file.
    static func eachLine(of bytes: [UInt8]) -> some Sequence<RawLine> {
        let first = bytes.starts(with: byteOrderMark) ? byteOrderMark.count : 0
        return sequence(state: first) { start -> RawLine? in
            guard start < bytes.count else { return nil }
            var end = start
            while end < bytes.count, bytes[end] != 0x0A, bytes[end] != 0x0D { end += 1 }
            let rest = bytes[end...]
            // A file that was converted to CRLF twice has CR CR LF.
            let length =
                rest.starts(with: [0x0D, 0x0A])
                ? 2 : rest.starts(with: [0x0D, 0x0D, 0x0A]) ? 3 : min(1, rest.count)
            defer { start = end + length }
            return (bytes[start..<end], bytes[end..<end + length])
        }
    }

    /// Text that did not come from a file must pass this, or it could be taken for UTF-16.
    static func refuseNUL(in bytes: [UInt8], path: String) throws(PolicyFileError) {
        guard bytes.contains(0) else { return }
        let found = eachLine(of: bytes).enumerated().first { $1.content.contains(0) }
        throw PolicyFileError(
            path: path, line: found.map { $0.offset + 1 },
            problem: "contains a NUL byte, as binary files and those with mixed encodings do",
            remedy: "save the file as UTF-8")
    }

    private static func checkUTF8(
        _ bytes: ArraySlice<UInt8>, of line: TextLine
    ) throws(PolicyFileError) {
        guard String(validating: bytes, as: UTF8.self) == nil else { return }
        throw line.error("is not UTF-8 text (it may be Windows-1252)", "save the file as UTF-8")
    }
}
