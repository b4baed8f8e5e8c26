import Base
import HTTP
import Testing

@Suite("Encoding HTTP responses")
struct ResponseEncoderTests {
    private func head(at utc: String, value: String = "b") throws -> String {
        var encoder = ResponseEncoder()
        encoder.begin(.ok, at: .zero)
        encoder.begin(.contentTooLarge, at: try #require(WallTime(utc: utc)))
        encoder.add("A", value)
        encoder.finish()
        return String(decoding: encoder.bytes, as: UTF8.self)
    }

    @Test(
        "a head has the status line, the date and its fields",
        arguments: [
            ("1994-11-06T08:49:37Z", "Sun, 06 Nov 1994 08:49:37 GMT"),
            ("2028-02-29T23:59:59Z", "Tue, 29 Feb 2028 23:59:59 GMT"),
            ("1970-01-01", "Thu, 01 Jan 1970 00:00:00 GMT"),
        ])
    func form(utc: String, date: String) throws {
        #expect(
            try head(at: utc) == "HTTP/1.1 413 Content Too Large\r\nDate: \(date)\r\nA: b\r\n\r\n")
    }

    @Test("a value cannot end its line")
    func lineBreak() throws {
        let text = try head(at: "2027-01-01", value: "b\r\nC: d\0")
        #expect(text.hasSuffix("GMT\r\nA: b  C: d \r\n\r\n"))
    }
}
