import Policy
import Testing

@Suite("The JSON writer")
struct JSONObjectWriterTests {
    private func text(_ write: (inout JSONObjectWriter) -> Void) -> String {
        var object = JSONObjectWriter()
        write(&object)
        return String(decoding: object.bytes, as: UTF8.self)
    }

    @Test("members keep their order, and nil values are omitted")
    func members() {
        var inner = JSONObjectWriter()
        inner.add("a", flag: true)
        let written = text {
            $0.add("noText", nil)
            $0.add("noNumber", number: Int?.none)
            $0.add("z", number: UInt64.max)
            $0.add("y", number: -1)
            $0.add("x", object: inner)
            $0.add("w", objects: [inner, JSONObjectWriter()])
            $0.add("v", objects: [])
            $0.add("u", json: "null".utf8)
        }
        #expect(
            written == #"{"z":18446744073709551615,"y":-1,"x":{"a":true},"#
                + #""w":[{"a":true},{}],"v":[],"u":null}"#)
    }

    @Test("names and texts are escaped like any other JSON string")
    func escaping() {
        for scalar in (UInt32(0)..<0x800).compactMap({ Unicode.Scalar($0) }) {
            let value = "a" + String(scalar)
            let quoted = value.quotedForJSON
            #expect(text { $0.add(value, value) } == "{\(quoted):\(quoted)}")
        }
    }
}
