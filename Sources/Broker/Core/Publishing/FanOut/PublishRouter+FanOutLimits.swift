import Base
import Dist
import Inbox
import MQTT
import Policy

/// A tenant's fan-out limits: how many receivers one message may have, and how many bytes per
/// second all messages may produce.
///
/// Receivers beyond a limit do not get the message. The drops are counted under `fanoutLimit` and
/// reported once per message. The publisher still gets a successful acknowledgement, as it does for
/// receivers that are full. Essential subscribers are exempt.
extension PublishRouter {
    /// Truncates `receivers` to the number of persistent sessions that the tenant's limits allow.
    func limitFanOut(_ receivers: inout [StoredReceiver], _ message: borrowing Message) {
        let settings = services.tenants[message.tenant]
        let most = settings.pointee.settings.persistentFanoutMax
        let topic = message.topicName
        let tenant = message.tenant
        func truncate(to count: Int) -> Int? {
            guard receivers.count > count else { return nil }
            let before = receivers.count
            receivers[count...] = receivers[count...].filter { isExempt($0.clientID, tenant) }[...]
            return before > receivers.count ? before - receivers.count : nil
        }
        if let excess = truncate(to: most) {
            dropBeyond("MaxPersistentFanout", excess, .persistentFanoutThrottled, message) {
                .persistentFanoutThrottled(topic: String(decoding: topic, as: UTF8.self), max: most)
            }
        }
        let bytesMost = settings.pointee.settings.persistentFanoutBytesMax
        let size = max(1, message.topic.count + message.forwarded.count + message.payload.count)
        if let excess = truncate(to: bytesMost / size) {
            dropBeyond("MaxPersistentFanoutBytes", excess, .persistentFanoutBytesThrottled, message)
            {
                .persistentFanoutBytesThrottled(
                    topic: String(decoding: topic, as: UTF8.self), maxBytes: bytesMost)
            }
        }
    }

    /// Hands the message to the shared groups beyond the tenant's limit that are exempt from it.
    @inline(never)
    func shareBeyondLimit(
        _ most: Int, _ message: inout Message, _ plan: RoutePlan, _ progress: inout FanOutProgress
    ) {
        let tenant = message.tenant
        let exempt = (most..<plan.groups.count).filter {
            isExempt(plan.inboxID(of: plan.groups[$0]), tenant)
        }
        for index in exempt { share(&message, plan, index, progress.origin, &progress) }
        let excess = plan.groups.count - most - exempt.count
        guard excess > 0 else { return }
        let topic = message.topicName
        dropBeyond("MaxGroupFanout", excess, .groupFanoutThrottled, message) {
            .groupFanoutThrottled(topic: String(decoding: topic, as: UTF8.self), max: most)
        }
    }

    /// Whether the stored queue with this ID is essential, or may be.
    func isExempt(_ clientID: some Sequence<UInt8>, _ tenant: TenantSlot) -> Bool {
        let policy = services.tenants.queuePolicy(tenant)
        guard policy.isolates, policy.hasEssentialSubscribers else { return false }
        let name = SessionName(tenant: services.tenants.name(of: tenant), clientID: Array(clientID))
        return isEssential(name, tenant) != false
    }

    /// Meters a copy for a persistent session. If the tenant has exhausted its fan-out budget for
    /// this second, counts the drop and returns true.
    func exceedsStoredFanOut(_ size: Int, _ message: borrowing Message) -> Bool {
        if services.take(.totalPersistentFanOutBytesPerSeconds, size, message.tenant) {
            return false
        }
        let tenant = message.tenant
        let publisher = message.publisher
        let resource = ResourceType.totalPersistentFanOutBytesPerSeconds
        services.countDrop(
            .resourceExhausted, kind: .outOfTenantResource, tenant, client: message.publisherHash
        ) {
            services.record(tenant, [UInt8](publisher), because: resource.cause) {
                .session(.outOfTenantResource(resource: resource))
            }
        }
        return true
    }

    /// Drops the copies for `count` receivers beyond the limit that `setting` sets.
    private func dropBeyond(
        _ setting: String, _ count: Int, _ kind: EventKind, _ message: borrowing Message,
        _ event: () -> DistEvent
    ) {
        let tenant = message.tenant
        let publisher = message.publisher
        services.countDrop(
            .fanoutLimit, kind: kind, tenant, count: count, client: message.publisherHash
        ) {
            let cause = EventCause(DropReason.fanoutLimit.cause.text, setting)
            return services.record(tenant, [UInt8](publisher), because: cause) { .dist(event()) }
        }
    }
}
