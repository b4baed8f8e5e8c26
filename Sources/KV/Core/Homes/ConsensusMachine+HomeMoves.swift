import Base
import Raft

/// A move of a group's replica between two workers, from the request until the new home has opened
/// the replica.
struct GroupMove {
    /// The old home, which may still be applying entries.
    let source: WorkerAddress
    /// The term in which the replica was leader when the move began. The new home never leads in
    /// that term.
    let ledTerm: UInt64?
    /// The request, until the move begins; see `RangeGroup.delaysMove`.
    var delayed: HomeMoveMessage?
}

/// An inbox leader pushes QoS 0 deliveries while it applies their entries, and nobody repeats them.
/// Its old home must therefore apply everything that it has proposed.
extension RangeGroup {
    /// A leader that cannot commit steps down, which also ends the delay.
    fileprivate var delaysMove: Bool {
        range.store == .inbox && node.role == .leader && node.appliedIndex < node.lastEntry.index
    }

    func takesProposals(from worker: WorkerAddress) -> Bool {
        move?.source != worker || range.store != .inbox
    }
}

/// The cluster loop's part in moving a replica between workers: see `RangeHost+HomeMoves`.
extension ConsensusMachine {
    func receive(_ message: HomeMoveMessage, from sender: WorkerAddress) throws(ByteShortage) {
        let target = WorkerAddress(node: address.node, worker: message.target)
        switch message.step {
        case .request: requestMove(message, from: sender)
        // The group may have been removed meanwhile. The new home then deletes the replica.
        case .handover: message.send(to: target, sendBuffer)
        case .opened: if let group = groups[message.range] { endMove(of: group) }
        case .refused, .expect, .release, .closed, .closeConfirmed: throw ByteShortage()
        }
    }

    private func requestMove(_ request: HomeMoveMessage, from source: WorkerAddress) {
        guard let group = groups[request.range], group.home == source, mayMove(group),
            Int(request.target.rawValue) < options.workers
        else { return request.next(.refused).send(to: source, sendBuffer) }
        if group.delaysMove {
            group.move = GroupMove(source: source, ledTerm: nil, delayed: request)
        } else {
            beginMove(
                of: group, to: WorkerAddress(node: address.node, worker: request.target), request)
        }
    }

    /// Begins or refuses a delayed move once it has nothing to wait for.
    func resumeMove(of group: RangeGroup) {
        guard let request = group.move?.delayed, group.isClosed || !group.delaysMove else { return }
        group.move = nil
        requestMove(request, from: group.home)
    }

    private func mayMove(_ group: RangeGroup) -> Bool {
        let hasSnapshot =
            traffic.receivingIndex(group.range) != nil
            || traffic.sending.contains { $0.range == group.range }
        return !hasSnapshot && !isShuttingDown && !isRecovering && awaited.isEmpty
            && group.move == nil && groups.values.count { $0.move != nil } < HomeLimits.movesMax
    }

    /// Whether a recovery is collecting the workers' replicas. It would miss one that is between
    /// two workers.
    private var isRecovering: Bool {
        let since = peers.ticks - RecoveryLimits.coverageTimeouts * options.electionTicks
        return recovery.polledAt != nil || recovery.coverage.values.contains { $0.askedAt > since }
    }

    private func beginMove(
        of group: RangeGroup, to target: WorkerAddress, _ request: HomeMoveMessage
    ) {
        settle(group)
        let source = group.home
        let isLeader = group.node.role == .leader
        if isLeader {
            let update = Leadership(
                range: group.range, term: group.node.term, isHere: false, leader: nil)
            sendBuffer.send(.leadership, to: source) { update.encode(into: &$0) }
        }
        request.next(.release).send(to: source, sendBuffer)
        request.next(.expect).send(to: target, sendBuffer)
        group.home = target
        group.move = GroupMove(source: source, ledTerm: isLeader ? group.node.term : nil)
        group.reportedLeadership = nil
        if isLeader, !request.isSmall, let standIn = standIn(for: group) {
            group.node.transferLeader(to: standIn)
        } else if isLeader {
            group.node.campaignAgain()
        }
        settle(group)
    }

    /// The most up-to-date other voter that can lead while the local replica moves.
    private func standIn(for group: RangeGroup) -> ReplicaID? {
        group.node.table.members
            .filter { $0.id != group.node.id && !$0.isLearner && isReached($0, group) }
            .max { $0.match < $1.match }?.id
    }

    /// Returns leadership to a replica that had it before its move. This is tried once.
    private func endMove(of group: RangeGroup) {
        defer { group.move = nil }
        guard let ledTerm = group.move?.ledTerm else { return }
        if group.node.role == .leader {
            // The transfer to the stand-in has failed or not finished.
            if group.node.term == ledTerm { group.node.campaignAgain() }
        } else if group.node.leader != .none, fitness.unfitness == nil {
            group.node.transferLeader(to: group.node.id)
        }
        markDirty(group)
    }
}
