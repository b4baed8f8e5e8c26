import JSONCoding
import NodeSetup
import Policy

/// Reads the objects of a JSON file, each with the line on which it begins.
///
/// The file is a sequence of objects, a list of them, or an API response with such a list. Each
/// object is decoded by itself, so `JSONLimits` do not limit their number. The caller bounds the
/// file's size. No error quotes a value.
package struct JSONRecords {
    /// An object, and its place for error messages.
    package typealias Record = (line: TextLine, json: JSONValue)

    private static let listNames = ["items", "data", "users"]

    private let path: String
    private var rest: ArraySlice<UInt8>
    private var lineNumber = 1

    /// Whether the file begins like JSON with objects.
    package static func recognizes(_ bytes: [UInt8]) -> Bool {
        let start = Array(TextFile.utf8(bytes).lazy.filter { $0 > 0x20 }.prefix(2))
        return ["{\"", "[{", "[]", "[\"", "[["].contains { start.elementsEqual($0.utf8) }
    }

    package static func read(_ bytes: [UInt8], path: String) throws(PolicyFileError) -> [Record] {
        try ForeignFile.refuse(bytes, path: path)
        var reader = JSONRecords(path: path, rest: TextFile.utf8(bytes)[...])
        var records: [Record] = []
        var isInList = false
        while let byte = reader.rest.first {
            if byte == UInt8(ascii: "{") {
                records += try unwrapped(reader.object())
                continue
            }
            if byte == UInt8(ascii: isInList ? "]" : "[") {
                isInList.toggle()
            } else if !" \t\r\n,".utf8.contains(byte) {
                throw reader.line.error("is not a JSON object", "write one object for each entry")
            }
            reader.skip(1)
        }
        guard !isInList else { throw reader.line.error("ends before ']'", "export the file again") }
        return records
    }

    private static func unwrapped(_ record: Record) throws(PolicyFileError) -> [Record] {
        let (line, json) = record
        // An object with a kind is a record, even if somebody has added a list to it.
        guard json["kind"] == nil, let list = listNames.compactMap({ json[$0]?.list }).first else {
            return [record]
        }
        guard json["cursor"]?.text == nil, json["meta"]?["hasnext"] != .flag(true) else {
            throw line.error("is one page of a longer list", "join the entries of all pages")
        }
        return list.enumerated().map {
            (TextLine(path: "\(line.path), entry", number: $0 + 1, text: ""), $1)
        }
    }

    private var line: TextLine { TextLine(path: path, number: lineNumber, text: "") }

    private mutating func skip(_ count: Int) {
        lineNumber += rest.prefix(count).lineBreakCount
        rest = rest.dropFirst(count)
    }

    private mutating func object() throws(PolicyFileError) -> Record {
        let line = line
        do {
            let (json, length) = try JSONReader.decodeFirst(in: rest)
            skip(length)
            return (line, json)
        } catch {
            throw error.isIncomplete
                ? line.error("has an object that does not end", "check its quotes and braces")
                : line.error("cannot be read: \(error)", "write JSON in UTF-8, without comments")
        }
    }
}

extension JSONValue {
    /// The names and values of an object, as a header and a row of CSV would have them.
    func cells(_ line: TextLine, keepsNull: Bool = true) throws(PolicyFileError) -> [(
        name: String, text: String
    )] {
        var cells: [(name: String, text: String)] = []
        for member in members ?? [] {
            switch member.value {
            case .text(let text): cells.append((member.name, text))
            case .integer(let number): cells.append((member.name, "\(number)"))
            case .flag(let flag): cells.append((member.name, "\(flag)"))
            case .null: if keepsNull { cells.append((member.name, "")) }
            case .decimal, .list, .object:
                throw line.error(
                    "\(member.name.excerpt) is not a string or a whole number",
                    "correct or remove it")
            }
        }
        return cells
    }
}
