import Base
import Inbox
import KV

/// A publisher whose messages wait for the answers of other nodes.
struct WaitingPublisher {
    var messages = 0
    /// Its connections that have gone: their wills, and the next connection, must come behind those
    /// messages. One, or none.
    var departures: [DepartureTask] = []
    var owners: [OwnerAnnounceMessage] = []
}

/// Ranges that this node does not replicate: see `RemoteRanges`.
extension Worker {
    func receiveRangeReport(_ body: RawSpan) {
        guard let report = try? RangeReport(body) else {
            metrics.damagedFrames &+= 1
            return
        }
        let ranges = remoteRanges.receive(report, map: host.map, now: now)
        guard !ranges.isEmpty else { return }
        for worker in 0..<host.workers {
            let loop = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(.remoteRanges, to: loop) { RangeMapMessage.encode(ranges, into: &$0) }
        }
    }

    func receiveRemoteRanges(_ body: RawSpan, from sender: WorkerAddress) {
        guard let ranges = try? RangeMapMessage.decode(body) else { return }
        host.receive(.remoteRanges, body, from: sender, now: now)
        if client.learn(ranges) { hasRangeUpdates = true }
        if ranges.first?.id.store == .dist || !unleased.knowsInboxes { reviewRouteLeases() }
    }

    /// A parked publish has been routed, or refused.
    func endWait(of parked: ParkedPublish) {
        parked.record.release()
        packetOrder.unpark(parked.publisherHash)
        guard let publisher = parked.publisher else { return }
        waitingPublishers[publisher]?.messages -= 1
        guard let waiting = waitingPublishers[publisher], waiting.messages == 0 else { return }
        waitingPublishers[publisher] = nil
        for task in waiting.departures { depart(task) }
        for owner in waiting.owners { freeClientID(of: owner) }
    }
}
