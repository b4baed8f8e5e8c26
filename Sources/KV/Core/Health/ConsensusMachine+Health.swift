import Base

/// Feeds `MachineHealth`, and exchanges its reports.
extension ConsensusMachine {
    /// Called before each heartbeat.
    func reviewHealth(at now: Instant) {
        health.recordHang(isDiskHung)
        guard !peers.nodes.isEmpty else { return }
        let (sample, stall) = takeDiskTimes(at: now)
        health.review(
            sample: sample, stall: stall,
            running: peers.heardDirectly(within: options.electionTicks),
            at: options.tick * peers.ticks)
        let turn = peers.ticks / options.heartbeatTicks
        if turn % MachineHealth.reportStride == 0 { peers.nodes.forEach(sendHealth) }
        for group in groups.values where isDelayedLeader(group) { settle(group) }
    }

    /// A leader that `awaitsDowntime` has no output, so nothing else would report it again.
    private func isDelayedLeader(_ group: RangeGroup) -> Bool {
        group.node.role == .leader && group.reportedLeadership?.isHere != true
            && group.appliedTerm == group.node.term && group.move == nil && !group.isClosed
    }

    /// Whether an elected leader must not begin yet: see `PeerClocks.delaysLeader`.
    func awaitsDowntime(_ group: RangeGroup) -> Bool {
        health.clocks.isDowntimeOpen && group.reportedLeadership?.isHere != true
            && health.clocks.delaysLeader(of: group.range, voters: group.members.voters)
    }

    /// The most syncs in a row that an election waits for.
    private static var syncsPerElection: Int { 4 }
    /// Keeps one extreme sync time from postponing elections without bound.
    private static var skippedTicksMax: Int { 16 }

    /// A group without a leader gets one in this many ticks. An election takes up to four syncs,
    /// and must not time out before them.
    var electionStride: Int {
        let electionTime = health.quorumSyncTime * Self.syncsPerElection
        let timeout = options.tick * options.electionTicks
        return 1 + min(Int(electionTime / timeout), Self.skippedTicksMax)
    }

    /// Call it when a link opens too. A peer that has forgotten then learns so before it can vote.
    package func sendHealth(to node: NodeID) {
        var report = health.report(for: node, synced: options.isFront ? .zero : syncedMark)
        report.claim = health.clocks.claim
        sendBuffer.send(.nodeHealth, to: WorkerAddress(node: node, worker: .consensus)) {
            report.encode(into: &$0)
        }
    }

    /// Records that part of a frame has arrived. On a thin link, heartbeats wait behind such
    /// frames.
    package func hearBytes(from node: NodeID) { peers.hear(node) }
}
