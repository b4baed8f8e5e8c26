import Base
import Inbox
import MQTT

/// Commits the client's acknowledgements of a persistent session's queue entries to the inbox.
extension Worker {
    /// The stage of the QoS exchange that the client has acknowledged.
    enum StoredAcknowledgement {
        case finished
        case received
    }

    func acknowledgeStored(
        _ sequence: UInt64, _ kind: StoredAcknowledgement,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        guard let stored = session.pointee.cold?.stored else { return }
        switch kind {
        case .finished:
            let size = stored.openSizes.remove(sequence) ?? 0
            finishStored(sequence, size: size, session, index)
        case .received:
            stored.unreleased.append(sequence)
            stored.acknowledgements.append(
                AcknowledgeCommand.Entry(sequence: sequence, kind: .pubrecReceived))
            markAcknowledging(session, index)
        }
    }

    func finishStored(
        _ sequence: UInt64, size: Int, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        guard let stored = session.pointee.cold?.stored else { return }
        stored.messagesFinished += 1
        resumeReplays(session)
        if !stored.transferred.isEmpty {
            let oldest = stored.transferred.removeFirst()
            oldest.membership.finishedCount += 1
            acknowledge(oldest.membership, oldest.sequence, .acknowledged)
        }
        stored.bytesFinished += size
        // Sequence 0 marks a message that was not stored. The inbox needs no acknowledgement for
        // it, but it used credit like any other.
        if sequence != 0 {
            stored.finished.messages += 1
            stored.finished.bytes += size
            stored.acknowledgements.append(
                AcknowledgeCommand.Entry(sequence: sequence, kind: .acknowledged))
        }
        markAcknowledging(session, index)
    }

    private func markAcknowledging(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard let stored = session.pointee.cold?.stored, !stored.isMarked else { return }
        stored.isMarked = true
        acknowledging.add(ref(session, index))
    }

    /// Proposes one command for each session that has acknowledged something. Also grants more
    /// credit to sessions that have used half of theirs, even if only for QoS 0. Called at the end
    /// of the turn.
    func flushAcknowledgements() {
        guard !acknowledging.due.isEmpty else { return }
        for ref in acknowledging.due {
            guard let session = find(ref), let stored = session.pointee.cold?.stored else {
                continue
            }
            proposeAcknowledgements(stored, session, ref)
            if session.pointee.flags.contains(.outputHeld) { continue }
            let messagesLeft = stored.messagesGranted - stored.messagesFinished
            let bytesLeft = stored.bytesGranted - stored.bytesFinished
            if messagesLeft <= creditMessages(session) / 2 || bytesLeft <= creditBytes(session) / 2
            {
                grantCredit(session, restarts: false)
            }
        }
        acknowledging.removeDue()
    }

    private func proposeAcknowledgements(
        _ stored: StoredState, _ session: UnsafeMutablePointer<Session>, _ ref: SessionRef
    ) {
        stored.isMarked = false
        guard !stored.acknowledgements.isEmpty else { return }
        let name = sessionName(session)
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
        let accepted = propose(
            .inbox, InboxKeys.routingKey(name),
            .acknowledge(ref, received: received, stored.finished)
        ) { InboxCommand.acknowledge(command).encode(into: &$0) }
        if accepted {
            stored.finished = FinishedEntries()
        } else {
            // The range accepts no commands right now, so keep the acknowledgements for the next
            // turn.
            stored.acknowledgements = entries + stored.acknowledgements
            acknowledging.retryNextTurn(ref)
        }
    }

    /// Handles the result of an acknowledge command, and sends PUBREL for each committed PUBREC. If
    /// the command was not committed, disconnects the client. Its next connection resumes every
    /// exchange from the state in the inbox.
    func acknowledged(
        _ sequences: [UInt64], _ finished: FinishedEntries, _ result: BatchResult?,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        guard result?.statuses.first == .ok else {
            metrics.outcomesUnknown &+= 1
            disconnect(
                session, index, .serverBusy,
                .disconnect(.inboxTransientError(reason: "acknowledgement")))
            return
        }
        guard let stored = session.pointee.cold?.stored else { return }
        stored.depthEstimate.finish(finished)
        resumeReplays(session)
        // Responses may arrive out of order, but PUBREL must keep the order of PUBREC
        // [MQTT-4.6.0-4].
        stored.committed.formUnion(sequences)
        while let sequence = stored.unreleased.first,
            stored.committed.remove(sequence) != nil
        {
            stored.unreleased.removeFirst()
            guard session.pointee.windows.completeReceived(sequence) else { continue }
            sendAcknowledgement(
                .pubrel, session, packetID: OutboundWindow.packetID(of: sequence),
                reasonCode: .success)
        }
    }
}
