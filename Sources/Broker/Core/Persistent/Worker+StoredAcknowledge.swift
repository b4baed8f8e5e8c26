import Base
import Inbox
import MQTT

/// What the client acknowledges of a stored session's queue, on its way into the inbox.
extension Worker {
    /// How far the client's acknowledgement of an entry went.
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
            let size = stored.openSizes.removeValue(forKey: sequence) ?? 0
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
        // The inbox does not have what was not stored; but it used up credit like the rest.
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

    /// End of turn: one command for each session that acknowledged something, and more credit for
    /// those that have used half of theirs, be it for QoS 0.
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
            // The range takes nothing now: keep them for the next turn.
            stored.acknowledgements = entries + stored.acknowledgements
            acknowledging.retryNextTurn(ref)
        }
    }

    /// PUBREC is committed: PUBREL may be sent, and is owed from now on. Without a commit the
    /// connection ends: its next one finds every exchange where the inbox has it.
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
        // Answers may overtake each other; PUBREL keeps the order of PUBREC [MQTT-4.6.0-4].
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
