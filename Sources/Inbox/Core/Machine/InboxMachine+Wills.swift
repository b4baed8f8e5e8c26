import Base
import KV

/// Wills: kept with the connection, published through the outbox, exactly once.
///
/// | event | will without delay | will with delay |
/// |---|---|---|
/// | DISCONNECT 0x00 | deleted | deleted |
/// | connection lost, session lives on | published | published after the delay |
/// | connection lost, session ends with it | published | published |
/// | taken over, resumed | published | deleted |
/// | taken over, clean start | published | published |
/// | session expires while delayed | | published |
///
/// A will is *postponed* when its node shuts down in good order. It then outlives its session, is
/// deleted when the same user connects with the client id, and is published otherwise. The wait
/// starts again after a restart, so that downtime does not count against the client.
extension InboxMachine {
    /// A postponed will that is this many milliseconds overdue fell due while the range was down.
    private static let missedAfter: UInt64 = 1_000

    /// The delay counts only as long as the session lives on without its connection.
    private func effectiveDelay(_ index: Int32, _ will: SessionExtras.Will) -> UInt32 {
        let session = sessions[index]
        return session.pointee.kind == .stored
            ? min(will.delaySeconds, session.pointee.expirySeconds) : 0
    }

    /// Another connection takes the session while there is a will of the one before.
    func settleWillAtTakeover(
        _ index: Int32, _ command: AttachCommand, _ position: ApplyPosition,
        _ output: MachineOutput
    ) {
        guard let will = sessions[index].pointee.extras?.will else { return }
        let isDue =
            will.isPostponed
            ? !command.principal.elementsEqual(sessions[index].pointee.bytes.principal)
            : command.cleanStart || will.dueAt == 0 && effectiveDelay(index, will) == 0
        if isDue {
            publishWill(index, position, output)
        } else {
            discardWill(index, output)
        }
    }

    func settleWillAtDetach(
        _ index: Int32, _ reason: DetachReason, _ position: ApplyPosition, _ output: MachineOutput
    ) -> WillOutcome {
        guard let extras = sessions[index].pointee.extras, let will = extras.will else {
            return .none
        }
        switch reason {
        case .discardWill:
            discardWill(index, output)
            return .discarded
        case .willNow:
            publishWill(index, position, output)
            return .published
        case .connectionLost:
            let delay = will.isPostponed ? will.delaySeconds : effectiveDelay(index, will)
            if delay == 0 {
                publishWill(index, position, output)
                return .published
            }
            extras.will?.dueAt = time.advanced(bySeconds: UInt64(delay)).milliseconds
            return .delayed
        }
    }

    /// Marks the will of a connection that is about to be detached as postponed.
    func postponeWill(_ index: Int32, seconds: UInt16) {
        guard let extras = sessions[index].pointee.extras, let will = extras.will else { return }
        extras.will?.delaySeconds = max(UInt32(seconds), effectiveDelay(index, will))
        extras.will?.isPostponed = true
    }

    /// A node has restarted or died: the wait of a postponed will begins again. Returns whether
    /// the record has such a will.
    func renewPostponedWill(_ index: Int32, _ output: MachineOutput) -> Bool {
        guard let extras = sessions[index].pointee.extras, let will = extras.will,
            will.isPostponed
        else { return false }
        extras.will?.dueAt = time.advanced(bySeconds: UInt64(will.delaySeconds)).milliseconds
        extras.will?.wasMissed = false
        putMeta(index, output)
        return true
    }

    /// Publishes a will whose time has come; the caller writes the meta row.
    func settleDueWill(_ index: Int32, _ position: ApplyPosition, _ output: MachineOutput) {
        guard let extras = sessions[index].pointee.extras, let will = extras.will else { return }
        guard will.isPostponed, !will.wasMissed, time.milliseconds > will.dueAt + Self.missedAfter
        else { return publishWill(index, position, output) }
        extras.will?.dueAt = time.advanced(bySeconds: UInt64(will.delaySeconds)).milliseconds
        extras.will?.wasMissed = true
    }

    /// Stores the will of a connection; the caller writes the meta row.
    func putWill(_ index: Int32, _ will: StoredWill, _ output: MachineOutput) {
        let number = nextNumber(index)
        extras(index).will = SessionExtras.Will(
            number: number, delaySeconds: will.delaySeconds, dueAt: 0,
            byteCount: UInt32(will.record.count))
        beginKey(index, .will, number)
        beginValue()
        value.append(will.record)
        insert(output)
    }

    func discardWill(_ index: Int32, _ output: MachineOutput) {
        guard let extras = sessions[index].pointee.extras, let will = extras.will else { return }
        beginKey(index, .will, will.number)
        delete(output)
        extras.will = nil
    }

    /// The will becomes an outbox entry, which refers to its row; the caller writes the meta row.
    func publishWill(_ index: Int32, _ position: ApplyPosition, _ output: MachineOutput) {
        guard let extras = sessions[index].pointee.extras, let will = extras.will else { return }
        extras.will = nil
        appendOutbox(
            index, willNumber: will.number, byteCount: will.byteCount, record: nil, position,
            output)
    }

    /// Numbers intents and wills of a record.
    func nextNumber(_ index: Int32) -> UInt64 {
        let session = sessions[index]
        defer { session.pointee.nextNumber += 1 }
        return session.pointee.nextNumber
    }
}
