import Base
import Inbox
import KV

/// Handles ranges that have no replica on this node. See `RemoteRanges`.
extension Worker {
    func receiveRangeReport(_ body: RawSpan) {
        guard let report = try? RangeReport(body) else {
            metrics.damagedFrames &+= 1
            return
        }
        let isPaused = nodeLoad.isOwnDiskFull && host.clusterView.lagging.contains(address.node)
        let ranges = remoteRanges.receive(report, map: host.map, now: now, isPaused: isPaused)
        guard !ranges.isEmpty else { return }
        for worker in 0..<host.workers {
            let loop = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(.remoteRanges, to: loop) { RangeMapMessage.encode(ranges, into: &$0) }
        }
    }

    func receiveRemoteRanges(_ body: RawSpan, from sender: WorkerAddress) {
        guard let ranges = try? RangeMapMessage.decode(body) else { return }
        host.receive(.remoteRanges, body, from: sender, now: now)
        if client.learn(ranges, now: now) { hasRangeUpdates = true }
        routeLease.requestReview()
    }
}
