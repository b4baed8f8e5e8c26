/// Reads the rows of CSV text (RFC 4180) with any delimiter and any line ending.
///
/// No error quotes the text, which may hold passwords. The caller bounds its size.
package struct CSVReader {
    /// One value, without its quotes.
    package struct Cell {
        package var text = ""
        package var isQuoted = false

        package init(text: String = "", isQuoted: Bool = false) {
            self.text = text
            self.isQuoted = isQuoted
        }
    }

    /// The cells of a row, and the line on which it begins.
    package struct Row {
        package let line: TextLine
        package let cells: [Cell]

        package init(line: TextLine, cells: [Cell]) {
            self.line = line
            self.cells = cells
        }
    }

    package static let delimiters = Array(",;\t|".utf8)
    static let columnsMax = 16_384
    private static let quote = UInt8(ascii: "\"")

    private let path: String
    private let delimiter: UInt8
    private var lines: ArraySlice<TextFile.RawLine>
    /// The unread part of the current line.
    private var rest: ArraySlice<UInt8> = []

    /// The index of each line is its number minus one.
    package init(_ lines: ArraySlice<TextFile.RawLine>, delimiter: UInt8, path: String) {
        self.lines = lines
        self.delimiter = delimiter
        self.path = path
    }

    /// Returns the next row that is not blank, or nil at the end.
    package mutating func next() throws(PolicyFileError) -> Row? {
        while let raw = lines.popFirst() {
            let line = TextLine(path: path, number: lines.startIndex, text: "")
            rest = raw.content
            var cells: [Cell] = []
            repeat {
                guard cells.count < Self.columnsMax else {
                    throw line.error("has more than \(Self.columnsMax) columns", "remove some")
                }
                cells.append(try cell(line))
            } while rest.popFirst() != nil
            if cells.contains(where: { !$0.text.trimmed.isEmpty }) {
                return Row(line: line, cells: cells)
            }
        }
        return nil
    }

    /// Reads up to the next delimiter or the end of the row.
    private mutating func cell(_ line: TextLine) throws(PolicyFileError) -> Cell {
        var start = rest.drop { $0 == 0x20 }
        // Exports write ="007" so that a spreadsheet keeps the zeros.
        if start.starts(with: [UInt8(ascii: "="), Self.quote]) { start = start.dropFirst() }
        let isQuoted = start.first == Self.quote
        if isQuoted { rest = start.dropFirst() }
        let quoted = isQuoted ? try quotedPart(line) : []
        let plain = rest[..<(rest.firstIndex(of: delimiter) ?? rest.endIndex)]
        rest = rest.dropFirst(plain.count)
        guard !isQuoted || plain.allSatisfy({ $0 == 0x20 }) else {
            throw line.error("has text after a closing quote", "write a quote in a value as \"\"")
        }
        guard let text = String(validating: isQuoted ? quoted[...] : plain, as: UTF8.self) else {
            throw line.error("is not UTF-8 text (it may be Windows-1252)", "save it as CSV UTF-8")
        }
        return Cell(text: text, isQuoted: isQuoted)
    }

    private mutating func quotedPart(_ line: TextLine) throws(PolicyFileError) -> [UInt8] {
        var bytes: [UInt8] = []
        while true {
            if let byte = rest.popFirst() {
                if byte == Self.quote {
                    guard rest.first == Self.quote else { return bytes }
                    rest = rest.dropFirst()
                }
                bytes.append(byte)
            } else if let raw = lines.popFirst() {
                bytes.append(0x0A)
                rest = raw.content
            } else {
                throw line.error("has an unterminated quote", "close it with \"")
            }
        }
    }
}
