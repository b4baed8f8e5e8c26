import Base

/// Rejects what `JSONDecoder` would tolerate: encodings other than UTF-8, duplicate members,
/// trailing commas, malformed numbers, and documents beyond `JSONLimits`. It leaves the grammar to
/// the decoder.
struct JSONStructure {
    private var rest: ArraySlice<UInt8>
    /// The member names seen so far in each open object. A list has an empty entry.
    private var open: [Set<String>] = []
    private var lastString: ArraySlice<UInt8> = []
    private var lastToken: UInt8 = 0
    private var commas = 0

    static func check(_ text: ArraySlice<UInt8>) throws(JSONError) {
        var structure = JSONStructure(text)
        while let byte = structure.rest.first { try structure.read(byte) }
    }

    private init(_ text: ArraySlice<UInt8>) { rest = text }

    private func fault(_ problem: String) -> JSONError {
        JSONError(problem, offset: rest.startIndex)
    }

    private mutating func read(_ byte: UInt8) throws(JSONError) {
        var length = 1
        switch Unicode.Scalar(byte) {
        case " ", "\t", "\n", "\r":
            rest = rest.drop(while: \.isBlank)
            return
        case "{", "[":
            open.append([])
            guard open.count <= JSONLimits.depthMax else { throw fault("nesting is too deep") }
        case "}", "]":
            guard lastToken != UInt8(ascii: ",") else { throw fault("trailing comma") }
            _ = open.popLast()
        case ",":
            commas += 1
            guard commas < JSONLimits.valuesMax else {
                throw fault("more than \(JSONLimits.valuesMax) values")
            }
        case ":": try addMember()
        case "\"":
            lastString = try string()
            length = lastString.count
        case "-", "0"..."9": length = try numberLength()
        case "a"..."z": break
        case _: throw fault("invalid JSON value")
        }
        lastToken = byte
        rest.removeFirst(length)
    }

    /// Returns the string at the start of `rest`, with its quotes.
    private func string() throws(JSONError) -> ArraySlice<UInt8> {
        guard let length = JSONScanner.length(in: rest, of: { $0.string() }) else {
            throw fault("string is unterminated, or has a control character or an invalid escape")
        }
        guard String(validating: rest.prefix(length), as: UTF8.self) != nil else {
            throw fault("string is not valid UTF-8")
        }
        return rest.prefix(length)
    }

    private mutating func addMember() throws(JSONError) {
        guard lastToken == UInt8(ascii: "\""), !open.isEmpty else { throw fault("unexpected ':'") }
        guard let name = JSONScanner.text(ofString: lastString) else {
            throw fault("invalid escape sequence")
        }
        guard open[open.count - 1].insert(name).inserted else {
            throw fault("duplicate member '\(name)'")
        }
    }

    /// Returns the length of the number at the start of `rest` (RFC 8259, section 6).
    private func numberLength() throws(JSONError) -> Int {
        guard let length = JSONScanner.length(in: rest, of: { $0.number() }),
            !"0123456789+-.".utf8.contains(rest.dropFirst(length).first ?? 0)
        else { throw fault("invalid number") }
        return length
    }
}
