import ArgumentParser
import Foundation
import Glibc
import PerfReport
import Synchronization

/// Runs a scenario against several brokers in turn and reports how they compare.
///
/// Each run is a child process of this same program. If a run crashes, the supervising process
/// survives and stops the brokers.
struct CompareCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "compare",
        abstract: "Starts brokers, runs a scenario against them in turn, and prints ratios.",
        usage: "apus-perf compare <file> [<options>] -- <scenario> [<its options>]",
        discussion: """
            The file lists the brokers and how to start them (see Perf/Examples/compare.json). \
            The first broker is the baseline. Each broker's address, port and process ID \
            are passed to the scenario. Example: apus-perf compare brokers.json --rounds 10 -- \
            pair -q 1 --duration 5
            """)

    @Argument(help: "JSON file that lists the brokers.")
    var file: String

    @Option(help: "Number of rounds; each round runs every broker once.")
    var rounds = 5

    @Option(help: "Order of the brokers: mirrored (A B, B A) or alternating (A B, A B).")
    var order = Comparison.Order.mirrored

    @Flag(help: "Starts each broker once instead of restarting it for each run.")
    var keep = false

    @Flag(help: "Shows the progress output of each run.")
    var progress = false

    @Option(help: "File to which the runs are appended as JSON lines.")
    var json: String?

    @Option(help: "File to which an HTML report is written.")
    var html: String?

    @Argument(parsing: .postTerminator, help: "The apus-perf command to run, after --.")
    var scenario: [String]

    func validate() throws {
        guard let command = scenario.first, !command.hasPrefix("-") else {
            throw ValidationError("missing scenario after --; for example: -- pair -q 1")
        }
        // `autorate` performs many runs, and they differ between brokers.
        guard !["compare", "report", "autorate"].contains(command) else {
            throw ValidationError("cannot compare \(command); use a single-run command")
        }
        guard (1...Comparison.Options.roundsMax).contains(rounds) else {
            throw ValidationError("--rounds must be between 1 and \(Comparison.Options.roundsMax)")
        }
    }

    func run() throws {
        let comparison = Comparison(
            brokers: try ComparisonFile.read(path: file).brokers,
            options: .init(rounds: rounds, order: order, keepsBrokers: keep))
        let generator = GeneratorProcess(scenario, showsProgress: progress)
        let count = comparison.turns.count
        let records = try comparison.run(
            signals: [SIGINT, SIGTERM, SIGHUP],
            onSignal: { number in
                generator.end()
                _exit(128 + number)
            }
        ) { broker, number in
            say("run \(number) of \(count): \(broker.spec.name)")
            let record = try generator.run(broker)
            if let json { try Self.append(record, broker, to: json) }
            return record
        }
        FileHandle.standardOutput.write(Data(("\n" + RatioTable(records).text()).utf8))
        if let html { try PageFile.write(records, title: nil, to: html) }
        if generator.hasFoundFault { throw ExitCode(1) }
    }

    private func say(_ text: String) {
        FileHandle.standardError.write(Data((text + "\n").utf8))
    }

    /// Appends a run immediately, so that an interrupted comparison keeps its results so far.
    private static func append(
        _ record: RunRecord, _ broker: StartedBroker, to path: String
    ) throws {
        var record = record
        record.head.broker = broker.description
        if !FileManager.default.fileExists(atPath: path) {
            _ = FileManager.default.createFile(atPath: path, contents: nil)
        }
        guard let file = FileHandle(forWritingAtPath: path) else {
            throw ComparisonError(subject: path, reason: "cannot be written")
        }
        try file.seekToEnd()
        try file.write(contentsOf: Data(try record.text().utf8))
        try file.close()
    }
}

extension Comparison.Order: ExpressibleByArgument {}

/// Runs the load generator as a child process, one run at a time.
final class GeneratorProcess: Sendable {
    private struct State {
        var process: SpawnedProcess?
        var hasFoundFault = false
        var isEnding = false
    }

    private let scenario: [String]
    private let showsProgress: Bool
    private let state = Mutex(State())
    private static let endMilliseconds = 1_000
    /// The exit status of a run that violated a delivery guarantee.
    private static let faultStatus: Int32 = 1

    init(_ scenario: [String], showsProgress: Bool) {
        self.scenario = scenario
        self.showsProgress = showsProgress
    }

    /// Whether any run found a fault in a broker.
    var hasFoundFault: Bool { state.withLock { $0.hasFoundFault } }

    /// Runs the scenario against the broker and returns the recorded run.
    func run(_ broker: StartedBroker) throws -> RunRecord {
        let path = broker.directory + "/runs.jsonl"
        try? FileManager.default.removeItem(atPath: path)
        let program = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
        var words = [program] + scenario
        words += ["-h", broker.host, "-p", String(broker.port), "--pid", String(broker.pid)]
        words += ["--json", path] + (showsProgress ? [] : ["--quiet"])
        let status = try wait(for: words)
        let record = try? RunRecordReader.read(path: path).last
        guard var record, record.end != nil, status == 0 || status == Self.faultStatus else {
            throw ComparisonError(
                subject: broker.spec.name,
                reason: "the scenario did not record a complete run (exit status \(status))")
        }
        if status == Self.faultStatus { state.withLock { $0.hasFoundFault = true } }
        record.head.options = Redaction.arguments(scenario)
        return record
    }

    private func wait(for words: [String]) throws -> Int32 {
        let process = try state.withLock { state -> SpawnedProcess in
            guard !state.isEnding else { throw ExitCode(1) }
            let process = try SpawnedProcess(words, output: STDERR_FILENO)
            state.process = process
            return process
        }
        while true {
            if let status = process.waitForExit(withinMilliseconds: 1_000) { return status }
        }
    }

    /// Stops the running child process and prevents new ones from starting.
    func end() {
        let process = state.withLock { state in
            state.isEnding = true
            return state.process
        }
        process?.end(withinMilliseconds: Self.endMilliseconds)
    }
}
