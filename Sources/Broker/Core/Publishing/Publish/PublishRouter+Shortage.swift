import Dist
import MQTT
import Policy

/// Refuses or sheds publishes while the node is overloaded, or short of memory or disk space.
extension PublishRouter {
    /// Checks a message that may have to be stored while space is short. Returns true if the
    /// message was rejected, in which case it has had no effect. If no publisher can be notified,
    /// the message is not rejected, and persistent sessions may miss it.
    func refusesToStore(
        _ message: inout Message, _ plan: RoutePlan, _ origin: PublishOrigin
    ) -> Bool {
        switch origin {
        case .session, .batch, .admin:
            if services.isTooLateToRefuse(message) { return false }
            if plan.stored.isEmpty, !isForGroupInbox(&message, plan) { return false }
            finish(origin, .refused(.quotaExceeded))
            return true
        case .none, .outbox, .group: return false
        }
    }

    /// Called while `isShedding`. Returns true if the PUBLISH was dropped or rejected.
    func shed(
        _ packet: PublishPacket, _ topic: UnsafeRawBufferPointer, _ session: SessionHandle
    ) -> Bool {
        if packet.qos == .atMostOnce, services.overload.isLate(at: services.now) {
            dropIncoming(.loopLate, packet, Self.name(topic), session)
            return true
        }
        switch services.memoryVerdict(session.pointee.tenant).pressure {
        case .none: return false
        case .high:
            services.slow(session)
            return false
        case .over:
            services.slow(session)
            refuseForMemory(packet, topic, session)
            return true
        }
    }

    private static func name(_ topic: UnsafeRawBufferPointer) -> String {
        String(decoding: UnsafeRawBufferPointer(rebasing: topic[2...]), as: UTF8.self)
    }

    private func refuseForMemory(
        _ packet: PublishPacket, _ topic: UnsafeRawBufferPointer, _ session: SessionHandle
    ) {
        dropIncoming(.memoryPressure, packet, Self.name(topic), session)
        if packet.qos == .atMostOnce { return }
        guard session.pointee.windows.version == .v5 else {
            services.closeConnection(
                session, .disconnect(.serverBusy(reason: EventCause.shortOfMemory.text)),
                because: .shortOfMemory)
            return
        }
        guard let serial = openPublish(packet, session) else { return }
        completePublish(serial, .implementationSpecificError, session)
    }

    /// Returns true if a message for many persistent sessions was rejected, and has had no effect.
    /// If its publisher would not repeat it by itself, connected subscribers still get it.
    @inline(never)
    func refusesBroadcast(
        _ message: inout Message, _ plan: RoutePlan, _ progress: inout FanOutProgress
    ) -> Bool {
        guard services.tenants[message.tenant].pointee.account.stopped.contains(.broadcasts) else {
            return false
        }
        switch progress.origin {
        case .outbox, .group: return false
        case .none, .session, .batch, .admin:
            if progress.origin.canBeHeld(services.sessions) {
                return refusesToStore(&message, plan, progress.origin)
            }
            progress.hasSpace = false
            progress.source?.lacksMemory = true
            return false
        }
    }
}
