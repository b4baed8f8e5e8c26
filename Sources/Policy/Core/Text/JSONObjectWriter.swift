/// Writes one JSON object without whitespace, with its members in the order of the calls.
///
/// Loops use it for events and callback requests, so it avoids the cost of `JSONEncoder`. Equal
/// calls give equal bytes. The caller keeps the names distinct. A member whose value is nil is
/// omitted.
package struct JSONObjectWriter: Sendable {
    /// The opening brace and the members so far.
    private var written: [UInt8] = []

    package init() {
        written.reserveCapacity(256)
        written.append(UInt8(ascii: "{"))
    }

    /// The complete object in UTF-8.
    package var bytes: [UInt8] { written + [UInt8(ascii: "}")] }
    package var text: String { String(decoding: bytes, as: UTF8.self) }

    package mutating func add(_ name: String, _ text: String?) {
        guard let text else { return }
        begin(name)
        append(quoted: text)
    }

    package mutating func add(_ name: String, number: (some BinaryInteger)?) {
        if let number { add(name, json: String(number).utf8) }
    }

    package mutating func add(_ name: String, flag: Bool) { add(name, json: String(flag).utf8) }

    package mutating func add(_ name: String, object: JSONObjectWriter) {
        add(name, json: object.bytes)
    }

    package mutating func add(_ name: String, objects: [JSONObjectWriter]) {
        begin(name)
        written.append(UInt8(ascii: "["))
        written += objects.map(\.bytes).joined(separator: [UInt8(ascii: ",")])
        written.append(UInt8(ascii: "]"))
    }

    /// `json` must be a valid JSON value.
    package mutating func add(_ name: String, json: some Sequence<UInt8>) {
        begin(name)
        written += json
    }

    private mutating func begin(_ name: String) {
        if written.count > 1 { written.append(UInt8(ascii: ",")) }
        append(quoted: name)
        written.append(UInt8(ascii: ":"))
    }

    private mutating func append(quoted text: String) {
        let quote = UInt8(ascii: "\"")
        let isPlain = text.utf8.allSatisfy {
            $0 >= 0x20 && $0 < 0x7F && $0 != quote && $0 != UInt8(ascii: "\\")
        }
        guard isPlain else {
            written += text.quotedForJSON.utf8
            return
        }
        written.append(quote)
        written += text.utf8
        written.append(quote)
    }
}
