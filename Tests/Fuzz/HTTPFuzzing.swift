import Base
import HTTP

/// Fuzzes HTTP requests. Whole and fragmented input must give the same result, no buffer may exceed
/// its limit, and an accepted request must be well-formed.
package enum HTTPFuzzing {
    static var target: FuzzTarget {
        FuzzTarget(
            name: "http", what: "HTTP requests with their bodies, whole and in pieces",
            corpus: corpus, run: run)
    }

    /// Valid input of one connection each.
    package static let corpus = [
        "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n",
        "GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\nHEAD /a?b=%20#c HTTP/1.0\r\n\r\n",
        "\r\nDELETE /a/b HTTP/1.1\r\nIf-Match: \"7\"\r\nX-Empty:\r\nConnection: TE, close\r\n\r\n",
        "GET http://localhost:8091/a?b HTTP/1.1\r\nVia: a\r\nvia:\tb \r\ntopic_a: tür\r\n\r\n",
        post + "Content-Length: 13\r\nExpect: 100-continue\r\n\r\n{\"topic\":\"a\"}\r\n",
        post + "content-LENGTH:  0018 \r\n\r\nGET / HTTP/1.1\r\n\r\n",
        post + "Content-Length: 0\r\n\r\n\n" + post + "Content-Length: 1\r\n\r\n1",
        post + "Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\nC\r\n\"topic\":\"a\"}\r\n0\r\n\r\n",
        post + "TRANSFER-ENCODING: Chunked\r\n\r\n005;a=b\r\n0\r\n\r\n\r\n0;c\r\nDigest: x\r\n\r\n",
        post + "Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 2\r\n\r\n{}",
    ].map { Array($0.utf8) }

    private static let post = "POST /api/v1/publish HTTP/1.1\r\nHost: a\r\n"
    /// The limit on the line that begins a chunk.
    private static let chunkLineBytesMax = 4_096

    private static func run(_ input: [UInt8], _ random: inout SeededRandom) -> String? {
        // Small limits put the input on both sides of them.
        let headBytesMax = random.chance(percent: 30) ? 16 + random.below(120) : 4_096
        let limits = RequestDecoder.Limits(
            headBytesMax: headBytesMax, fieldsMax: 2 + random.below(10))
        let cuts = (0..<random.below(24)).map { _ in random.below(input.count + 1) }.sorted()
        let whole = DecodedRequests.decode(input, limits: limits).result
        let (cut, bufferedMax) = DecodedRequests.decode(input, cuts: cuts, limits: limits)
        guard whole == cut else { return "input that is cut at \(cuts) gives a different result" }
        let isChunked = (cut.requests + [cut.unfinished]).contains { $0?.head.framing == .chunked }
        guard bufferedMax < (isChunked ? chunkLineBytesMax : headBytesMax) else {
            return "the decoder left \(bufferedMax) bytes"
        }
        return whole.requests.lazy.compactMap(fault).first
    }

    private static func fault(of request: DecodedRequests.Request) -> String? {
        let head = request.head
        guard head.framing == .chunked || request.body.count == head.announcedByteCount else {
            return "the body does not have its announced length"
        }
        let framing = head.fields.values("content-length") + head.fields.values("transfer-encoding")
        guard framing.count == (head.framing == nil ? 0 : 1) else {
            return "the framing is ambiguous"
        }
        let words = [head.method, head.target] + head.fields.map(\.name)
        guard words.allSatisfy({ !$0.isEmpty && $0.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F } }),
            head.fields.allSatisfy({ $0.value.utf8.allSatisfy { $0 >= 0x20 || $0 == 0x09 } })
        else { return "the head has a forbidden character" }
        return nil
    }
}
