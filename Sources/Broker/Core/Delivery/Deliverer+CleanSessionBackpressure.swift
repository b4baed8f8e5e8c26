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
extension Deliverer {
    /// Called after the message has entered the session's queue. Delays the message's
    /// acknowledgement if the queue is nearly full.
    func delayPublisherIfNearlyFull(_ message: borrowing Message, _ session: SessionHandle) {
        let policy = services.tenants.queuePolicy(session.pointee.tenant)
        // Never delay a client for its own queue: it may not consume while it waits for its
        // acknowledgement.
        guard
            policy.isNearlyFull(
                session,
                pressure: services.output.memory.isFull(session.pointee.tenant)
                    ? .high : services.overload.pressure),
            message.publisherHash != session.pointee.publisherHash
        else { return }
        services.reportSlowConsumer(session)
        if services.isolation.isIsolated(session, policy, now: services.now) {
            return services.cleanBackpressure.disconnectLater(
                session.ref, because: .subscriberIsolated)
        }
        if policy.isolates {
            services.isolation.delayers.insert(SubscriberKey(session), now: services.now)
        }
        let deadline = policy.acknowledgementDeadline(from: services.now)
        if services.cleanBackpressure.delay(for: session, deadline: deadline) {
            checkDelays(session)
        }
    }

    /// Disconnects the session if its oldest delay has reached the deadline. After a stall of this
    /// worker, the client's acknowledgements may still be unread, so the deadline is deferred.
    func checkDelays(_ session: SessionHandle) {
        if services.cleanBackpressure.isOverdue(
            session, now: services.now, notBefore: services.timeoutsDeferredUntil, &services.timers)
        {
            disconnectSlowConsumer(session, because: .publisherTimedOut)
        }
    }

    /// Disconnects the clients that were isolated, or whose queue overflowed, in this turn.
    func endSlowConsumers() {
        for (ref, cause) in services.cleanBackpressure.takeOverflowed() {
            CoverageMark.slowConsumerDisconnected.reach()
            services.withSession(ref) { disconnectSlowConsumer($0, because: cause) }
        }
    }

    /// Disconnects a subscriber with reason code 0x97.
    func disconnectSlowConsumer(_ session: SessionHandle, because cause: EventCause) {
        services.disconnect(
            session, .quotaExceeded, .disconnect(.resourceThrottled(reason: "slow consumer")),
            because: cause)
    }
}

extension EventCause {
    static let publisherTimedOut = EventCause(
        "the subscriber is too slow: its queue is nearly full, and a publisher has waited for it "
            + "until the timeout", "SlowConsumerTimeoutSeconds", "SessionInboxSize",
        "SessionQueueBytes", "CleanSessionBacklogBytes")
}
