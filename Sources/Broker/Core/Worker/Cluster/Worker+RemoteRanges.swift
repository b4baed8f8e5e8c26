import Base
import Inbox
import KV

/// Handles ranges that have no replica on this node. See `RemoteRanges`.
extension Worker {
    func receiveRangeReport(_ body: RawSpan, from sender: WorkerAddress) {
        guard var report = try? RangeReport(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        guard sender.node != address.node else { return correctUsage(by: report) }
        if report.descriptor.hasReplica(on: address.node) {
            if isPaused, report.holdings != nil { relay(report) }
            report.holdings = nil
        }
        let ranges = remoteRanges.receive(report, map: host.map, now: now, isPaused: isPaused)
        guard !ranges.isEmpty else { return }
        for worker in 0..<host.workers {
            let loop = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(.remoteRanges, to: loop) { RangeMapMessage.encode(ranges, into: &$0) }
        }
    }

    private var isPaused: Bool {
        services.nodeLoad.isOwnDiskFull && host.clusterView.lagging.contains(address.node)
    }

    private func relay(_ report: RangeReport) {
        for worker in 0..<host.workers {
            let loop = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(.rangeReport, to: loop) { report.encode(into: &$0) }
        }
    }

    /// A relayed report without holdings ends the correction.
    private func correctUsage(by report: RangeReport) {
        let range = report.descriptor.id
        guard let reported = report.holdings else { return usageCorrections.remove(range) }
        var own: [UsageLedger.Holding] = []
        host.forEachMachine { if $0.id == range { own = $1.holdings } }
        usageCorrections.correct(
            range, adding: address.worker.rawValue == 0 ? reported : [], subtracting: own)
    }

    /// Ends the corrections that no report renews. One worker calls it about once a second.
    func reviewUsageCorrections(of ranges: [RangeDescriptor]) {
        for range in ranges where usageCorrections.contains(range.id) {
            let isFollower =
                range.hasReplica(on: address.node) && range.leader?.node != address.node
            if !isPaused || !isFollower { relay(RangeReport(range)) }
        }
    }

    func receiveRemoteRanges(_ body: RawSpan, from sender: WorkerAddress) {
        guard let ranges = try? RangeMapMessage.decode(body) else { return }
        host.receive(.remoteRanges, body, from: sender, now: now)
        if client.learn(ranges, now: now) { hasRangeUpdates = true }
        router.requestLeaseReview()
    }

    /// Compares the nodes' disks with the current voters of the ranges. One worker of a node calls
    /// it about once a second.
    package func reviewQuorumDisks() {
        let ranges = client.map.all.filter(\.id.store.holdsMessages)
        services.options.peerDirectory.follow(voters: ranges.map(\.voters), on: address.node)
        services.options.peerDirectory.reportDisks(to: services.nodeLoad)
        services.nodeLoad.reserve.record(copies: ranges.map(\.voters.count).max() ?? 1)
        services.nodeLoad.reviewReserve(limits)
        reviewUsageCorrections(of: ranges)
    }
}
