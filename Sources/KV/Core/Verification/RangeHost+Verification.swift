import Base

/// Compares the replicas of a range. This file has the leader's side and the schedule.
///
/// ```
///   leader -- verify entry --> every replica reads its state at that index, off the loop
///          <-- checksum -------                                   (`RangeHost+Checksums`)
///          -- report -------->  a replica that differs retires, and the leader adds a new one;
///                               a node with damaged files discards its state (`RangeHost+Repairs`)
/// ```
extension RangeHost {
    var verifier: ReplicaVerifier { checkpointer.verifier }

    package var verificationCounters: VerificationCounters { verifier.counters }

    /// Verifies each range that this host leads once per `interval`. Zero disables that.
    package func scheduleVerification(every interval: Duration) {
        guard canVerify, interval > .zero || verifier.schedule.isEnabled else { return }
        verifier.schedule = VerificationSchedule(interval: interval)
        wakeVerifier()
    }

    /// Starts verifying a range that this host leads, unless that is in progress.
    package func beginVerification(
        of range: RangeID, now: Instant, wallTime: WallTime
    ) -> VerificationStatus {
        guard canVerify, let replica = replicaByID[range], replica.isLeading,
            round(of: replica) == nil
        else { return verificationStatus(of: range) }
        let id = VerificationID(epoch: epoch, number: verifier.nextNumber())
        verifier.rounds[range] = VerificationRound(
            id, term: replica.descriptor.leaderTerm, now: now, wallTime: wallTime)
        enqueue(.verify, from: address, replica) { id.encode(into: &$0) }
        wakeVerifier()
        return .running(startedAt: wallTime)
    }

    package func verificationStatus(of range: RangeID) -> VerificationStatus {
        guard canVerify else { return .unsupported }
        guard let replica = replicaByID[range], replica.isLeading else {
            return .notLeader(leader: leader(of: range))
        }
        if let round = round(of: replica) { return .running(startedAt: round.startedAt) }
        return verifier.reports[range].map { .finished($0) } ?? .notVerified
    }

    private var canVerify: Bool { consensus != nil && checkpointer.hasStore }

    /// The round that the replica began in its current leadership.
    private func round(of replica: RangeReplica) -> VerificationRound? {
        guard let round = verifier.rounds[replica.descriptor.id], replica.isLeading,
            round.term == replica.descriptor.leaderTerm
        else { return nil }
        return round
    }

    /// Makes the next turn call `runVerifier`.
    func wakeVerifier() {
        verifier.nextDue = .zero
        leasesDue = .zero
    }

    /// Starts the scheduled verifications, ends those that are complete, and continues repairs.
    func runVerifier() {
        var schedule = verifier.schedule
        let ranges = replicas.map(\.descriptor.id)
        for range in schedule.takeDue(among: ranges, at: steadyTime) {
            _ = beginVerification(of: range, now: now, wallTime: wallTime)
        }
        verifier.schedule = schedule
        var due = schedule.wait(for: ranges, at: steadyTime).map { now + $0 } ?? .distantFuture
        for replica in replicas {
            finishIfComplete(replica)
            due = min(due, round(of: replica)?.deadline ?? .distantFuture)
        }
        verifier.nextDue = min(due, continueRepairs())
    }

    func receiveVerification(_ body: RawSpan, from sender: WorkerAddress) throws(ByteShortage) {
        switch try VerificationMessage(body) {
        case .checksum(let range, let id, let member, let result):
            guard let replica = replicaByID[range], round(of: replica)?.id == id,
                replica.members.nodes.contains(where: {
                    $0.replica.rawValue == member && $0.node == sender.node
                })
            else { return }
            verifier.rounds[range]?.record(result, of: member, from: sender)
            if sender == address { verifier.rounds[range]?.recordOwnResponse(at: now) }
        case .report(let report):
            guard let replica = replicaByID[report.range] else { return }
            verifier.reports[report.range] = report
            beginRepair(of: replica, after: report)
        case .retire: throw ByteShortage()
        }
        wakeVerifier()
    }

    private func finishIfComplete(_ replica: RangeReplica) {
        guard let round = round(of: replica) else { return }
        // Front nodes have copied their replica from one leader, and must not outvote the others.
        let isComplete = round.hasAllResponses(of: replica.members) {
            $0 != address.node && nodeRegistry[$0]?.isOver == true || nodeRegistry.isFront($0)
        }
        guard isComplete || round.deadline <= now else { return }
        let range = replica.descriptor.id
        let report = VerificationReport(
            range: range, startedAt: round.startedAt, logIndex: round.logIndex,
            replicas: round.replicas(of: replica.members).filter { !nodeRegistry.isFront($0.node) },
            canSpare: { canSpare($0) { _ in true } })
        verifier.rounds[range] = nil
        verifier.reports[range] = report
        verifier.counters.count(report)
        for receiver in [address] + round.senders.filter({ $0 != address }) {
            VerificationMessage.report(report).send(to: receiver, sendBuffer)
        }
    }
}
