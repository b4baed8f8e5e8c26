import Base
import Inbox
import MQTT
import Policy

/// Counts and logs the message drops that inboxes report.
extension Worker {
    /// Handles an inbox's report that it has dropped queued messages. Counts them by tenant and
    /// reason.
    func receiveDropped(_ body: RawSpan) {
        guard let dropped = body.withUnsafeBytes({ InboxDroppedMessage.decode($0) }),
            let name = dropped.session.tenant.withRawSpan({ TenantName(bytes: $0) }),
            let tenant = services.tenants.register(name)
        else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        // The reader of a sink's queue is no client, so only its dropped messages are reported.
        let isSink = QueueRole(dropped.session.clientID).hasInternalReader
        let reason = dropReason(of: dropped)
        let sessionID =
            String(decoding: dropped.principal, as: UTF8.self) + "/"
            + String(decoding: dropped.session.clientID, as: UTF8.self)
        let stop = SessionEvent.sessionStop(sessionID: sessionID, isStored: true)
        switch dropped.reason {
        case .messageExpired:
            report(
                .storedDropped(reason: reason), dropped, tenant, dropping: reason,
                because: dropped.expiryCause)
        case .qos0Offline, .groupEnded, .mailboxFull, .notAuthorized, .purged:
            report(.storedDropped(reason: reason), dropped, tenant, dropping: reason)
        case .leftBySession:
            let cause = EventCause("the session has ended")
            report(
                .storedDropped(reason: reason), dropped, tenant, dropping: reason, because: cause)
        case .queueFull:
            let event = SessionEvent.overflowed(isOldest: true, dropCount: Int(dropped.count))
            report(event, dropped, tenant, dropping: reason)
        case .queueNearlyFull:
            let event = SessionEvent.queueNearlyFull(queuedMessages: Int(dropped.count))
            let terms = services.tenants.queuePolicy(tenant).storedTerms
            let limits = terms.limits
            let allowance = services.backlogAllowance(tenant)
            let isBudget =
                dropped.count <= limits.messagesMax / 2 && allowance.queueBytesMax < limits.bytesMax
                || terms.mayOutgrowMessages && terms.mayOutgrowBytes && !allowance.hasHalfLeft
            report(event, dropped, tenant, dropping: nil, because: isBudget ? allowance.cause : nil)
        case .nodeLost where isSink: break
        case .sessionEnded where isSink, .sessionExpired where isSink:
            guard dropped.count > 0 else { return }
            let cause = EventCause("the queue of the sink was purged")
            report(
                .storedDropped(reason: reason), dropped, tenant, dropping: reason, because: cause)
        case .nodeLost:
            let detail = "the client's node has died or restarted"
            services.raise(.disconnected(reason: "NODE_LOST", detail: detail), dropped, tenant)
        case .sessionExpired:
            services.raise(.sessionExpired, dropped, tenant)
            report(.expired(sessionID: sessionID), dropped, tenant, dropping: reason)
            report(stop, dropped, tenant, dropping: nil)
        case .sessionEnded:
            if dropped.count > 0 {
                report(
                    .storedDropped(reason: reason), dropped, tenant, dropping: reason,
                    because: EventCause(
                        "the session was ended by a clean start, an expiry interval of 0 or the API"
                    ))
            }
            report(stop, dropped, tenant, dropping: nil)
        }
    }

    private func dropReason(of dropped: InboxDroppedMessage) -> DropReason {
        switch dropped.reason {
        case .messageExpired: .expired
        case .sessionEnded, .sessionExpired, .nodeLost, .leftBySession: .sessionClosed
        case .queueFull, .queueNearlyFull: .overflow
        case .qos0Offline: .offlineQoS0
        case .groupEnded: .groupUnavailable
        case .mailboxFull: .mailboxFull
        case .notAuthorized: .noSubPermission
        case .purged: .purged
        }
    }

    /// Reports a session event. If `reason` is set, also counts the dropped messages, if there are
    /// any.
    private func report(
        _ sessionEvent: SessionEvent, _ dropped: InboxDroppedMessage, _ tenant: TenantSlot,
        dropping reason: DropReason?, because cause: EventCause? = nil
    ) {
        let event = Event.session(sessionEvent)
        let name = dropped.session.clientID
        func build() -> EventRecord {
            services.record(
                tenant, name, user: dropped.principal, because: cause ?? event.standardCause
            ) {
                event
            }
        }
        guard let reason, dropped.count > 0 else {
            return services.events.report(event.kind, tenant, build)
        }
        services.countDrop(
            reason, kind: event.kind, tenant, count: Int(dropped.count),
            client: BucketHash.hash(name), build)
    }
}

extension InboxDroppedMessage {
    fileprivate var expiryCause: EventCause? {
        guard !topic.isEmpty else { return nil }
        let name = String(decoding: topic, as: UTF8.self)
        return EventCause(count == 1 ? "topic \(name)" : "the oldest has the topic \(name)")
    }
}
