import Base

/// Range reports. Nodes without a replica of a range do not receive its log, so the leader sends
/// them a report on each change and once a second. `RemoteRanges` is the receiving side.
extension RangeHost {
    /// Schedules a report after a change of leaders, members or node epochs.
    func reportSoon() {
        placement.reportSoon()
        leasesDue = .zero
    }

    func reportRanges() {
        let reported = placement.takeReports(
            of: replicas, in: nodeRegistry, at: now,
            hasPausedNode: clusterView.unfit.keys.contains(where: mayBePaused))
        for replica in reported { report(replica) }
    }

    /// A paused replica does not receive the log either.
    private func mayBePaused(_ node: NodeID) -> Bool {
        clusterView.unfit[node]?.reason == .fullDisk
    }

    private func report(_ replica: RangeReplica) {
        let range = replica.descriptor
        let holdings = replica.holdingsDue <= now ? replica.machine.holdings : nil
        if let holdings {
            replica.holdingsDue = now + .seconds(holdings.count / RangeLimits.holdingsPerSecond)
        }
        for node in nodeRegistry.alive where node != address.node {
            let countsItself = range.hasReplica(on: node) && !mayBePaused(node)
            let report = RangeReport(range, holdings: countsItself ? nil : holdings)
            sendBuffer.send(.rangeReport, to: WorkerAddress(node: node, worker: WorkerIndex(0))) {
                report.encode(into: &$0)
            }
        }
    }

    /// Whether the local replica has been removed from its range, possibly without knowing it yet.
    func isDismissed(_ replica: RangeReplica) -> Bool {
        map.descriptor(of: replica.descriptor)?.hasReplica(on: address.node) == false
    }
}
