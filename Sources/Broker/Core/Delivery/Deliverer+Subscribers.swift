import Dist
import MQTT
import Policy

/// Delivers one message to the local subscribers of a filter.
extension Deliverer {
    /// The caller must have set `isFanOut` to whether there is more than one receiver.
    @inline(__always)
    func deliverAll(
        _ message: inout Message, _ subscribers: UnsafeBufferPointer<Subscriber>
    ) {
        let isShared = isFanOut || message.original.variant >= 0
        let isPlain = message.expirySeconds == nil && message.retainVersion == 0
        if isShared, isPlain, !accessChecker.isReauthorizing,
            !services.tenants.isAnyDebugged
        {
            deliverCopies(&message, subscribers)
        } else {
            for subscriber in subscribers { deliver(&message, to: subscriber) }
        }
    }

    /// Copies the message's frame to each receiver that needs no individual handling. The other
    /// receivers take the general delivery path.
    private func deliverCopies(
        _ message: inout Message, _ subscribers: UnsafeBufferPointer<Subscriber>
    ) {
        let isSmall = message.payload.count < WorkerLimits.sharedPayloadMin
        var frame = BorrowedFrame()
        var copied = 0
        var copiedBytes = 0
        for subscriber in subscribers {
            let session = services.sessions[subscriber.session]
            let options = SubscriptionOptions(rawValue: subscriber.options)
            let qos = min(message.qos, options.maximumQoS)
            guard qos == .atMostOnce, isSmall, session.pointee.acceptsPlainCopies, !options.noLocal,
                subscriber.subscriptionID == 0
            else {
                deliverSingly(&message, to: subscriber)
                // That may have moved the cached frames in memory.
                frame.variant = -1
                continue
            }
            let retain = options.retainAsPublished && message.retain
            let variant = FrameCache.variant(session.pointee.windows.version, qos, retain: retain)
            if variant != frame.variant {
                let delivery = Delivery(
                    qos: qos, retain: retain, subscriptionIDs: SubscriptionIDs())
                frame = locateFrame(variant, &message, delivery, nil, session)
            }
            guard frame.count <= Int(session.pointee.packetSizeMax) else {
                deliverSingly(&message, to: subscriber)
                frame.variant = -1
                continue
            }
            frame.copy(to: services.output.reserve(frame.count, session))
            services.output.wrote(frame.count, messages: 1, session)
            copied &+= 1
            copiedBytes &+= frame.count
            checkOutput(session)
        }
        services.metrics[.publishesOut] &+= UInt64(copied)
        services.metrics[.publishBytesOut] &+= UInt64(copiedBytes)
        services.metrics.latency.recordDeliveries(
            copied, publishedAt: message.publishedAt, now: services.messageTime)
        if services.tenants.topics.inspectsSent {
            services.countPushes(
                copied, .atMostOnce, message.topicName, bytes: message.payload.count, message.tenant
            )
        } else {
            services.events.count(.qos0Pushed, message.tenant, by: copied)
        }
    }

    /// Not inlined, which keeps the loop of copies small.
    @inline(never)
    private func deliverSingly(_ message: inout Message, to subscriber: Subscriber) {
        deliver(&message, to: subscriber)
    }

    @inline(__always)
    private func deliver(_ message: inout Message, to subscriber: Subscriber) {
        let options = SubscriptionOptions(rawValue: subscriber.options)
        if options.noLocal,
            services.sessions[subscriber.session].pointee.publisherHash == message.publisherHash
        {
            return
        }
        let delivery = Delivery(
            qos: min(message.qos, options.maximumQoS),
            retain: options.retainAsPublished && message.retain,
            subscriptionIDs: SubscriptionIDs(one: subscriber.subscriptionID))
        deliver(&message, delivery, to: services.sessions[subscriber.session])
    }
}
