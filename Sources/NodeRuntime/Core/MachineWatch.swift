import Base
import KV
import Policy

/// Words the changes of a node's clock, disk and fitness for the log, and counts the clock's jumps.
///
/// Owned by the first worker's shell, which calls `review` about once a second.
package struct MachineWatch {
    /// A line for the log.
    package typealias Line = (level: EventLevel, text: String)

    /// Milliseconds. A reboot that takes less than `uncountedMin` is not worth a line.
    private static let jumpMin: UInt64 = 1_000
    private static let uncountedMin: UInt64 = 300_000

    package private(set) var jumps: UInt64 = 0
    private var wallLead: Int64?
    private var status = MachineHealth.Status()
    private var unfitReason: Unfitness.Reason?

    package init() {}

    /// See `NodeMemory.uncounted`.
    package mutating func start(uncounted: Int64, isJump: Bool) -> [Line] {
        if isJump || uncounted < 0 { return jump(by: uncounted, " while the node was stopped") }
        guard uncounted.magnitude >= Self.uncountedMin else { return [] }
        let text =
            "DOWNTIME_NOT_COUNTED \(Self.seconds(uncounted)) since the last run do not count for "
            + "expiry, because no synchronized clock confirms them"
        return [(.notice, text)]
    }

    package mutating func review(now: Instant, wallTime: WallTime, _ current: MachineHealth.Status)
        -> [Line]
    {
        let lead = wallTime.lead(over: NodeClock.time(at: now, origin: 0))
        defer {
            wallLead = lead
            status = current
        }
        return jump(by: lead - (wallLead ?? lead), "") + skew(current.clockSkew) + disk(current)
    }

    private mutating func jump(by step: Int64, _ when: String) -> [Line] {
        guard step.magnitude >= Self.jumpMin else { return [] }
        jumps += 1
        let text =
            "CLOCK_JUMPED the system clock was set \(step > 0 ? "forward" : "back") by "
            + "\(Self.seconds(step))\(when); expiry is not affected"
        return [(.warning, text)]
    }

    private func skew(_ skew: Int64) -> [Line] {
        guard (skew == 0) != (status.clockSkew == 0) else { return [] }
        guard skew != 0 else {
            return [(.notice, "CLOCK_SKEW_ENDED no other clock contradicts this node's")]
        }
        let text =
            "CLOCK_SKEW this node's clock is \(Self.seconds(skew)) "
            + "\(skew > 0 ? "ahead of" : "behind") the other nodes'; check its time service"
        return [(.warning, text)]
    }

    private func disk(_ current: MachineHealth.Status) -> [Line] {
        if current.isDiskHung, !status.isDiskHung {
            return [(.error, "DISK_HUNG the disk completes no write; check it, or replace it")]
        }
        if current.isDiskSlow, !status.isDiskSlow {
            let own = current.syncTime.nanoseconds
            let others = current.peerSyncTime.nanoseconds
            let text =
                "DISK_SLOW a sync of the slow disk takes \(own / 1_000_000) ms, and "
                + "\(others / 1_000_000) ms on the other nodes; this node hands over its ranges"
            return [(.warning, text)]
        }
        guard status.isDiskHung || status.isDiskSlow, !current.isDiskHung, !current.isDiskSlow
        else { return [] }
        return [(.notice, "DISK_RECOVERED the disk completes its writes in time again")]
    }

    /// Takes this node's entry of `ClusterView.unfit`.
    package mutating func review(_ unfitness: Unfitness?) -> [Line] {
        guard unfitness?.reason != unfitReason else { return [] }
        unfitReason = unfitness?.reason
        guard let reason = unfitReason else {
            return [(.notice, "NODE_FIT this node may lead ranges again")]
        }
        guard reason != .stopping else { return [] }
        let text = "NODE_UNFIT \(reason): this node hands over its ranges, because \(reason.text)"
        return [(reason == .drained ? .notice : .warning, text)]
    }

    private static func seconds(_ milliseconds: Int64) -> String {
        "\((milliseconds.magnitude + 500) / 1_000) s"
    }
}
