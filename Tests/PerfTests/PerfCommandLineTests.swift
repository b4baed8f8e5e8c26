import Base
import Foundation
import TestKit
import Testing

@Suite("The command line of apus-perf")
struct PerfCommandLineTests {
    private func perf(_ line: String, ends code: Int32) throws -> String {
        let process = try ChildProcess(
            path: ChildProcess.builtProgram("apus-perf"),
            arguments: line.components(separatedBy: " "))
        let status = process.waitForExit()
        #expect(status == code, "\(line): \(process.output)")
        return process.output
    }

    @Test("the usual flags print the version and the help, and a near miss gets a suggestion")
    func help() throws {
        #expect(try perf("--version", ends: 0) == NodeVersion.text + "\n")
        #expect(try perf("-h", ends: 0).contains("SUBCOMMANDS"))
        #expect(try perf("pair -h", ends: 0).contains("--duration"))
        #expect(try perf("fanin", ends: 64).contains("'apus-perf fan-in'"))
    }

    @Test("a run ends at a refused subscription, without figures")
    func refusedSubscription() throws {
        let directory = try TemporaryDirectory("perf")
        let (socket, ready) = (directory.file("mqtt"), directory.file("ready"))
        let rules = try directory.write("default deny\nallow publish #\n", to: "rules")
        let settings = ["loops=1", "listeners.tcp=unix:" + socket, "authorisation.file=" + rules]
        let node = try ChildProcess(
            path: ChildProcess.builtProgram("apus"),
            arguments: ["serve", "--data", directory.file("data"), "--ready-file", ready]
                + settings.map { "--set=" + $0 }, environment: [:])
        try #require(node.waitForFile(ready) != nil, "\(node.output)")
        let output = try perf("pair -h \(socket) --duration 2s --warmup 500ms -I 1s", ends: 1)
        #expect(output.contains("refused a subscription") && !output.contains("latency"))
        #expect(node.terminate() == 0)
        withExtendedLifetime(directory) {}
    }
}
