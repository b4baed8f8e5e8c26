import Base
import Inbox
import KV
import MQTT

/// Commits the client's acknowledgements of a persistent session's queue entries to the inbox.
///
/// A PUBACK may wait for a later write; see `HeldAcknowledgements`. Every other acknowledgement is
/// proposed in its own turn, together with the session's PUBACKs. `ConnectionHandler+Close`
/// proposes what is left when the connection ends.
extension Deliverer {
    /// The stage of the QoS exchange that the client has acknowledged.
    enum StoredAcknowledgement {
        case puback
        /// PUBCOMP, or a PUBREC that refuses the message.
        case finished
        case received
    }

    func acknowledgeStored(
        _ sequence: UInt64, _ kind: StoredAcknowledgement, _ session: SessionHandle
    ) {
        guard let stored = session.pointee.stored else { return }
        if stored.isDownloading, let download = stored.download, download.sequence == sequence {
            download.earlyAcknowledgement = kind
            CoverageMark.earlyAcknowledgement.reach()
            return
        }
        switch kind {
        case .puback, .finished:
            let size = stored.openSizes.remove(sequence) ?? 0
            finishStored(sequence, size: size, mayWait: kind == .puback, session)
        case .received:
            stored.unreleased.append(sequence)
            stored.acknowledgements.append(
                AcknowledgeCommand.Entry(sequence: sequence, kind: .pubrecReceived))
            stored.marks.insert(.urgent)
            markAcknowledging(session)
        }
    }

    func finishStored(
        _ sequence: UInt64, size: Int, mayWait: Bool = false, _ session: SessionHandle
    ) {
        guard let stored = session.pointee.stored else { return }
        stored.messagesFinished += 1
        services.callUp { $0.resumeReplays(session) }
        if !stored.transferred.isEmpty {
            let oldest = stored.transferred.removeFirst()
            oldest.membership.finishedCount += 1
            services.groupAcknowledgements.add(oldest.membership, oldest.sequence, .acknowledged)
        }
        stored.bytesFinished += size
        // Sequence 0 marks a message that was not stored. The inbox needs no acknowledgement for
        // it, but it used credit like any other.
        if sequence != 0 {
            stored.finished.messages += 1
            stored.finished.bytes += size
            stored.acknowledgements.append(
                AcknowledgeCommand.Entry(sequence: sequence, kind: .acknowledged))
            if !mayWait { stored.marks.insert(.urgent) }
        }
        markAcknowledging(session)
    }

    /// Has the session's acknowledgements and credit reviewed at the end of the turn.
    func markAcknowledging(_ session: SessionHandle) {
        guard let stored = session.pointee.stored, !stored.marks.contains(.due) else {
            return
        }
        stored.marks.insert(.due)
        acknowledging.add(session.ref)
    }

    /// Proposes one command for each session whose acknowledgements cannot wait, and holds the
    /// others. Called at the end of the turn.
    @inline(__always)
    func flushAcknowledgements() {
        guard !acknowledging.due.isEmpty else { return }
        for ref in acknowledging.due { flushAcknowledgements(of: ref) }
        acknowledging.removeDue()
    }

    /// Has the acknowledgements that a range has refused in this turn proposed in the next.
    @inline(__always)
    func retryRefusedAcknowledgements() { acknowledging.endTurn() }

    /// Also grants more credit if the session has used half of it, even if only for QoS 0.
    private func flushAcknowledgements(of ref: SessionRef) {
        guard let session = services.find(ref), let stored = session.pointee.stored else { return }
        stored.marks.remove(.due)
        let messagesLeft = stored.messagesGranted - stored.messagesFinished
        let isCreditLow =
            messagesLeft <= session.pointee.creditMessages(services.tenants) / 2
            || stored.finished.bytes >= session.pointee.creditBytes(services.tenants) / 2
        if isCreditLow || !mayHoldAcknowledgements(stored, session) {
            proposeAcknowledgements(stored, session, ref)
        } else if !stored.acknowledgements.isEmpty, !stored.marks.contains(.held) {
            holdAcknowledgements(stored, session, ref)
        }
        renewCredit(stored, session)
    }

    /// A replay of retained messages continues only when acknowledgements are committed.
    private func mayHoldAcknowledgements(_ stored: StoredState, _ session: SessionHandle) -> Bool {
        !stored.marks.contains(.urgent) && !services.replays.hasWaitingForClient(session)
            && HeldAcknowledgements.mayHold(stored.finished, in: stored.limits)
    }

