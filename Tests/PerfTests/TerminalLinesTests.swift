import Foundation
import PerfLoad
import PerfReport
import TestKit
import Testing

@Suite("The summary of a run in the terminal")
struct TerminalLinesTests {
    /// Runs QoS 1 pairs against a broker with this fault.
    private func summary(_ fault: MessageFault) throws -> (lines: [String], end: RunEnd) {
        let (broker, memory) = (try FaultyBroker(fault), RunMemory())
        var options = LoadOptions.brief(broker.address)
        options.qos = .atLeastOnce
        if fault != .none { options.drain = .seconds(2) }
        let end = try Throughput(.pair, options).run(memory)
        let directory = try TemporaryDirectory("summary")
        defer { withExtendedLifetime((broker, directory)) {} }
        let output = try #require(TextOutput(appendingTo: directory.file("out")))
        TerminalLines(output: output).end(end, try #require(memory.outcome))
        let text = try String(contentsOfFile: directory.file("out"), encoding: .utf8)
        return (text.split(separator: "\n").map(String.init), end)
    }

    @Test("the send delay is not blamed on the generator")
    func sendDelay() throws {
        let line = try #require(try summary(.none).lines.first { $0.hasPrefix("send delay") })
        #expect(!line.contains("generator"))
    }

    @Test("only a failed run ends with a line that says why it failed")
    func failure() throws {
        let (lines, end) = try summary(.loss)
        #expect(lines.last == "The run failed: \(end.lost) messages lost.")
        #expect(try !summary(.none).lines.contains { $0.hasPrefix("The run failed") })
    }
}
