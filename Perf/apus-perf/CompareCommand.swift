import CommandLines
import EventLoops
import FoundationEssentials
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
        usage: "apus-perf compare [<file>] [<options>] -- <scenario> [<its options>]",
        discussion: """
            Name the brokers with --broker, or describe them in a file (see \
            Perf/Examples/compare.json). The first broker is the baseline. Each broker's address, \
            port and process ID are passed to the scenario. Example: apus-perf compare \
            --broker mosquitto --broker apus --broker flashmq=/opt/flashmq -- preset fleet-8k
            """)

    @Argument(help: "JSON file that lists brokers and how to start them.", completion: .file())
    var file: String?

    @Option(
        name: .customLong("broker"),
        help: ArgumentHelp(
            "A broker to start. May be repeated.",
            discussion: """
                The form is [NAME:]KIND[=PROGRAM][,OPTION=VALUE...]. KIND is apus, mosquitto, \
                flashmq, rabbitmq, nats or forwarder. nodes=3 starts a cluster of apus or nats. \
                loops=N sets the threads of apus or flashmq, and nodelay=true or false that \
                option of mosquitto. \
                Other options are passed to apus with --set.
                """))
    var brokers: [String] = []

    @Flag(help: "The brokers of --broker listen with TLS, and the scenario connects with it.")
    var tls = false

    @Option(
        help: "With --tls, the brokers require a client certificate from a CA in this PEM file.",
        completion: .file())
    var clientAuthorities: String?

    @Flag(help: "Continues without a broker that fails, and exits with status 1 at the end.")
    var keepGoing = false

    @Option(help: "Number of rounds; each round runs every broker once.")
    var rounds = 8

    @Option(help: "Order of the brokers: mirrored (A B, B A) or alternating (A B, A B).")
    var order = Comparison.Order.mirrored

    @Flag(help: "Starts each broker once instead of restarting it for each run.")
    var keep = false

    @Flag(help: "Shows the progress output of each run.")
    var progress = false

    @Option(help: "File to which the runs are appended as JSON lines.", completion: .file())
    var json: String?

    @Option(help: "File to which an HTML report is written.", completion: .file())
    var html: String?

    @Argument(parsing: .postTerminator, help: "The apus-perf command to run, after --.")
    var scenario: [String]

    func validate() throws {
        guard let command = scenario.first, !command.hasPrefix("-") else {
            throw ValidationError("missing scenario after --; for example: -- pair -q 1")
        }
        // `autorate` performs many runs, and they differ between brokers.
        guard !["compare", "report", "autorate", "forwarder"].contains(command) else {
            throw ValidationError("cannot compare \(command); use a single-run command")
        }
        guard file != nil || !brokers.isEmpty else {
            throw ValidationError("no brokers to compare; give --broker or a file")
        }
        guard !tls || !brokers.isEmpty else {
            throw ValidationError("--tls applies to --broker; in a file, set \"tls\": true")
        }
        guard tls || clientAuthorities == nil else {
            throw ValidationError("--client-authorities needs --tls")
        }
        guard (1...Comparison.Options.roundsMax).contains(rounds) else {
            throw ValidationError("--rounds must be between 1 and \(Comparison.Options.roundsMax)")
        }
    }

    func run() throws {
        // The brokers inherit the limit, and not all of them raise it themselves.
        _ = DescriptorLimit.raise()
        var hasFailed = false
        let generator = GeneratorProcess(scenario, showsProgress: progress)
        func measure(_ comparison: Comparison, _ label: String, json: String?) throws -> [RunRecord]
        {
            try comparison.run(
                signals: [SIGINT, SIGTERM, SIGHUP],
                onSignal: { number in
                    generator.end()
                    _exit(128 + number)
                },
                onFailure: { error in
                    guard keepGoing else { throw error }
                    say("Error: \(error)")
                    hasFailed = true
                }
            ) { broker, number in
                say("\(label) \(number) of \(comparison.turns.count): \(broker.spec.name)")
                let record = try generator.run(broker)
                if let json { try Self.append(record, broker, to: json) }
                return record
            }
        }
        let comparison = try Comparison(
            brokers: try specs(), options: .init(rounds: rounds, order: order, keepsBrokers: keep)
        ).choosingSettings { try measure($0, "setting", json: nil) }
        generator.forgetFaults()
        let records = try measure(comparison, "run", json: json)
        let conditions = comparison.brokers.compactMap { spec in
            records.first { $0.head.broker.name == spec.name }?.head.broker.conditions
        }
        let text =
            "\n"
            + [Verdict(records).text(), RatioTable(records).text(), conditions.joined()].joined(
                separator: "\n")
        TextOutput.standardOutput.write(text)
        if let html { try PageFile.write(records, title: nil, to: html) }
        if generator.hasFoundFault || hasFailed { throw ExitCode(1) }
    }

    /// The brokers of the file, followed by those of `--broker`.
    private func specs() throws -> [BrokerSpec] {
        let program = try GeneratorProcess.program()
        var specs = try file.map { try ComparisonFile.read(path: $0).brokers } ?? []
        let authorities = clientAuthorities.map { URL(fileURLWithPath: $0).path }
        specs += try brokers.map {
            try KnownBroker.spec(
                $0, usesTLS: tls, clientAuthorities: authorities, generator: program,
                defaultLoops: LoopGroup.defaultWorkerCount)
        }
        if let reason = ComparisonFile(brokers: specs).fault {
            throw ValidationError("the comparison \(reason); a broker is named as NAME:KIND")
        }
        return specs
    }

    private func say(_ text: String) {
        TextOutput.standardError.write(text + "\n")
    }

    /// Appends a run immediately, so that an interrupted comparison keeps its results so far.
    private static func append(
        _ record: RunRecord, _ broker: StartedBroker, to path: String
    ) throws {
        var record = record
        record.head.broker = broker.description
        guard let file = TextOutput(appendingTo: path), file.write(try record.text()) else {
            throw ComparisonError(subject: path, reason: "cannot be written")
        }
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

    /// The path of this program.
    static func program() throws -> String {
        try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
    }

    /// Whether any run found a fault in a broker.
    var hasFoundFault: Bool { state.withLock { $0.hasFoundFault } }

    func forgetFaults() { state.withLock { $0.hasFoundFault = false } }

    /// Runs the scenario against the broker and returns the recorded run.
    func run(_ broker: StartedBroker) throws -> RunRecord {
        let path = broker.directory + "/runs.jsonl"
        try? FileManager.default.removeItem(atPath: path)
        var words = [try Self.program()] + scenario
        words += ["-h", broker.hosts.joined(separator: ","), "-p", String(broker.port)]
        words += ["--pid", broker.pids.map(String.init).joined(separator: ",")]
        if broker.spec.usesTLS { words += ["-S", "--insecure"] }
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
