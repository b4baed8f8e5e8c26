import Base

/// What a loop waits for between its turns.
extension EventLoop: WorkSource {
    /// Sets the least time between two polls of an idle loop's sockets. Timers and
    /// `requestTurn(by:)` may then be late by that much. Zero ends the limit.
    package func limitWakeUps(to interval: Duration) { state.pointee.wakeUps.interval = interval }

    /// Lets a connection's input wait for the loop's next wake-up, or for 1 ms at most. The loop
    /// wakes that often until no connection is deferred, and the handler must defer only a few.
    package func deferInput(_ connection: ConnectionID, _ isDeferred: Bool) {
        guard let record = findOpen(connection) else { return }
        guard isDeferred else { return endDeferral(connection.index) }
        guard !state.pointee.deferred.contains(connection),
            poller.beginDeferral(record.pointee.descriptor, connection)
        else { return }
        state.pointee.deferred.append(connection)
    }

    /// Called before a connection closes or leaves the loop.
    func endDeferral(_ index: Int32) {
        guard let position = state.pointee.deferred.firstIndex(where: { $0.index == index })
        else { return }
        let id = state.pointee.deferred.remove(at: position)
        if !poller.endDeferral(table[index].pointee.descriptor, id) {
            beginClose(index, .closedByUs, flush: false)
        }
    }

    /// False in a turn that has not seen the latest input, such as one that interrupts a pause.
    package var hasPolled: Bool { state.pointee.hasPolled }

    /// Lets the mail of this turn interrupt the pauses of its receivers.
    package func markMailUrgent() { state.pointee.isMailUrgent = true }

    var hasWork: Bool {
        wantsTurn || isStopping || !state.pointee.reads.isEmpty || !state.pointee.writes.isEmpty
            || !drained.isEmpty
            || !closing.isEmpty || timers.hasDue || mailbox.draftCount > 0 && !mailbox.isBlocked
    }

    var hasMail: Bool { handle.hasPendingSignals || mailbox.hasArrivals }
    var isMailBlocked: Bool { mailbox.isBlocked }
    var nextDeadline: Instant { min(timers.nextDeadline, state.pointee.turnDeadline) }
    var readCount: UInt64 { state.pointee.counters.reads }
    var pendingWrite: WriteRing? { state.pointee.pendingWrite }

    func poll(_ nanoseconds: Int64) { poller.wait(nanoseconds) }
    func recordPause() { counters.pauses += 1 }
}
