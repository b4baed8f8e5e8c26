import Base
import Inbox
import KV
import MQTT
import Policy

/// Slows the publishers of a clean session whose queue is nearly full.
///
/// The message is always queued; only its acknowledgement waits. A publisher on another worker
/// learns of it by `deliveryDeferred` and `deliveryFinished`. A subscriber that delays an
/// acknowledgement beyond `SlowConsumerTimeoutSeconds` is disconnected.
extension Worker {
    /// Whether a queue accepts a QoS 1 or 2 message. Where publishers are slowed, their open
    /// publishes may exceed the limits by the headroom.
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

    /// The message has entered the session's queue: delays its acknowledgement if need be.
    func delayPublisherIfNearlyFull(
        _ message: borrowing Message, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        // A client that waits for its own acknowledgement may not consume in the meantime.
        guard isNearlyFull(session), message.publisherHash != session.pointee.publisherHash else {
            return
        }
        recordSlow(session)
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

    /// When an acknowledgement that is delayed now must be sent. The margin covers the way from
    /// and to the publisher.
    func acknowledgementDeadline(_ tenant: TenantSlot) -> Instant {
        let timeout = tenants[tenant].pointee.settings.slowConsumerTimeoutSeconds * 1_000
        return now + .milliseconds(timeout - min(timeout / 10, WorkerLimits.timeoutMarginMax))
    }

    /// The acknowledgement that the last delivery has delayed, if any. `seal` must follow.
    @inline(__always)
    func takeDelayedAcknowledgement() -> DelayedAcknowledgement? {
        guard let acknowledgement = backpressure.current else { return nil }
        backpressure.current = nil
        return acknowledgement
    }

    /// The message has reached all of its receivers on this worker; `end` says who waits for it.
    func seal(_ acknowledgement: DelayedAcknowledgement, _ end: FanOutEnd) {
        acknowledgement.end = end
        release(acknowledgement)
    }

    private func release(_ acknowledgement: DelayedAcknowledgement) {
        acknowledgement.remaining -= 1
        if acknowledgement.remaining == 0 { backpressure.due.append(acknowledgement) }
    }

    /// `count` messages have left the queue of a session that delays publishers.
    func recordDequeued(_ count: Int, _ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard let delays = backpressure.cleanSessions[ref(session, index)] else { return }
        delays.recordConsumed(count) { release($0) }
        if delays.deadline == nil || session.pointee.windows.queue.isEmpty {
            endDelays(session, index)
        }
    }

    /// The session delays nobody any more: it has caught up, or it ends.
    func endDelays(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard session.pointee.flags.contains(.delaysPublishers) else { return }
        session.pointee.flags.remove(.delaysPublishers)
        guard let delays = backpressure.cleanSessions.removeValue(forKey: ref(session, index))
        else { return }
        timers.cancel(delays.timer)
        delays.releaseAll { release($0) }
    }

    /// Disconnects the session if its oldest delay has reached the deadline, or sets the timer.
    func checkDelays(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard let delays = backpressure.cleanSessions[ref(session, index)],
            let deadline = delays.deadline
        else { return }
        // After a stall of this worker, the client's acknowledgements may still be unread.
        let due = max(deadline, silenceCountsFrom)
        guard now < due else { return disconnectSlowConsumer(.slowConsumer, session, index) }
        delays.timer = timers.schedule(
            at: due, token: connectionToken(session, index), kind: TimerKind.cleanDelays.rawValue)
    }

    /// End of turn: sends the acknowledgements that no queue delays any more.
    func sendDueAcknowledgements() {
        while !backpressure.due.isEmpty {
            let due = backpressure.due
            backpressure.due = []
            for acknowledgement in due { endFanOut(acknowledgement.end) }
        }
    }

    /// Disconnects a subscriber with 0x97, for `slowConsumer` or `queueFull`.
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
