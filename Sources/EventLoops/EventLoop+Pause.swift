import Base
import CLinux

/// The pause between two polls of the sockets, and the events that interrupt it. See `WakeUpLimit`.
extension EventLoop {
    /// Sets the least time between two polls of an idle loop's sockets. Timers and
    /// `requestTurn(by:)` may then be late by that much. Zero ends the limit.
    package func limitWakeUps(to interval: Duration) {
        state.pointee.wakeUps.interval = interval
        if state.pointee.wakeUps.isActive, state.pointee.pausePoller == nil {
            state.pointee.pausePoller = PausePoller(poller.kind, handle)
        }
    }

    /// False in a turn that has interrupted a pause, and so has not seen the latest input.
    package var hasPolled: Bool { state.pointee.hasPolled }

    /// Lets the mail of this turn interrupt the pauses of its receivers.
    package func markMailUrgent() { state.pointee.isMailUrgent = true }

    /// Waits for the rest of the interval. Returns true if a completed write or urgent mail needs a
    /// turn before that. The loop is not marked as asleep, so other mail does not wake it.
    @inline(never)
    func pause() -> Bool {
        // The output of the last turn must leave first. Sending it may take much of the interval.
        if case .uring(let poller) = poller { poller.submit() }
        var time = pauseLeft
        guard time > 0 else { return false }
        counters.pauses += 1
        guard state.pointee.pausePoller != nil else {
            apus_pause(time)
            return false
        }
        defer { handle.expectUrgentMail() }
        while time > 0 {
            if state.pointee.wakeUps.allowsMailTurn, findsUrgentMail() {
                state.pointee.wakeUps.recordMailTurn()
                return true
            }
            state.pointee.pausePoller?.wait(time)
            if takePausedWrite() { return true }
            time = pauseLeft
        }
        return false
    }

    var hasPausedWrite: Bool { state.pointee.pausePoller?.isWriting == true }

    /// Completes the write on the `PausePoller`. Returns false if there is no result.
    @discardableResult @inline(never)
    func takePausedWrite() -> Bool {
        guard let result = state.pointee.pausePoller?.takeWriteResult() else { return false }
        completeWrite(result)
        return true
    }

    private var pauseLeft: Int64 {
        state.pointee.wakeUps.pause(at: System.now, reads: state.pointee.counters.reads)
    }

    /// If there is none, the next urgent mail wakes the `PausePoller`.
    private func findsUrgentMail() -> Bool {
        handle.prepareToPause() && mailbox.hasArrivals || handle.hasPendingSignals
    }
}