    private func holdAcknowledgements(
        _ stored: StoredState, _ session: SessionHandle, _ ref: SessionRef
    ) {
        let bucket = services.bucket(of: session)
        guard
            let range = InboxKeys.withRoutingKey(bucket, { client.range(.inbox, at: $0) })
        else {
            return proposeAcknowledgements(stored, session, ref)
        }
        stored.marks.insert(.held)
        hold(.session(ref), in: range)
    }

    func hold(_ reader: HeldAcknowledgements.Reader, in range: RangeID) {
        proposeHeld(acknowledging.held.add(reader, in: range, &services.timers, now: services.now))
    }

    var mayHoldSessions: Bool { acknowledging.held.mayHoldSessions }

    /// Proposes the held acknowledgements that can share a write of this turn.
    @inline(never)
    func releaseHeldAcknowledgements() {
        client.forEachRangeWithNewCommands { range in
            proposeHeld(acknowledging.held.release(withCommandsTo: range, now: services.now))
        }
    }

    func heldAcknowledgementsTimerFired() {
        proposeHeld(acknowledging.held.timerFired(&services.timers, now: services.now))
    }

    private func proposeHeld(_ released: [HeldAcknowledgements.Reader]) {
        for reader in released {
            switch reader {
            case .session(let ref):
                guard let session = services.find(ref), let stored = session.pointee.stored else {
                    continue
                }
                stored.marks.remove(.held)
                proposeAcknowledgements(stored, session, ref)
            case .member(let membership):
                membership.marks.remove(.held)
                services.callUp { $0.flushAcknowledgements(of: membership) }
            }
        }
    }

    private func proposeAcknowledgements(
        _ stored: StoredState, _ session: SessionHandle, _ ref: SessionRef
    ) {
        guard !stored.acknowledgements.isEmpty else { return }
        let name = services.sessionName(session)
        let entries = stored.acknowledgements
        stored.acknowledgements.removeAll(keepingCapacity: true)
        let received = entries.filter { $0.kind == .pubrecReceived }.map(\.sequence)
        let command = AcknowledgeCommand(
            tenant: name.tenant,
            items: [
                AcknowledgeCommand.Item(
                    clientID: name.clientID, ownerEpoch: session.pointee.ownerEpoch,
                    entries: entries)
            ])
        let accepted = services.propose(
            .inbox, InboxKeys.routingKey(name),
            .acknowledge(ref, received: received, stored.finished)
        ) { InboxCommand.acknowledge(command).encode(into: &$0) }
        if accepted {
            stored.finished = FinishedEntries()
            stored.commands.proposed &+= 1
            stored.marks.remove(.urgent)
        } else {
            // The range accepts no commands right now, so keep the acknowledgements for the next
            // turn.
            stored.acknowledgements = entries + stored.acknowledgements
            stored.marks.insert(.urgent)
            acknowledging.retryNextTurn(ref)
        }
    }

    /// Handles the result of an acknowledge command, and sends PUBREL for each committed PUBREC. If
    /// the command was not committed, disconnects the client. Its next connection resumes every
    /// exchange from the state in the inbox.
    func acknowledged(
        _ sequences: [UInt64], _ finished: FinishedEntries, _ result: BatchResult?,
        _ session: SessionHandle
    ) {
        guard result?.statuses.first == .ok else {
            services.metrics[.outcomesUnknown] &+= 1
            services.disconnect(
                session, .serverBusy,
                .disconnect(.inboxTransientError(reason: "acknowledgement")))
            return
        }
        guard let stored = session.pointee.stored else { return }
        defer { stored.compact() }
        stored.commands.committed &+= 1
        stored.depthEstimate.finish(finished)
        services.callUp { $0.resumeReplays(session) }
        // Responses may arrive out of order, but PUBREL must keep the order of PUBREC
        // [MQTT-4.6.0-4].
        stored.committed.formUnion(sequences)
        while let sequence = stored.unreleased.first,
            stored.committed.remove(sequence) != nil
        {
            stored.unreleased.removeFirst()
            guard session.pointee.windows.completeReceived(sequence) else { continue }
            services.sendAcknowledgement(
                .pubrel, session, packetID: OutboundWindow.packetID(of: sequence),
                reasonCode: .success)
        }
    }
}
