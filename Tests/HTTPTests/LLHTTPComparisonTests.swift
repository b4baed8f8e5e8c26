import Base
import Foundation
import HTTP
import TestKit
import Testing
import fuzz

/// llhttp may accept more than `RequestDecoder`. Both must agree on every request that is served.
@Suite("The HTTP decoder beside llhttp")
struct LLHTTPComparisonTests {
    private static let limits = RequestDecoder.Limits(headBytesMax: 8_192, fieldsMax: 30)
    private static let mutationCount = 20_000

    @Test("llhttp finds the same requests in valid and in damaged input", arguments: Seed.series(1))
    func comparison(seed: Seed) throws {
        var mutator = InputMutator(random: seed.random(), corpus: HTTPFuzzing.corpus)
        let inputs = HTTPFuzzing.corpus + (0..<Self.mutationCount).map { _ in mutator.generate() }
        let results = try Self.decodeWithLLHTTP(inputs)
        try #require(results.count == inputs.count)
        var comparedCount = 0
        for (input, theirs) in zip(inputs, results) {
            let ours = Self.comparable(in: input).map(Self.summary)
            comparedCount += ours.count
            let shown = String(decoding: input, as: UTF8.self).debugDescription
            try #require(Array(theirs.prefix(ours.count)) == ours, "\(seed): \(shown)")
        }
        #expect(comparedCount > Self.mutationCount / 4)
    }

    /// The listener refuses other methods and targets, and closes after a request that asks for it.
    /// llhttp stops after an offer to upgrade. It also refuses some legal input that cannot change
    /// the framing: a tab after a value, and chunk extensions that it checks instead of skipping.
    private static func comparable(in input: [UInt8]) -> [DecodedRequests.Request] {
        let text = String(decoding: input, as: UTF8.self)
        let extensions = text.components(separatedBy: "\r\n").flatMap {
            $0.components(separatedBy: ";").dropFirst()
        }
        guard !text.unicodeScalars.contains("\t") || !text.contains(/\t *(\r\n|,)/),
            extensions.allSatisfy({ $0.wholeMatch(of: /[a-z]+(=[a-z]+)?/) != nil })
        else { return [] }
        var requests: [DecodedRequests.Request] = []
        for request in DecodedRequests.decode(input, limits: limits).result.requests {
            let head = request.head
            guard ["GET", "HEAD", "POST", "DELETE"].contains(head.method),
                head.target.utf8.first == UInt8(ascii: "/"), hasUsualAuthority(text)
            else { break }
            requests.append(request)
            if !head.keepsConnection || head.fields["upgrade"] != nil { break }
        }
        return requests
    }

    /// The decoder discards the authority of an absolute target, which llhttp checks.
    private static func hasUsualAuthority(_ text: String) -> Bool {
        text.components(separatedBy: "://").dropFirst().allSatisfy {
            $0.hasPrefix("localhost:8091/")
        }
    }

    private static func summary(_ request: DecodedRequests.Request) -> Summary {
        let head = request.head
        return Summary(
            method: head.method, target: head.target, isHTTP10: head.isHTTP10, host: head.host,
            fields: head.fields, body: request.body)
    }

    private struct Summary: Equatable {
        var method, target: String
        var isHTTP10: Bool
        var host: String?
        var fields: [HTTPField]
        var body: [UInt8]
    }

    private static func decodeWithLLHTTP(_ inputs: [[UInt8]]) throws -> [[Summary]] {
        let folder = try TemporaryDirectory("llhttp")
        let digits = Array("0123456789abcdef".utf8)
        let lines = inputs.map { $0.flatMap { [digits[Int($0 >> 4)], digits[Int($0 & 15)]] } }
        let file = try folder.write(
            String(decoding: Array(lines.joined(separator: [0x0A])), as: UTF8.self), to: "input")
        let script = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .appendingPathComponent("Node/llhttp.js").path
        let node = try ChildProcess(
            path: "/usr/bin/env", arguments: ["node", script, file, folder.file("output")])
        try #require(
            node.waitForExit() == 0, "Node.js failed; `make test` installs it: \(node.output)")
        return try String(contentsOfFile: folder.file("output"), encoding: .utf8)
            .components(separatedBy: "\n")
            .map { $0.split(separator: " " as Character).map(summary(ofLLHTTP:)) }
    }

    private static func summary(ofLLHTTP line: Substring) -> Summary {
        let parts = line.split(separator: ",", omittingEmptySubsequences: false).map(bytes)
        func text(_ bytes: some Collection<UInt8>) -> String {
            String(decoding: bytes, as: UTF8.self)
        }
        let words = parts[3].split(separator: 0x0A, omittingEmptySubsequences: false)
        let fields = stride(from: 0, to: words.count - 1, by: 2).map {
            HTTPField(text(words[$0]).lowercased(), text(words[$0 + 1]))
        }
        let target = text(parts[1]).replacing(/^(?i)https?:\/\/localhost:8091/, with: "")
        return Summary(
            method: text(parts[0]), target: target, isHTTP10: text(parts[2]) == "1.0",
            host: fields["host"], fields: fields.filter { $0.name != "host" }, body: parts[4])
    }

    private static func bytes(ofHex hex: Substring) -> [UInt8] {
        let values = hex.utf8.map { $0 > 0x39 ? $0 - 0x57 : $0 - 0x30 }
        return stride(from: 0, to: values.count, by: 2).map { values[$0] << 4 | values[$0 + 1] }
    }
}
