import Base
import CommandLines
import NodeSetup
import PerfLoad
import PerfReport

struct RunCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Runs a scenario file: groups of clients, stages and thresholds.",
        discussion: """
            The connection options are the defaults of all groups. The exit status is 1 if a \
            threshold or a command fails, and 64 if the file has a mistake.
            """)

    @Argument(help: "The scenario, in YAML.", completion: .file())
    var file: String

    @Option(help: "File to which an HTML report is written.", completion: .file())
    var report: String?

    @Flag(help: "Checks the file, and prints its stages.")
    var dryRun = false

    @Flag(help: "Runs all stages, even if the scenario can no longer pass.")
    var keepGoing = false

    @OptionGroup(title: "Capacity") var search: CapacityArguments
    @OptionGroup(title: "Shards") var shards: ShardArguments
    @OptionGroup var connection: ConnectionArguments
    @OptionGroup var common: RunArguments

    func run() throws {
        var scenario: Scenario
        let capacity: CapacitySearch?
        let shard: ShardPlan?
        let start: WallTime?
        do {
            let contents = try ScenarioFile(file, connection, common)
            scenario = contents.scenario
            scenario.keepsGoing = keepGoing
            capacity = try search.search(scenario)
            try refuseConflicts(hasCapacity: capacity != nil)
            shard = try shards.plan(contents, common, isDryRun: dryRun)
            start = try shards.start(isDryRun: dryRun)
        } catch {
            TextOutput.standardError.write("Error: \(error)\n")
            throw ExitCode.validationFailure
        }
        guard !dryRun else {
            let groups = scenario.groups.filter { $0.owner == nil }.map { "\($0.count) \($0.name)" }
                .joined(separator: ", ")
            throw CleanExit.message(
                ([groups] + scenario.stages.map { "-- " + $0.name }).joined(separator: "\n"))
        }
        if let report, TextOutput(appendingTo: report) == nil {
            throw ValidationError("--report: \(report) cannot be written")
        }
        let observer = try Observers(common)
        if let capacity { return try find(capacity, observer) }
        var options = try LoadOptions(connection, common, nil)
        options.shard = shard
        options.start = start
        let end = try ScenarioRun(scenario, options, observer).perform()
        if let report, let record = observer.record {
            try PageFile.write([record], title: nil, to: report)
        }
        try observer.finish(end)
    }

    private func refuseConflicts(hasCapacity: Bool) throws {
        if hasCapacity, shards.shard != nil || shards.startAt != nil {
            throw ValidationError(
                "--capacity makes several runs, so it excludes --shard and --start-at")
        }
        if report != nil, shards.shard != nil {
            throw ValidationError(
                "--shard excludes --report; merge the --json files with 'apus-perf report'")
        }
    }

    private func find(_ search: CapacitySearch, _ observer: Observers) throws {
        let options = try LoadOptions(connection, common, nil)
        // If the broker crashes under the load, the earlier runs still get their report.
        let capacity = Result { try CapacityRun(search, observer).perform(options) }
        if let report, let record = observer.record {
            try PageFile.write(observer.earlierRecords + [record], title: nil, to: report)
        }
        if Interruption.hasOccurred { throw ExitCode(130) }
        if try capacity.get()?.hasSucceeded != true { throw ExitCode(1) }
    }
}
