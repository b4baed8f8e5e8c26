import Base
import Inbox
import MQTT
import Policy

/// Raises the events for MQTT topics and webhooks. Nothing is built unless the tenant has turned on
/// `EventTopicsEnabled` or a webhook wants the type.
extension WorkerServices {
    /// Returns this turn's platform events.
    func takePlatformEvents() -> [PlatformEvent] { events.platform.take() }

    func isWanted(_ type: PlatformEventType, _ tenant: TenantSlot) -> Bool {
        guard tenant.index >= 0, Int(tenant.index) < tenants.count else { return false }
        return tenants[tenant].pointee.settings.eventTopicsEnabled
            || options.platformEvents.isWantedByWebhooks(type)
    }

    private func platformEvent(
        _ tenant: TenantSlot, _ subject: EventSubject?, _ detail: PlatformEvent.Detail
    ) -> PlatformEvent {
        var event = PlatformEvent(
            milliseconds: wallTime.milliseconds, tenant: tenants[tenant].pointee.name,
            subject: subject ?? EventSubject(user: "", clientID: "", peer: ""), detail: detail)
        event.isForTopics = tenants[tenant].pointee.settings.eventTopicsEnabled
        return event
    }

    private func raise(_ detail: PlatformEvent.Detail, _ session: SessionHandle) {
        var event = platformEvent(session.pointee.tenant, subject(of: session), detail)
        event.connection = session.pointee.ownerEpoch.rawValue
        events.platform.append(event)
    }

    func raiseConnected(_ session: SessionHandle, cleanStart: Bool, sessionPresent: Bool) {
        guard isWanted(.connected, session.pointee.tenant) else { return }
        var values = PlatformEvent.Connection(
            protocolVersion: Int(session.pointee.windows.version.rawValue),
            keepAlive: Int(session.pointee.keepAlive), cleanStart: cleanStart,
            sessionPresent: sessionPresent)
        values.certificate = certificate(of: session)
        raise(.connected(values), session)
    }

    /// Call before the session leaves its phase. A refused connection raises no event.
    func raiseDisconnected(
        _ session: SessionHandle, _ event: Event, because cause: EventCause? = nil
    ) {
        guard session.pointee.phase == .live, isWanted(.disconnected, session.pointee.tenant)
        else { return }
        raise(PlatformEvent.Detail(closedBy: event, cause: cause), session)
    }

    /// Raises one event for the filters that a SUBSCRIBE or UNSUBSCRIBE has changed.
    func raiseSubscriptionChange(_ task: SubscribeTask, _ session: SessionHandle) {
        guard isWanted(task.isSubscribe ? .subscribed : .unsubscribed, session.pointee.tenant)
        else { return }
        let changed = task.entries.filter {
            !$0.code.isFailure && $0.code != .noSubscriptionExisted
        }
        guard !changed.isEmpty else { return }
        let filters = changed.map {
            PlatformEvent.Filter(
                String(decoding: $0.filter, as: UTF8.self),
                qos: task.isSubscribe ? Int($0.code.rawValue) : nil)
        }
        raise(task.isSubscribe ? .subscribed(filters) : .unsubscribed(filters), session)
    }

    /// Raises an event that an inbox has reported.
    func raise(_ detail: PlatformEvent.Detail, _ report: InboxDroppedMessage, _ tenant: TenantSlot)
    {
        let subject = EventSubject(
            user: String(decoding: report.principal, as: UTF8.self),
            clientID: String(decoding: report.session.clientID, as: UTF8.self), peer: "")
        var event = platformEvent(tenant, subject, detail)
        event.connection = report.ownerEpoch?.rawValue
        if isWanted(event.type, tenant) { events.platform.append(event) }
    }

    /// Counts and reports dropped messages. Every drop goes through this function.
    /// `isClientMessage` is true if a client is known to have published the messages.
    @inline(__always)
    func countDrop(
        _ reason: DropReason, kind: EventKind, _ tenant: TenantSlot, count: Int = 1,
        client: UInt64 = 0, isRoutine: Bool = false, isClientMessage: Bool = false,
        _ build: () -> EventRecord
    ) {
        events.drop(
            reason, kind: kind, tenant, count: count, client: client, isRoutine: isRoutine, build)
        // The subscriber or the operator has asked for these drops, so nothing was lost.
        if isRoutine || reason == .noLocal || !isWanted(.messageDropped, tenant) { return }
        let key = PlatformEventQueue.DropKey(
            tenant, kind, reason, client: client, isClientMessage: isClientMessage)
        if events.platform.addDrops(count, to: key) { return }
        let record = build()
        let drop = DroppedMessages(
            record.event, reason: reason, count: count, isClientMessage: isClientMessage)
        raise(drop, record, key, tenant)
    }

    private func raise(
        _ drop: DroppedMessages, _ record: EventRecord, _ key: PlatformEventQueue.DropKey,
        _ tenant: TenantSlot
    ) {
        // An event about a dropped event could be dropped in turn, without end.
        if drop.topic?.utf8.starts(with: EventTopic.prefix.utf8) == true { return }
        // A client that is not admitted yet is counted under the default tenant.
        guard record.tenant == tenants[tenant].pointee.name.text else { return }
        let event = platformEvent(tenant, record.subject, .messageDropped(drop))
        events.platform.append(event, for: key)
    }
}
