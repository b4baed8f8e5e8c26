import Base
import Raft

/// The leader's side of a snapshot transfer: see `SnapshotTraffic`.
extension ConsensusMachine {
    /// Starts a snapshot for a follower that needs entries that were already compacted.
    func beginSnapshot(to replica: ReplicaID, of group: RangeGroup) {
        guard snapshotPort != nil, let node = group.members.node(of: replica),
            !traffic.sends(to: replica, of: group.range),
            traffic.sending.count < SnapshotLimits.sendingMax
        else {
            group.node.reportSnapshot(to: replica, isDelivered: false)
            return
        }
        traffic.sending.append(
            SnapshotSending(
                range: group.range, replica: replica, node: node, number: random.next(),
                needed: group.node.appliedIndex))
        metrics.snapshotsBegun += 1
        CoverageMark.snapshotBegun.reach()
        requestCheckpointOfHome(of: group)
    }

    func requestCheckpointOfHome(of group: RangeGroup) {
        sendBuffer.send(.checkpointRequest, to: group.home) { $0.append(rangeID: group.range) }
    }

    /// Starts the snapshots that were waiting for the state store to cover an entry.
    func resumeSending(_ covered: CoveredEntries, _ group: RangeGroup) {
        for position in traffic.sending.indices
        where traffic.sending[position].range == group.range
            && traffic.sending[position].step == .waits
        {
            if covered.index >= traffic.sending[position].needed {
                readPart(position)
            } else {
                requestCheckpointOfHome(of: group)
            }
        }
    }

    private func readPart(_ position: Int) {
        traffic.sending[position].step = .reads
        traffic.sending[position].isHeldBack = false
        let sending = traffic.sending[position]
        snapshotPort?.read(sending.range, number: sending.number, at: sending.offset)
    }

    /// Called when a part has been read. `part` is nil if the store has no such part.
    package func completeRead(_ number: UInt64, _ part: SnapshotPart?) {
        guard let position = traffic.sendingIndex(number) else { return }
        guard let part else { return endSending(position, isDelivered: false) }
        traffic.sending[position].step = .sent
        traffic.sending[position].index = part.position.index
        traffic.budget -= part.bytes.count
        metrics.snapshotBytes += UInt64(part.bytes.count)
        let sending = traffic.sending[position]
        sendBuffer.send(.snapshotPart, to: WorkerAddress(node: sending.node, worker: .consensus)) {
            writer in
            SnapshotPartMessage(
                range: sending.range, replica: sending.replica, number: number, part: part
            ).encode(into: &writer)
        }
    }

    func receiveUpdate(_ update: SnapshotStatus) {
        guard let position = traffic.sendingIndex(update.number),
            traffic.sending[position].replica == update.replica
        else { return }
        traffic.sending[position].silentTicks = 0
        switch update.kind {
        case .wanted:
            guard traffic.sending[position].step == .sent else { return }
            traffic.sending[position].offset = update.offset
            if traffic.budget > 0 { readPart(position) } else { holdBack(position) }
        case .complete:
            traffic.sending[position].step = .delivered
            snapshotPort?.close(update.number)
        case .installed: endSending(position, isDelivered: true)
        case .refused: endSending(position, isDelivered: false)
        }
    }

    private func holdBack(_ position: Int) { traffic.sending[position].isHeldBack = true }

    private func endSending(_ position: Int, isDelivered: Bool) {
        let sending = traffic.sending.remove(at: position)
        snapshotPort?.close(sending.number)
        guard let group = groups[sending.range] else { return }
        if isDelivered, let index = sending.index {
            metrics.snapshotsSent += 1
            // Treat this as the follower's acknowledgement: its state store contains the entry.
            group.node.receive(
                RaftMessage(
                    .appendResponse, to: group.node.id, from: sending.replica,
                    term: group.node.term, index: index))
        }
        // This has no effect if replication has already resumed from the log.
        group.node.reportSnapshot(to: sending.replica, isDelivered: isDelivered)
        markDirty(group)
    }

    func tickSending() {
        let share = Int(Double(SnapshotLimits.bytesPerSecond) * (options.tick / .seconds(1)))
        traffic.budget = min(traffic.budget + share, share)
        for position in traffic.sending.indices.reversed() {
            if traffic.sending[position].isWaitingForReceiver {
                traffic.sending[position].silentTicks += 1
            }
            let sending = traffic.sending[position]
            let isLeading = groups[sending.range]?.node.role == .leader
            if !isLeading || sending.silentTicks > silenceTicks {
                endSending(position, isDelivered: false)
            } else if sending.step == .sent {
                let isLost = sending.silentTicks % retryTicks == 0
                if (sending.isHeldBack || isLost) && traffic.budget > 0 { readPart(position) }
            }
        }
    }

    var retryTicks: Int { SnapshotLimits.retryTimeouts * options.electionTicks }
    var silenceTicks: Int { SnapshotLimits.silenceTimeouts * options.electionTicks }
}
