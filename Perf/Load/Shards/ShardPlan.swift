import Base
import PerfReport

/// The options that make a generator one of the shards of a run.
package struct ShardPlan: Sendable {
    package let shard: Shard
    /// The ID that all shards of the run are given.
    package let run: String
    package let start: WallTime
    /// By part of the scenario, a digest that must be equal in all shards.
    package let digests: [String: String]

    package init(_ shard: Shard, run: String, start: WallTime, digests: [String: String]) {
        self.shard = shard
        self.run = run
        self.start = start
        self.digests = digests
    }

    /// Refuses what generators cannot do without talking to each other.
    package static func check(_ scenario: Scenario) throws(ScenarioError) {
        if let stage = scenario.stages.first(where: { $0.command != nil && $0.duration == nil }) {
            throw ScenarioError(
                "with --shard, the stage '\(stage.name)' needs a duration: only shard 1 runs its "
                    + "command, and the others cannot tell when it ends")
        }
    }

    func apply(to plan: inout LoadPlan, _ clock: RunClock) {
        plan.shard = shard
        plan.clock = clock
        plan.tag = MessageStamp.tag(seed: plan.seed, run: run)
    }

    var head: ShardHead {
        ShardHead(
            number: shard.position + 1, count: shard.count, run: run,
            startMilliseconds: start.milliseconds, digests: digests)
    }
}
