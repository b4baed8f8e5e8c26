import Base
import Raft

/// The follower's side of a snapshot transfer: see `SnapshotTraffic`.
extension ConsensusMachine {
    func receivePart(_ message: SnapshotPartMessage, from sender: WorkerAddress) {
        let part = message.part
        guard isWanted(message, from: sender) else { return }
        if let position = traffic.receivingIndex(message.range) {
            let known = traffic.receiving[position]
            if known.number == message.number {
                traffic.receiving[position].silentTicks = 0
                if known.step == .asks, part.offset == known.offset { write(part, position) }
                return
            }
            // This part is from another leader's transfer. Keep the current transfer while it makes
            // progress.
            guard known.step == .asks, known.silentTicks >= retryTicks else { return }
            traffic.receiving.remove(at: position)
        }
        guard part.offset == 0, traffic.receiving.count < SnapshotLimits.receivingMax else {
            return
        }
        traffic.receiving.append(
            SnapshotReceiving(
                range: message.range, replica: message.replica, sender: sender,
                number: message.number, position: part.position))
        write(part, traffic.receiving.count - 1)
    }

    /// Whether the snapshot's target replica exists or may be created here, and is behind the
    /// snapshot.
    private func isWanted(_ message: SnapshotPartMessage, from sender: WorkerAddress) -> Bool {
        guard snapshotPort != nil, isOpen(to: message.replica, of: message.range, for: sender)
        else {
            return false
        }
        // An earlier local replica must first be opened or tombstoned.
        guard let group = groups[message.range] else {
            return hasNeverHeldEntries(message.replica, of: message.range)
        }
        let end = message.part.position
        guard group.node.appliedIndex >= end.index else { return true }
        if detectFork(in: TermHistory(from: end), upTo: end.index, group, from: sender.node) {
            return false
        }
        say(.installed, message.range, message.replica, message.number, to: sender)
        return false
    }

    private func write(_ part: SnapshotPart, _ position: Int) {
        traffic.receiving[position].step = .writes
        let receiving = traffic.receiving[position]
        snapshotPort?.take(
            part, of: receiving.range, number: receiving.number,
            mayGrow: !pausedReplicas.isSpared(receiving.range))
    }

    /// Called when a part has been written or rejected. `end` is the offset of the next part.
    package func completeTake(
        _ range: RangeID, number: UInt64, end: UInt64, _ verdict: SnapshotIntake.Verdict
    ) {
        guard let slot = traffic.receivingIndex(range),
            traffic.receiving[slot].number == number, traffic.receiving[slot].step == .writes
        else { return }
        traffic.receiving[slot].silentTicks = 0
        traffic.receiving[slot].offset = end
        switch verdict {
        case .more:
            traffic.receiving[slot].step = .asks
            resendStatus(slot)
        case .complete(let history):
            traffic.receiving[slot].step = .installs
            let position = traffic.receiving[slot].position
            if let group = groups[range] {
                let leader = traffic.receiving[slot].sender.node
                if detectFork(in: history, upTo: position.index, group, from: leader) {
                    return endReceiving(range, .refused)
                }
                applyKnown(history, upTo: position.index, group)
            }
            resendStatus(slot)
            let home = home(of: range)
            traffic.receiving[slot].home = home
            sendBuffer.send(.snapshotReady, to: home) { writer in
                CoveredEntries(range: range, index: position.index, term: position.term)
                    .encode(into: &writer)
            }
        case .refused:
            metrics.snapshotsRefused += 1
            endReceiving(range, .refused)
        case .postponed where pausedReplicas.isSpared(range):
            // The sender paces its offers.
            endReceiving(range, .refused)
        case .postponed:
            // Do not notify the sender, which would restart immediately. It times out after a
            // while.
            metrics.snapshotsRefused += 1
            traffic.receiving.remove(at: slot)
        }
    }

    /// The home worker of a range. `HomeAssignment` chooses one for a new replica, counting the
    /// replicas that are open or being installed.
    private func home(of range: RangeID) -> WorkerAddress {
        if let home = groups[range]?.home ?? former[range]?.home { return home }
        var assignment = HomeAssignment(workers: options.workers)
        for group in groups.values { assignment.record(group.range.store, on: group.home.worker) }
        for receiving in traffic.receiving where groups[receiving.range] == nil {
            if let home = receiving.home {
                assignment.record(receiving.range.store, on: home.worker)
            }
        }
        return WorkerAddress(node: address.node, worker: assignment.assign(range.store))
    }

    /// Ends the transfer because the range is now open up to an entry, either from the snapshot or
    /// because it was split off another range in the meantime.
    func endReceiving(_ covered: CoveredEntries) {
        guard let position = traffic.receivingIndex(covered.range) else { return }
        let isInstalled = covered.index >= traffic.receiving[position].position.index
        endReceiving(covered.range, isInstalled ? .installed : .refused)
    }

    /// Ends the transfer of a snapshot that was installed or cannot be used, and notifies the
    /// sender.
    func endReceiving(_ range: RangeID, _ kind: SnapshotStatus.Kind) {
        guard let position = traffic.receivingIndex(range) else { return }
        let receiving = traffic.receiving.remove(at: position)
        snapshotPort?.drop(range)
        if kind == .installed { metrics.snapshotsInstalled += 1 }
        say(kind, range, receiving.replica, receiving.number, to: receiving.sender)
    }

    private func resendStatus(_ position: Int) {
        let receiving = traffic.receiving[position]
        say(
            receiving.step == .installs ? .complete : .wanted, receiving.range, receiving.replica,
            receiving.number, at: receiving.offset, to: receiving.sender)
    }

    private func say(
        _ kind: SnapshotStatus.Kind, _ range: RangeID, _ replica: ReplicaID, _ number: UInt64,
        at offset: UInt64 = 0, to sender: WorkerAddress
    ) {
        sendBuffer.send(.snapshotStatus, to: sender) { writer in
            SnapshotStatus(kind, range: range, replica: replica, number: number, offset: offset)
                .encode(into: &writer)
        }
    }

    func tickReceiving() {
        for position in traffic.receiving.indices.reversed() {
            traffic.receiving[position].silentTicks += 1
            let receiving = traffic.receiving[position]
            if receiving.step == .writes { continue }
            if receiving.step == .asks, receiving.silentTicks > silenceTicks {
                traffic.receiving.remove(at: position)
                snapshotPort?.drop(receiving.range)
            } else if receiving.silentTicks % retryTicks == 0 {
                resendStatus(position)
            }
        }
    }
}
