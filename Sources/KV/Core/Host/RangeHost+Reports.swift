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
        let version = sendBuffer.versions.active
        for node in nodeRegistry.alive where node != address.node {
            let mayBePaused = version >= .retention && clusterView.lagging.contains(node)
            let countsItself = range.hasReplica(on: node) && !mayBePaused
            let report = RangeReport(range, holdings: countsItself ? nil : holdings)
            sendBuffer.send(.rangeReport, to: WorkerAddress(node: node, worker: WorkerIndex(0))) {
                report.encode(into: &$0, version: version)
            }
        }
    }

    /// Whether the local replica has been removed from its range, possibly without knowing it yet.
    func isDismissed(_ replica: RangeReplica) -> Bool {
        map.descriptor(of: replica.descriptor)?.hasReplica(on: address.node) == false
    }
}
