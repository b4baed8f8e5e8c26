import Base
import MQTT
import Policy

/// Keeps the messages for which a connection has no room yet.
extension Deliverer {
    /// Appends a message to a transient session's queue. If the queue is full, applies the tenant's
    /// slow consumer policy.
    func enqueue(_ message: inout Message, _ options: Delivery, _ session: SessionHandle) {
        let settings = services.tenants[session.pointee.tenant]
        let record = message.record()
        let policy = settings.pointee.settings.slowConsumerPolicy
        let queue = services.tenants.queuePolicy(session.pointee.tenant)
        let isQoS0 = options.qos == .atMostOnce
        if isQoS0
            ? queue.isFullForQoS0(session, adding: record.count)
            : !queue.accepts(session, adding: record.count)
        {
            switch isQoS0 && policy.slowsPublishers ? .dropNewest : policy {
            case .dropNewest:
                services.recordOverflow(session, isOldest: false)
                services.drop(.overflow, message, session)
                return
            case .dropOldest:
                dropOldest(session, adding: record.count)
                guard !queue.isFull(session, adding: record.count) else {
                    services.recordOverflow(session, isOldest: false)
                    services.drop(.overflow, message, session)
                    return
                }
            case .disconnect, .backpressure, .hold, .isolate:
                services.recordOverflow(session, isOldest: false)
                services.drop(.overflow, message, session)
                services.cleanBackpressure.disconnectLater(
                    session.ref, because: DropReason.overflow.cause)
                return
            }
        }
        record.retain()
        services.output.memory.recordEnqueued(record, session.pointee.tenant)
        session.pointee.windows.enqueue(
            QueuedMessage(
                record: record, qos: options.qos, retain: options.retain,
                subscriptionIDs: options.subscriptionIDs.copied()))
        services.metrics[.queued] &+= 1
        if !session.pointee.flags.contains(.reportedNearlyFull), !options.isReplay,
            queue.hasBecomeNearlyFull(session, by: record.count)
        {
            services.reportNearlyFull(session)
        }
        if !isQoS0, !options.isReplay { delayPublisherIfNearlyFull(message, session) }
    }

    /// Drops the oldest queued messages until a new one of `size` bytes fits. Drops none if it can
    /// never fit.
    private func dropOldest(_ session: SessionHandle, adding size: Int) {
        let settings = services.tenants[session.pointee.tenant]
        guard size <= settings.pointee.settings.sessionQueueBytesMax else { return }
        let queue = services.tenants.queuePolicy(session.pointee.tenant)
        while queue.isFull(session, adding: size), !session.pointee.windows.queue.isEmpty {
            services.recordOverflow(session, isOldest: true)
            let oldest = session.pointee.windows.dequeue()
            if oldest.flight != 0 {
                services.groupAcknowledgements.discardWaiting(oldest.flight, session)
            }
            services.output.memory.recordDequeued(
                bytes: oldest.record.count, session.pointee.tenant)
            let message = Message(
                record: oldest.record.bytes, tenant: session.pointee.tenant, block: oldest.record)
            services.drop(.overflow, message, session)
            oldest.releaseAll()
        }
    }
}
