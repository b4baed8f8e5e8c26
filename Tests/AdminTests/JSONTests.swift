import JSONCoding
import TestKit
import Testing

@Suite("JSON")
struct JSONTests {
    @Test(
        "values round-trip through the writer and the reader",
        arguments: [
            #"{"a":[1,-2,3.5,true,false,null,"x\"y\\z\u2028ü😀"],"b":{}}"#, "[]", "0", "\"\"",
            "9223372036854775807", "1e3", "-0.5",
        ])
    func roundTrip(text: String) throws {
        let value = try JSONReader.decode(Array(text.utf8))
        #expect(try JSONReader.decode(value.encoded) == value)
    }

    @Test(
        "invalid JSON is rejected",
        arguments: [
            "", " ", "{", "}", "[1,]", "{\"a\":1,}", "{a:1}", "01", "+1", ".5", "1.", "1e", "-",
            "\"\\x\"", "\"\\u12\"", "\"\\udc00\"", "\"\\ud800\\u0041\"", "'a'", "tru", "[1 2]",
            "{\"a\" 1}", "NaN", "1e999", "[,1]", "\"a\nb\"",
        ])
    func refused(text: String) {
        #expect(throws: JSONError.self) { try JSONReader.decode(Array(text.utf8)) }
    }

    @Test("text that is not UTF-8 is refused")
    func badText() {
        #expect(throws: JSONError.self) { try JSONReader.decode([0x22, 0xFF, 0x22]) }
    }

    @Test("escape sequences are decoded")
    func escapes() throws {
        let value = try JSONReader.decode(Array(#""\u0041\n\ud83d\ude00\/""#.utf8))
        #expect(value == .text("A\n😀/"))
    }

    @Test("a quote, an escape or a control character is found at every position", arguments: 0..<20)
    func positions(count: Int) throws {
        // Their bytes are one more than those sought, or differ from them in the highest bit.
        let head = String(String(repeating: "#] ¢\u{71C}", count: 4).unicodeScalars.prefix(count))
        func decode(_ middle: String) throws -> JSONValue {
            try JSONReader.decode(Array("[\"\(head)\(middle)0123456789\"]".utf8))
        }
        #expect(try decode(#"",""#) == .list([.text(head), "0123456789"]))
        #expect(try decode(#"\""#) == .list([.text(head + "\"0123456789")]))
        #expect(throws: JSONError.self) { try decode("\u{1F}") }
    }

    @Test("random bytes are parsed or rejected, and never trap", arguments: Seed.series(4))
    func random(seed: Seed) {
        var random = seed.random()
        let alphabet = Array("{}[]\",:\\u0123456789eE+-.truefalsn \u{1}ü".utf8)
        for _ in 0..<2_000 {
            let bytes = (0..<random.below(30)).map { _ in alphabet[random.below(alphabet.count)] }
            _ = try? JSONReader.decode(bytes)
        }
    }
}
