import Base

/// Repairs the local replicas that a verification has found faulty.
///
/// A replica that differs is retired by the cluster loop: see `ConsensusMachine+Repairs`. Damaged
/// files hold the rows of several ranges, so their node discards its whole state store.
extension RangeHost {
    func beginRepair(of replica: RangeReplica, after report: VerificationReport) {
        let member = replica.members.replica(on: address.node)
        guard report.outcome == .repairing,
            let own = report.faulty.first(where: { $0.id == member })
        else { return }
        if own.result != .damaged {
            verifier.diverged[report.range] = report
        } else if verifier.damage == nil {
            verifier.damage = (report.range, now)
        }
    }

    /// Takes the next step of every repair, and returns when to call again.
    func continueRepairs() -> Instant {
        var due = discardStateIfPossible()
        guard let consensus, !verifier.diverged.isEmpty else { return due }
        for (_, report) in verifier.diverged.sorted(by: { $0.key < $1.key }) {
            VerificationMessage.retire(report).send(to: consensus, sendBuffer)
        }
        due = min(due, now + VerificationLimits.retirementRepeat)
        return due
    }

    /// Whether every range in which a node votes keeps a majority without it, and every voter of
    /// those ranges is alive.
    func canSpare(_ node: NodeID, isAlive: (NodeID) -> Bool) -> Bool {
        map.all.allSatisfy {
            !$0.voters.contains(node) || $0.voters.count >= 3 && $0.voters.allSatisfy(isAlive)
        }
    }

    /// Two nodes that discarded their state together could take the majority of every range with
    /// them. Each node therefore begins only at the start of its own time slot. By the next slot,
    /// the other nodes see that it is down or no longer votes, and wait until it is rebuilt.
    private func discardStateIfPossible() -> Instant {
        guard let damage = verifier.damage else { return .distantFuture }
        let nodes = nodeRegistry.nodes.filter { $0.value.standing != .gone }.keys.sorted()
            .filter { !nodeRegistry.isFront($0) }
        let slot = VerificationLimits.rebuildSlotMilliseconds
        let start = UInt64(nodes.firstIndex(of: address.node) ?? 0) * slot
        let period = UInt64(max(nodes.count, 1)) * slot
        let elapsed = (wallTime.milliseconds % period + period - start) % period
        // Wait a moment in any case, so that the operator's request gets its report.
        if elapsed < slot / 6, damage.since + .seconds(1) <= now,
            canSpare(address.node, isAlive: { nodeRegistry[$0]?.isOver == false })
        {
            verifier.damage = nil
            checkpointer.storePort?.discardState(damagedIn: damage.range)
            return .distantFuture
        }
        return now + .milliseconds(Int64(period - elapsed))
    }
}
