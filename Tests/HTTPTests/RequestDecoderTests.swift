import HTTP
import Testing
import fuzz

@Suite("Decoding HTTP requests")
struct RequestDecoderTests {
    private static let limits = RequestDecoder.Limits(headBytesMax: 256, fieldsMax: 5)
    private static let post = "POST / HTTP/1.1\r\n"
    private static let chunked = post + "Transfer-Encoding: chunked\r\n\r\n"

    private func decode(_ text: String) -> DecodedRequests {
        DecodedRequests.decode(Array(text.utf8), limits: Self.limits).result
    }

    private func head(_ text: String) throws -> RequestHead {
        try #require(decode(text + "\r\n").requests.first).head
    }

    static let refused: [(text: String, fault: RequestFault)] = [
        ("\u{16}\u{3}\u{1}", .controlCharacter), ("GET / HTTP/1.0\n", .controlCharacter),
        (post + "A: b\nC: d\r\n", .controlCharacter), (post + "A: b\rC: d\r\n", .controlCharacter),
        (post + "A: b\0\r\n", .controlCharacter), (chunked + "1;a\nb\r\n", .controlCharacter),
        ("GET /\r\n", .requestLine), ("GET  / HTTP/1.1\r\n", .requestLine),
        ("GET /a b HTTP/1.1\r\n", .requestLine), ("G(T / HTTP/1.1\r\n", .requestLine),
        ("PRI * HTTP/2.0\r\n", .version), ("GET / http/1.1\r\n", .version),
        ("GET /tür HTTP/1.1\r\n", .targetNotASCII),
        (post + "A : b\r\n", .fieldName), (post + "A: b\r\n c\r\n", .fieldName),
        (post + ": b\r\n", .fieldName), (chunked + "0\r\nA\r\n", .fieldName),
        (post + "Host: a\r\nhost: a\r\n", .repeatedHost),
        (post + "Content-Length:\r\n", .contentLength),
        (post + "Content-Length: +1\r\n", .contentLength),
        (post + "Content-Length: 1, 1\r\n", .contentLength),
        (post + "Content-Length: 9223372036854775808\r\n", .contentLength),
        (post + "Transfer-Encoding: gzip, chunked\r\n", .transferCoding),
        ("POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n", .transferCoding),
        (post + "Content-Length: 1\r\nContent-Length: 1\r\n", .repeatedFraming),
        (post + "Content-Length: 0\r\nTransfer-Encoding: chunked\r\n", .repeatedFraming),
        (post + "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n", .repeatedFraming),
        (chunked + "\r\n", .chunkSize), (chunked + "0x1\r\n", .chunkSize),
        (chunked + "+1\r\n", .chunkSize), (chunked + "-0\r\n", .chunkSize),
        (chunked + "1 \r\n", .chunkSize), (chunked + "8000000000000000\r\n", .chunkSize),
        (chunked + "1\r\nab\r\n", .chunkEnd), (chunked + "1\r\na\n0\r\n", .chunkEnd),
        (chunked + "0\r\nContent-Length: 1\r\n", .trailerField),
        ("GET /" + String(repeating: "a", count: 251), .tooLarge),
        (String(repeating: "\r\n", count: 129), .tooLarge),
        (post + String(repeating: "A: b\r\n", count: 6), .tooLarge),
        (chunked + "1;" + String(repeating: "a", count: 4_096), .tooLarge),
        (chunked + "0\r\n" + String(repeating: "A: b\r\n", count: 5), .tooLarge),
        (chunked + "0\r\nA: " + String(repeating: "b", count: 256), .tooLarge),
    ]

    @Test("a malformed request is refused without waiting for more", arguments: refused)
    func refusal(text: String, fault: RequestFault) {
        let result = decode(text)
        #expect(result.fault == fault && result.requests.isEmpty)
    }

    @Test(
        "a request gives the same result wherever it is split",
        arguments: HTTPFuzzing.corpus + refused.map { Array($0.text.utf8) })
    func splits(input: [UInt8]) {
        let whole = DecodedRequests.decode(input, limits: Self.limits).result
        #expect(whole.fault != nil || !whole.requests.isEmpty && whole.unfinished == nil)
        for cuts in input.indices.map({ [$0] }) + [Array(input.indices)] {
            let cut = DecodedRequests.decode(input, cuts: cuts, limits: Self.limits).result
            #expect(cut == whole, "cut at \(cuts.count == 1 ? "\(cuts[0])" : "every byte")")
        }
    }

    @Test("a head of exactly the limit is accepted")
    func largestHead() {
        let target = "/" + String(repeating: "a", count: 256 - "GET / HTTP/1.1\r\n\r\n".utf8.count)
        #expect(decode("GET \(target) HTTP/1.1\r\n\r\n").requests.first?.head.target == target)
        #expect(decode("GET \(target)a HTTP/1.1\r\n\r\n").fault == .tooLarge)
    }

    @Test("fields keep their order, repetitions and UTF-8, and the host stands apart")
    func fields() throws {
        let head = try head(Self.post + "Via: a\r\nHost: h\r\nTOPIC_a:\t tür \r\nvia:b\r\n")
        #expect(head.host == "h" && head.fields.map(\.name) == ["via", "topic_a", "via"])
        #expect(head.fields["via"] == "a, b" && head.fields["topic_a"] == "tür")
        #expect(head.fields["host"] == nil && head.fieldByteCount == 20)
    }

    @Test(
        "an absolute target loses its scheme and authority",
        arguments: [("http://a:1/b?c", "/b?c"), ("HTTPS://a", "/"), ("http://a?b/c", "/?b/c")])
    func absoluteTarget(target: String, expected: String) throws {
        #expect(try head("GET \(target) HTTP/1.1\r\n").target == expected)
    }

    @Test(
        "the version and Connection decide whether the connection stays open",
        arguments: [
            ("1.1\r\n", true), ("1.1\r\nConnection: TE, Close\r\n", false), ("1.0\r\n", false),
            ("1.0\r\nConnection: Keep-Alive\r\n", true),
            ("1.1\r\nConnection: close\r\nConnection: keep-alive\r\n", false),
        ])
    func persistence(rest: String, keepsConnection: Bool) throws {
        #expect(try head("GET / HTTP/" + rest).keepsConnection == keepsConnection)
    }

    @Test("only HTTP/1.1 can expect 100 Continue", arguments: ["1.0", "1.1"])
    func expectation(version: String) throws {
        let head = try head("POST / HTTP/\(version)\r\nExpect: 100-Continue\r\n")
        #expect(head.expectsContinue == (version == "1.1"))
    }

    @Test("extensions and trailers are discarded, and a request follows an offer to upgrade")
    func bodies() {
        let result = decode(
            Self.chunked + "2;a=b\r\n{\"\r\n01\r\n}\r\n0\r\nContent-Type: a\r\n\r\n" + Self.post
                + "Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 2\r\n\r\nab\r\n"
                + "GET / HTTP/1.1\r\n\r\n")
        #expect(
            result.requests.map { String(decoding: $0.body, as: UTF8.self) } == ["{\"}", "ab", ""])
        #expect(result.requests.first?.head.fields["content-type"] == nil && result.fault == nil)
    }
}
