import Base
import Raft

/// One simulation of a Raft group, derived from a seed. It checks safety under faults, then heals
/// the group and checks liveness.
package struct GroupRun {
    private static let steps = 20_000
    private let seed: UInt64
    private let count: Int
    private let keepsLog: Bool

    /// `count` is the number of replicas. The default is 3 or 5, depending on the seed. Every
    /// eighth seed runs with logging enabled from the start, to check that logging does not change
    /// behaviour.
    package init(seed: UInt64, count: Int? = nil) {
        self.seed = seed
        self.count = count ?? (seed.isMultiple(of: 2) ? 3 : 5)
        keepsLog = seed.isMultiple(of: 8)
    }

    package func run() -> GroupReport {
        let report = run(GroupLog(isKept: keepsLog))
        if report.failures.isEmpty || keepsLog { return report }
        // Repeat the failed run with logging enabled.
        return run(GroupLog(isKept: true))
    }

    private func run(_ logTail: GroupLog) -> GroupReport {
        var rig = SafetyRig(count: count, random: SeededRandom(seed: seed), lines: logTail.sink)
        for _ in 0..<Self.steps where rig.fault == nil { rig.step() }
        var report = GroupReport(seed: seed, count: count)
        // A run without commits, elections or crashes tests nothing, so it fails.
        if rig.ledger.appliedCount == 0 { report.failures.append("nothing was applied") }
        if rig.ledger.electionCount == 0 { report.failures.append("no leader was elected") }
        if rig.crashCount < 6 { report.failures.append("only \(rig.crashCount) crashes") }
        if rig.fault == nil, !rig.changesMembers, !rig.recovers() {
            report.failures.append("the healed group commits nothing\n\(rig)")
        }
        if let fault = rig.fault { report.failures = [fault] }
        report.applied = rig.ledger.appliedCount
        report.elections = rig.ledger.electionCount
        report.crashes = rig.crashCount
        report.snapshots = rig.snapshotCount
        report.changes = rig.changeCount
        if !report.failures.isEmpty { report.logTail = logTail.lines }
        return report
    }
}

/// The counters and failures of one `GroupRun`.
package struct GroupReport: Sendable {
    package let seed: UInt64
    package let count: Int
    package var applied = 0
    package var elections = 0
    package var crashes = 0
    package var snapshots = 0
    package var changes = 0
    package var failures: [String] = []
    /// The last log lines of the replicas, if the run failed.
    package var logTail: [String] = []

    package var text: String {
        let counts =
            "simulate-groups \(seed) 1 \(count): \(applied) entries applied, "
            + "\(elections) elections, \(crashes) crashes, \(snapshots) snapshots, "
            + "\(changes) membership changes"
        return ([counts] + logTail + failures.map { "  FAILED: " + $0 }).joined(separator: "\n")
    }
}

/// A ring buffer of the most recent log lines of all replicas.
private final class GroupLog {
    private static let linesMax = 60
    private let isKept: Bool
    private var ring: [String] = []
    private var next = 0

    init(isKept: Bool) { self.isKept = isKept }

    var sink: LineSink {
        guard isKept else { return .none }
        return LineSink { [unowned self] _, line in keep(line) }
    }

    var lines: [String] { Array(ring[next...] + ring[..<next]) }

    private func keep(_ line: String) {
        if ring.count < Self.linesMax { return ring.append(line) }
        ring[next] = line
        next = (next + 1) % Self.linesMax
    }
}
