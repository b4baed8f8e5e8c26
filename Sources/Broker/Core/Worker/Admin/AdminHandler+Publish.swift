import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Messages that are published through the HTTP API.
extension AdminHandler {
    func publish(_ publish: AdminPublish, _ ticket: UInt64) {
        guard services.failedBatches.admits(ticket) else { return respond(ticket, .refused(.busy)) }
        guard let tenant = admit(publish, ticket) else { return }
        if let command = delayCommand(publish.message, tenant) {
            guard worker.router.admitsDelayed(command, tenant, .admin(ticket)) else { return }
            return worker.router.store(command, tenant, .admin(ticket))
        }
        withMessage(publish.message, tenant, keepsStamps: publish.keepsStamps) { message in
            message.series = PublishSeries(ticket: ticket).rawValue
            services.chargeIfLarge(&message)
            worker.router.publish(&message, .admin(ticket))
        }
    }

    /// Returns the tenant if the message may be published. Otherwise fails the request.
    func admit(_ publish: AdminPublish, _ ticket: UInt64) -> TenantSlot? {
        func refuse(_ failure: AdminFailure) -> TenantSlot? {
            if failure == .busy || failure == .tenantUnknown || failure == .qosNotSupported {
                services.failedBatches.insert(
                    ticket, failure == .busy ? .memoryPressure : .storeError)
            }
            respond(ticket, .refused(failure))
            return nil
        }
        // The node publishes its $SYS topics from the start.
        if !publish.isSystem {
            services.clock.settleDowntime()
            let now = services.now
            services.input.wakeUps.recordRoundTrip(of: WakeUpPolicy.apiIndex, at: now)
        }
        // Only events are published so early, and they are repeated.
        if !worker.router.knowsAllSinks(), publish.isSystem, publish.message.qos != .atMostOnce {
            return refuse(.starting)
        }
        guard admitsData(of: publish.tenant) else { return refuse(.tenantUnknown) }
        // A draining node still publishes the events about the clients that it disconnects.
        if services.isDraining, !publish.isSystem { return refuse(.stopped) }
        guard let tenant = services.tenants.register(publish.tenant),
            services.memoryVerdict(tenant).pressure != .over
        else { return refuse(.busy) }
        let settings = services.tenants[tenant].pointee.settings
        var message = publish.message
        if settings.extendedTopics, TopicPrefix(of: message.topic) == .delayed {
            message.topic =
                DelayedTopic(message.topic, in: services.tenants[tenant], now: services.wallTime)?
                .topic
                ?? []
        }
        if let fault = message.fault(settings, isSystem: publish.isSystem) { return refuse(fault) }
        if message.payload.count > services.nodeLoad.large.recordBytesMax {
            return refuse(.tooLarge)
        }
        return tenant
    }

    /// Nil unless the admitted message is delayed.
    func delayCommand(_ source: AdminMessage, _ tenant: TenantSlot) -> DelayCommand? {
        guard
            let delayed = DelayedTopic(
                source.topic, in: services.tenants[tenant], now: services.wallTime)
        else { return nil }
        var source = source
        var command = DelayCommand?.none
        source.topic = delayed.topic
        withMessage(source, tenant) {
            command = delayed.command(
                for: &$0, of: nil, on: services.address.node,
                isClustered: services.host.isClustered
            )
        }
        return command
    }

    func withMessage(
        _ source: AdminMessage, _ tenant: TenantSlot, keepsStamps: Bool = false,
        _ body: (inout Message) -> Void
    ) {
        let isStamped = keepsStamps && Message.hasStamps(source.properties)
        let stamps: PropertyStamps =
            isStamped ? [] : services.tenants[tenant].pointee.settings.stamps
        var topic = ByteWriter(capacity: source.topic.count + 2)
        topic.append(lengthPrefixed16: source.topic)
        let hash = MessageRecord.publisherHash(
            tenant: services.tenants.name(of: tenant), clientID: source.publisher)
        source.properties.encoded.withUnsafeBytes { properties in
            source.payload.withUnsafeBytes { payload in
                services.tenants.name(of: tenant).withUnsafeBytes { tenantName in
                    source.publisher.withUnsafeBytes { publisher in
                        var message = Message(
                            topic: topic.bytes, forwarded: properties, payload: payload,
                            qos: source.qos, retain: source.retain, tenant: tenant,
                            publisherHash: hash, publishedAt: services.messageTime,
                            wallOffset: services.clock.wallOffset,
                            expirySeconds: source.expirySeconds, tenantName: tenantName,
                            publisher: publisher)
                        message.withStamps(stamps, user: nil, body)
                    }
                }
            }
        }
    }
}
