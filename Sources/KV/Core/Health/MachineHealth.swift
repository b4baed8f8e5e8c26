import Base

/// Judges this node's disk, clocks and log by the `HealthReport`s of its peers.
///
/// Owned by a `ConsensusMachine`, and bounded by its peers. Only `copies` affects safety.
package final class MachineHealth {
    /// The findings, for the log and the metrics.
    package struct Status: Equatable, Sendable {
        package var isDiskSlow = false
        package var isDiskHung = false
        package var syncTime = Duration.zero
        package var peerSyncTime = Duration.zero
        /// The milliseconds by which the wall clock is ahead of the other nodes'. 0 if they agree.
        package var clockSkew: Int64 = 0

        package init() {}
    }

    /// A report accompanies one in this many heartbeats, which is a multiple of every stride.
    static let reportStride = 12
    /// From this sync time on, entries are applied without waiting for the own disk.
    private static let lateSyncTime = Duration.milliseconds(20)

    var clocks: PeerClocks
    package internal(set) var copies: CopyCheck
    package private(set) var status = Status()
    private(set) var isDiskLate = false
    /// The sync time that a majority of the running nodes achieves.
    private(set) var quorumSyncTime = Duration.zero
    private var disk = DiskWatch()
    private var syncTimes: [NodeID: Duration] = [:]

    init(_ options: ConsensusOptions, _ recovery: LogRecovery) {
        clocks = PeerClocks(options.clock)
        let process = options.seed &+ options.epoch.rawValue
        copies = CopyCheck(options.witness, process: process, recovery)
    }

    func follow(_ registry: NodeRegistry) {
        for node in registry.all(.gone) {
            clocks.remove(node)
            copies.remove(node)
            syncTimes[node] = nil
        }
    }

    /// `synced` is zero on a front node, whose log begins anew at each start.
    func report(for node: NodeID, synced: LogMark) -> HealthReport {
        var report = HealthReport()
        report.wallTime = clocks.wallTime
        report.certainTime = clocks.certainTime
        report.syncTime = disk.syncTime
        (report.ownLog, report.peerLog) = copies.report(for: node, synced: synced)
        return report
    }

    func record(_ report: HealthReport, from node: NodeID) {
        clocks.record(report, of: node)
        copies.record((report.ownLog, report.peerLog), from: node)
        guard report.ownLog.synced != .zero else { return }
        syncTimes[node] = report.syncTime
    }

    func recordHang(_ isHung: Bool) { status.isDiskHung = isHung }

    /// Call once per heartbeat. `stall` is the time since the busy disk last completed a write.
    func review(
        sample: Duration?, stall: Duration, running: [NodeID], at time: Duration
    ) {
        let times = running.compactMap { syncTimes[$0] }.sorted()
        let others = times.isEmpty ? nil : times[times.count / 2]
        disk.review(sample: sample, others: others, at: time)
        quorumSyncTime = (times + [disk.syncTime]).sorted()[(times.count + 1) / 2]
        isDiskLate = max(disk.syncTime, sample ?? .zero, stall) >= Self.lateSyncTime
        status.isDiskSlow = disk.isSlow
        status.syncTime = disk.syncTime
        status.peerSyncTime = others ?? .zero
        status.clockSkew = clocks.reviewWallClocks(of: running)
    }
}
