import Base
import Inbox
import KV
import MQTT
import Policy

/// Applies backpressure to the publishers of a clean session whose queue is nearly full.
///
/// The message is always queued; only its acknowledgement is delayed. A publisher on another worker
/// is notified through `deliveryDeferred` and `deliveryFinished`. A subscriber that delays an
/// acknowledgement for longer than `SlowConsumerTimeoutSeconds` is disconnected.
extension Worker {
    /// Whether a session's queue accepts a QoS 1 or 2 message. If the tenant's policy slows
    /// publishers, the queue may exceed its limits by the headroom, to make room for their
    /// in-flight publishes.
    func acceptsQueued(_ session: UnsafeMutablePointer<Session>, adding size: Int) -> Bool {
        let tenant = tenants[session.pointee.tenant]
        guard tenant.pointee.settings.slowConsumerPolicy.slowsPublishers else {
            return !isQueueFull(session, adding: size)
        }
        return session.pointee.windows.queue.count - Int(InboxLimits.headroomMessages)
            < tenant.pointee.settings.sessionQueueMessagesMax
            && session.pointee.windows.queue.byteCount + size - Int(InboxLimits.headroomBytes)
                <= tenant.pointee.settings.sessionQueueBytesMax
    }

    /// Called after the message has entered the session's queue. Delays the message's
    /// acknowledgement if the queue is nearly full.
    func delayPublisherIfNearlyFull(
        _ message: borrowing Message, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        // Never delay a client for its own queue: it may not consume while it waits for its
        // acknowledgement.
        guard isNearlyFull(session), message.publisherHash != session.pointee.publisherHash else {
            return
        }
        reportSlowConsumer(session)
        let ref = ref(session, index)
        let delays = backpressure.cleanSessions[ref] ?? CleanSessionDelays()
        let acknowledgement = backpressure.current ?? DelayedAcknowledgement()
        backpressure.current = acknowledgement
        delays.add(
            acknowledgement, backlog: session.pointee.windows.queue.count,
            deadline: acknowledgementDeadline(session.pointee.tenant))
        guard delays.timer == .none else { return }
        backpressure.cleanSessions[ref] = delays
        session.pointee.flags.insert(.delaysPublishers)
        checkDelays(session, index)
    }

    private func isNearlyFull(_ session: UnsafeMutablePointer<Session>) -> Bool {
        let tenant = tenants[session.pointee.tenant]
        guard tenant.pointee.settings.slowConsumerPolicy.slowsPublishers else { return false }
        let messagesMax = UInt64(tenant.pointee.settings.sessionQueueMessagesMax)
        let bytesMax = UInt64(tenant.pointee.settings.sessionQueueBytesMax)
        let bytes = session.pointee.windows.queue.byteCount
        return session.pointee.windows.queue.count > InboxLimits.nearlyFull(messagesMax)
            || bytes > InboxLimits.nearlyFull(bytesMax)
            || bytes > tenant.pointee.settings.cleanSessionBacklogBytes
            || overload.pressure != .none && bytes > WorkerLimits.backlogBytesUnderPressure
    }

    /// Whether a queue is large while its client is silent or its publishers are not slowed.
    func hasUncheckedBacklog(_ session: UnsafeMutablePointer<Session>) -> Bool {
        guard session.pointee.windows.queue.byteCount > WorkerLimits.backlogBytesUnderPressure
        else { return false }
        return now - session.pointee.lastReceived > WorkerLimits.backlogSilenceMax
            || !tenants[session.pointee.tenant].pointee.settings.slowConsumerPolicy.slowsPublishers
    }

    /// The deadline for an acknowledgement whose delay starts now. The margin covers the round trip
    /// to the publisher.
    func acknowledgementDeadline(_ tenant: TenantSlot) -> Instant {
        let timeout = tenants[tenant].pointee.settings.slowConsumerTimeoutSeconds * 1_000
        return now + .milliseconds(timeout - min(timeout / 10, WorkerLimits.timeoutMarginMax))
    }

    /// Takes the acknowledgement that the last delivery delayed, if any. The caller must then call
    /// `seal`.
    @inline(__always)
    func takeDelayedAcknowledgement() -> DelayedAcknowledgement? {
        guard let acknowledgement = backpressure.current else { return nil }
        backpressure.current = nil
        return acknowledgement
    }

    /// Called when the message has reached all of its receivers on this worker. `end` identifies
    /// what to notify when the delay ends.
    func seal(_ acknowledgement: DelayedAcknowledgement, _ end: FanOutEnd) {
        acknowledgement.end = end
        release(acknowledgement)
    }

    private func release(_ acknowledgement: DelayedAcknowledgement) {
        acknowledgement.remaining -= 1
        if acknowledgement.remaining == 0 { backpressure.due.append(acknowledgement) }
    }

    /// Records that `count` messages have left the queue of a session that delays publishers.
    func recordDequeued(_ count: Int, _ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard let delays = backpressure.cleanSessions[ref(session, index)] else { return }
        delays.recordConsumed(count) { release($0) }
        if delays.deadline == nil || session.pointee.windows.queue.isEmpty {
            endDelays(session, index)
        }
    }

    /// Releases every acknowledgement that the session delays, because it has caught up or is
    /// closing.
    func endDelays(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard session.pointee.flags.contains(.delaysPublishers) else { return }
        session.pointee.flags.remove(.delaysPublishers)
        guard let delays = backpressure.cleanSessions.removeValue(forKey: ref(session, index))
        else { return }
        timers.cancel(delays.timer)
        delays.releaseAll { release($0) }
    }

    /// Disconnects the session if its oldest delay has reached the deadline. Otherwise sets the
    /// timer.
    func checkDelays(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard let delays = backpressure.cleanSessions[ref(session, index)],
            let deadline = delays.deadline
        else { return }
        // After a stall of this worker, the client's acknowledgements may still be unread.
        let due = max(deadline, timeoutsDeferredUntil)
        guard now < due else { return disconnectSlowConsumer(.slowConsumer, session, index) }
        delays.timer = timers.schedule(
            at: due, token: connectionToken(session, index), kind: TimerKind.cleanDelays.rawValue)
    }

    /// Sends the acknowledgements that are no longer delayed by any queue. Called at the end of the
    /// turn.
    func sendDueAcknowledgements() {
        while !backpressure.due.isEmpty {
            let due = backpressure.due
            backpressure.due = []
            for acknowledgement in due { endFanOut(acknowledgement.end) }
        }
    }

    /// Disconnects a subscriber with reason code 0x97. `cause` is `slowConsumer` or `queueFull`.
    func disconnectSlowConsumer(
        _ cause: OwnerEvictMessage.Reason, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        let explanation =
            cause == .slowConsumer
            ? EventCause(
                "the subscriber is too slow: its queue is nearly full, and a publisher has waited "
                    + "for it until the timeout", "SlowConsumerTimeoutSeconds", "SessionInboxSize",
                "SessionQueueBytes", "CleanSessionBacklogBytes")
            : DropReason.overflow.cause
        disconnect(
            session, index, .quotaExceeded,
            .disconnect(.resourceThrottled(reason: "slow consumer")),
            because: explanation)
    }
}
