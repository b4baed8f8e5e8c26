import Base

/// A replica's side of a verification: it has the state store compute a checksum of its state at
/// the index of the leader's entry, and keeps applying entries meanwhile.
extension RangeHost {
    /// Applies a `verify` item. It is alone in its entry, so the replica is at an entry boundary.
    func applyVerify(
        _ bytes: RawSpan, _ reader: inout ByteReader, from leader: WorkerAddress,
        _ replica: RangeReplica
    ) throws(ByteShortage) {
        let id = try VerificationID(bytes, reader: &reader)
        let range = replica.descriptor.id
        // Nobody waits for an entry of a process that has ended, which a restart may replay.
        let current = leader.node == address.node ? epoch : nodeRegistry[leader.node]?.epoch
        guard id.epoch >= current ?? id.epoch,
            let member = replica.members.replica(on: address.node)
        else { return }
        if leader == address, verifier.rounds[range]?.id == id {
            verifier.rounds[range]?.recordApplied(at: replica.logIndex)
        }
        let open = ReplicaVerifier.OpenChecksum(
            range: range, replicaNumber: replica.number, replica: member.rawValue, id: id,
            leader: leader)
        // The copying that follows a split changes rows outside the log.
        guard let storePort = checkpointer.storePort, !isStillCopying(),
            let ticket = verifier.open(open)
        else {
            sendBuffer.isMuted = false
            return respond(to: open, .unavailable)
        }
        storePort.computeChecksum(checksumRequest(of: replica), ticket: ticket)
    }

    /// Handles the store's response to `StateStorePort.computeChecksum`.
    package func completeChecksum(_ ticket: UInt64, _ result: ChecksumResult) {
        guard let open = verifier.close(ticket) else { return }
        // A snapshot may have replaced the rows before the store took its view of them.
        let replica = replicaByID[open.range]
        let isValid = replica?.number == open.replicaNumber && replica?.isFrozen == false
        respond(to: open, isValid ? result : .unavailable)
    }

    private func respond(to open: ReplicaVerifier.OpenChecksum, _ result: ChecksumResult) {
        VerificationMessage.checksum(open.range, open.id, replica: open.replica, result)
            .send(to: open.leader, sendBuffer)
    }

    private func checksumRequest(of replica: RangeReplica) -> ChecksumRequest {
        let range = replica.descriptor
        var compared = replica.machine.comparedState(at: replica.time)
        var summary = ByteWriter(capacity: 256)
        summary.append(lengthPrefixed32: compared.summary.span.bytes)
        summary.append(bigEndian: replica.appliedIndex)
        summary.append(bigEndian: replica.time.milliseconds)
        summary.append(bigEndian: range.boundaryVersion)
        for key in [range.bounds.start, range.bounds.end ?? []] {
            summary.append(lengthPrefixed32: key.span.bytes)
        }
        replica.lanes.encodeNumbers(into: &summary)
        compared.summary = summary.array
        var changes = checkpointer.copyChanges(of: range, among: replicas)
        // The store takes its view after that checkpoint.
        changes.checkpoint = nil
        return ChecksumRequest(
            range: range.id, bounds: AppliedState.stored(range.bounds, of: range.id.store),
            compared: compared, changes: changes)
    }
}
