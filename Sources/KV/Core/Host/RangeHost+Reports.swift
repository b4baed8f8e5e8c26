import Base

/// Nodes without a replica of a range do not hear its log: its leader tells them what they need, at
/// each change and once a second. Their side is `RemoteRanges`.
extension RangeHost {
    /// Leaders, members or lives have changed.
    func reportSoon() {
        placement.reportSoon()
        leasesDue = .zero
    }

    func reportRanges() {
        for replica in placement.takeReports(of: replicas, in: nodeRegistry, at: now) {
            report(replica)
        }
    }

    private func report(_ replica: RangeReplica) {
        let range = replica.descriptor
        let holdings = replica.holdingsDue <= now ? replica.machine.holdings : nil
        if let holdings {
            replica.holdingsDue = now + .seconds(holdings.count / RangeLimits.holdingsPerSecond)
        }
        for node in nodeRegistry.alive where node != address.node {
            let report = RangeReport(range, holdings: range.hasReplica(on: node) ? nil : holdings)
            sendBuffer.send(.rangeReport, to: WorkerAddress(node: node, worker: WorkerIndex(0))) {
                report.encode(into: &$0)
            }
        }
    }

    /// Whether the range has gone on without the replica here, which may not know it yet.
    func isDismissed(_ replica: RangeReplica) -> Bool {
        map.descriptor(replica.descriptor.id)?.hasReplica(on: address.node) == false
    }
}
