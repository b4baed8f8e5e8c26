import Base
import RangeAPI

/// Wills are stored with the connection and published exactly once, through the outbox.
///
/// | event | will without delay | will with delay |
/// |---|---|---|
/// | DISCONNECT 0x00 | deleted | deleted |
/// | connection lost, session persists | published | published after the delay |
/// | connection lost, session ends with it | published | published |
/// | taken over, resumed | published | deleted |
/// | taken over, clean start | published | published |
/// | session expires while delayed | | published |
///
/// A will is *postponed* when its node shuts down gracefully. A postponed will outlives its
/// session. It is deleted if the same user connects with the client ID. Otherwise it is dispatched,
/// and the worker that gets it looks for that client under another ID; see `WillSearch`.
/// The delay starts again after an outage, so that downtime does not count against the client.
extension InboxMachine {
    /// A deadline that is overdue by more than this many milliseconds is assumed to have
    /// become due while the range was down.
    static let missedAfter: UInt64 = 1_000

    /// Returns the will delay, capped by how long the session outlives its connection.
    private func effectiveDelay(_ index: Int32, _ will: WillState) -> UInt32 {
        let session = sessions[index]
        return session.pointee.kind == .stored
            ? min(will.delaySeconds, session.pointee.expirySeconds) : 0
    }

    /// Publishes or discards the previous connection's will when another connection attaches to the
    /// session. Returns whether the connection has cancelled a postponed will.
    func settleWillAtTakeover(
        _ index: Int32, _ command: AttachCommand, _ position: ApplyPosition,
        _ output: MachineOutput
    ) -> Bool {
        guard let will = sessions[index].pointee.bytes.will else { return false }
        if sessions[index].pointee.isConnected, position.version.storesWillContext {
            // The client is back before the sweep of its fenced node has reached it.
            let old = connections[pointer: sessions[index].pointee.connection].pointee
            if let fence = fence(of: old) {
                sessions[index].pointee.bytes.will?.cause = .nodeLost(old.epoch, at: fence.time)
            }
        }
        let isDue =
            will.isPostponed
            ? !command.principal.elementsEqual(sessions[index].pointee.bytes.principal)
            : command.cleanStart || will.dueAt == 0 && effectiveDelay(index, will) == 0
        if isDue {
            publishWill(index, position, output)
        } else {
            discardWill(index, output)
        }
        return will.isPostponed && !isDue
    }

    func settleWillAtDetach(
        _ index: Int32, _ reason: DetachReason, _ position: ApplyPosition, _ output: MachineOutput
    ) -> WillOutcome {
        guard let will = sessions[index].pointee.bytes.will else { return .none }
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
            delayWill(index, seconds: delay)
            return .delayed
        }
    }

    private func delayWill(_ index: Int32, seconds: UInt32) {
        let dueAt = time.advanced(bySeconds: UInt64(seconds)).milliseconds
        sessions[index].pointee.bytes.will?.dueAt = dueAt
    }

    /// Marks the will of a connection that is about to be detached as postponed.
    func postponeWill(_ index: Int32, seconds: UInt16) {
        guard var will = sessions[index].pointee.bytes.will else { return }
        will.delaySeconds = max(UInt32(seconds), effectiveDelay(index, will))
        will.isPostponed = true
        sessions[index].pointee.bytes.will = will
    }

    /// Restarts the delay of a postponed will after an outage. Returns whether the record has such
    /// a will.
    func renewPostponedWill(_ index: Int32, _ output: MachineOutput) -> Bool {
        guard let will = sessions[index].pointee.bytes.will, will.isPostponed else { return false }
        delayWill(index, seconds: will.delaySeconds)
        sessions[index].pointee.bytes.will?.wasMissed = false
        putMeta(index, output)
        return true
    }

    /// Publishes a will that is due. If a postponed will became due while the range was down, its
    /// delay is restarted once instead. The caller writes the meta row.
    func settleDueWill(_ index: Int32, _ position: ApplyPosition, _ output: MachineOutput) {
        guard let will = sessions[index].pointee.bytes.will else { return }
        guard will.isPostponed, !will.wasMissed, time.milliseconds > will.dueAt + Self.missedAfter
        else { return publishWill(index, position, output) }
        delayWill(index, seconds: will.delaySeconds)
        sessions[index].pointee.bytes.will?.wasMissed = true
    }

    /// Stores the will of a connection; the caller writes the meta row.
    func putWill(_ index: Int32, _ will: StoredWill, _ output: MachineOutput) {
        let number = nextNumber(index)
        let stored = WillState(
            number: number, delaySeconds: will.delaySeconds, dueAt: 0,
            byteCount: UInt32(will.record.count))
        setWill(stored, of: index)
        beginKey(index, .will, number)
        beginValue()
        value.append(will.record)
        insert(output)
    }

    func discardWill(_ index: Int32, _ output: MachineOutput) {
        guard let will = sessions[index].pointee.bytes.will else { return }
        beginKey(index, .will, will.number)
        delete(output)
        setWill(nil, of: index)
    }

    /// Turns the will into an outbox entry that refers to the will's row. The caller writes the
    /// meta row.
    func publishWill(_ index: Int32, _ position: ApplyPosition, _ output: MachineOutput) {
        guard let will = sessions[index].pointee.bytes.will else { return }
        setWill(nil, of: index)
        let session = sessions[index]
        workSummary.wills.add(1, tenant: session.pointee.tenant, bucket: session.pointee.bucket)
        appendOutbox(
            index, willNumber: will.number, byteCount: will.byteCount, record: nil,
            cause: will.cause, position,
            output)
    }

    /// Allocates the next number for an intent or will of a record.
    func nextNumber(_ index: Int32) -> UInt64 {
        let session = sessions[index]
        defer { session.pointee.nextNumber += 1 }
        return session.pointee.nextNumber
    }
}
