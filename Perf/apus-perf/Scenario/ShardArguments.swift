import Base
import CommandLines
import PerfLoad

/// The options with which several generators run one scenario together.
struct ShardArguments: ParsableArguments {
    private static let runLengthMax = 200

    @Option(
        help: ArgumentHelp(
            "Runs part K of N of every group. 'apus-perf report' merges the --json files.",
            valueName: "K/N"))
    var shard: String?

    @Option(
        help: ArgumentHelp(
            "The same in all shards of a run, and new for each run.", valueName: "id"))
    var run: String?

    @Option(
        help: ArgumentHelp(
            "When the first stage begins, such as 2027-01-05T09:00:00Z.", valueName: "time"))
    var startAt: String?

    /// Nil to start at once.
    func start(isDryRun: Bool) throws -> WallTime? {
        try startAt.map {
            guard $0.utf8.count > 10, let time = WallTime(utc: $0) else {
                throw ValidationError(
                    "--start-at: '\($0)' is not a time with a zone, such as 2027-01-05T09:00:00Z")
            }
            if !isDryRun { _ = try RunClock(startingAt: time) }
            return time
        }
    }

    /// Nil without `--shard`. A dry run needs no other option.
    func plan(_ file: ScenarioFile, _ common: RunArguments, isDryRun: Bool) throws -> ShardPlan? {
        guard let shard else {
            guard run == nil else { throw ValidationError("--run needs --shard") }
            return nil
        }
        guard let part = Shard(shard) else {
            throw ValidationError(
                "--shard: '\(shard)' is not K/N, such as 1/4, with K from 1 to N and N up to "
                    + "\(Shard.countMax)")
        }
        let missing = [("--run", run), ("--start-at", startAt), ("--json", common.json)]
            .filter { $0.1?.isEmpty ?? true }.map(\.0)
        guard missing.isEmpty || isDryRun else {
            throw ValidationError("--shard also needs " + missing.joined(separator: ", "))
        }
        guard run?.count ?? 0 <= Self.runLengthMax else {
            throw ValidationError("--run has at most \(Self.runLengthMax) characters")
        }
        let options = ["--seed": "\(common.seed)", "--prefix": common.prefix]
        try ShardPlan.check(file.scenario)
        guard let run, let start = try start(isDryRun: isDryRun) else { return nil }
        return ShardPlan(
            part, run: run, start: start, digests: file.digests.merging(options) { $1 })
    }
}
