import Base

/// The home workers' part in a recovery: see `ConsensusMachine+Recovery`.
extension RangeHost {
    func receiveRecovery(_ body: RawSpan) throws(ByteShortage) {
        switch try RecoveryMessage(body) {
        case .expel(let nodes): expel(nodes)
        case .inquiry(let tick):
            guard let consensus else { return }
            let message = RecoveryMessage.coverage(tick: tick, coverage)
            sendBuffer.send(.recovery, to: consensus) { message.encode(into: &$0) }
        case .create(let range): create(range)
        case .request, .response, .poll, .report, .coverage, .begun, .recovered, .ended: break
        }
    }

    /// Expels nodes with an entry proposed by the leader itself. A command would not work, because
    /// a worker's lane may be ahead of what the recovered range remembers.
    private func expel(_ nodes: Set<NodeID>) {
        guard let replica = replicaByID[.system] else { return }
        replica.machine.notifyLoops(output)
        guard replica.isLeading else { return }
        for node in nodes.sorted() { fence(node, through: NodeRegistry.allEpochs, in: replica) }
    }

    private var coverage: Coverage {
        let held = replicas.map { replica in
            var range = replica.descriptor
            range.leader = replica.isLeading ? address : nil
            return range
        }
        let highest = (held + map.all).map { max($0.boundaryVersion, $0.leaderTerm) }.max()
        // The range with the highest term may be the one that is lost.
        let repaired = nodeRegistry.repairedGeneration * RecoveryLimits.termLeap
        return Coverage(
            replicas: held, highest: max(highest ?? 0, repaired),
            isChanging: checkpointer.hasReplacements || isMovingHome)
    }

    /// Creates an empty range. No log could recreate it, so the host reports it to consensus only
    /// once it is on disk. A crash before that leaves no trace.
    private func create(_ range: RangeDescriptor) {
        let isTaken = ranges.contains {
            $0.id == range.id || $0.id.store == range.id.store && $0.bounds.overlaps(range.bounds)
        }
        guard !isTaken, let machine = makeMachine?(range) else { return }
        var state = AppliedState(range)
        state.logTerm = range.leaderTerm
        state.history = TermHistory(from: LogPosition(index: state.logIndex, term: state.logTerm))
        let replica = makeReplica(state, machine)
        replica.coveredIndex = 0
        replica.isStored = false
        replica.opensWhenStored = true
        take(replica)
        machine.rangeChanged(replica.descriptor)
        requestCheckpoint()
        sendBuffer.send(.recovery, to: address) {
            RecoveryMessage.recovered(range.id, lastIndex: 0).encode(into: &$0)
        }
    }

    /// Opens a range created by a recovery, once a checkpoint that contains it is on disk.
    func openIfCreated(_ range: RangeID) {
        guard let replica = replicaByID[range], replica.opensWhenStored else { return }
        replica.opensWhenStored = false
        sendReplicaOpened(of: replica)
    }
}
