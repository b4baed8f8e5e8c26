import Base

/// Finds the log index from which a backup of a range must be taken. Like a query, this waits for a
/// read index, because a partitioned leader does not know that it has been replaced.
extension RangeHost {
    /// Starts or continues a barrier for the range that begins at `start`. Call it again in later
    /// turns until the barrier has an index.
    package func advance(
        _ barrier: ReadBarrier?, of store: StoreKind, at start: [UInt8]
    ) -> ReadBarrier.Step {
        if let barrier, barrier.index != nil { return .advanced(barrier) }
        guard let range = map.range(store, at: start) else { return .notLeader(nil) }
        guard let replica = replicaByID[range], replica.isLeading, !replica.isFrozen,
            replica.descriptor.bounds.contains(start)
        else {
            let leader = leader(of: range)
            return .notLeader(leader == address ? nil : leader)
        }
        var barrier = barrier ?? beginBarrier(replica)
        // A change of leadership discards the waiting reads without confirming them.
        guard barrier.range == range, barrier.replica == replica.number,
            barrier.term == replica.descriptor.leaderTerm
        else { return .notLeader(nil) }
        if replica.queries.waiting.contains(where: { $0.number == barrier.request }) {
            return .advanced(barrier)
        }
        guard replica.descriptor.bounds.start == start else { return .notBoundary }
        barrier.index = replica.logIndex
        return .advanced(barrier)
    }

    /// Copies what the export of a range needs, once its barrier has an index. Nil while a split or
    /// a move keeps the replica from being exported.
    package func exportSource(at barrier: ReadBarrier) -> StateExports.Source? {
        guard let replica = replicaByID[barrier.range], replica.number == barrier.replica,
            !replica.isFrozen, replica.machine.isWhole
        else { return nil }
        guard replica.isStored else {
            requestCheckpoint()
            return nil
        }
        if let index = barrier.index, checkpointer.isAboutToStoreRecords {
            if replica.coveredIndex < index { requestCheckpoint() }
            return StateExports.Source(state: AppliedState(replica), storedThrough: index)
        }
        let changes = checkpointer.copyChanges(of: replica.descriptor, among: replicas)
        return StateExports.Source(state: AppliedState(replica), changes: changes)
    }

    private func beginBarrier(_ replica: RangeReplica) -> ReadBarrier {
        let range = replica.descriptor.id
        replica.queries.lastRead += 1
        if let consensus, !replica.members.isAlone {
            replica.queries.waiting.append(
                WaitingQueries(number: replica.queries.lastRead, items: [], leases: []))
            sendBuffer.send(.readRequest, to: consensus) { writer in
                ReadPermit(range: range, number: replica.queries.lastRead).encode(into: &writer)
            }
        }
        return ReadBarrier(
            range: range, replica: replica.number, term: replica.descriptor.leaderTerm,
            request: replica.queries.lastRead)
    }
}
