import Base
import MQTT
import Policy

/// A tenant's fan-out limits: how many receivers one message may have, and how many bytes per
/// second all messages may produce.
///
/// Receivers beyond a limit do not get the message. The drops are counted under `fanoutLimit` and
/// reported once per message. The publisher still gets a successful acknowledgement, as it does for
/// receivers that are full.
extension Worker {
    /// Truncates `receivers` to the number of persistent sessions that the tenant's limits allow.
    func limitFanOut(_ receivers: inout [StoredReceiver], _ message: borrowing Message) {
        let settings = tenants[message.tenant]
        let most = settings.pointee.settings.persistentFanoutMax
        let topic = message.topicName
        if receivers.count > most {
            let excess = receivers.count - most
            receivers.removeLast(excess)
            dropBeyond("MaxPersistentFanout", excess, .persistentFanoutThrottled, message) {
                .persistentFanoutThrottled(topic: String(decoding: topic, as: UTF8.self), max: most)
            }
        }
        let bytesMost = settings.pointee.settings.persistentFanoutBytesMax
        let size = max(1, message.topic.count + message.forwarded.count + message.payload.count)
        if receivers.count > bytesMost / size {
            let excess = receivers.count - bytesMost / size
            receivers.removeLast(excess)
            dropBeyond("MaxPersistentFanoutBytes", excess, .persistentFanoutBytesThrottled, message)
            {
                .persistentFanoutBytesThrottled(
                    topic: String(decoding: topic, as: UTF8.self), maxBytes: bytesMost)
            }
        }
    }

    /// Returns how many of the `count` matching shared groups get the message.
    func servedGroups(_ count: Int, _ message: borrowing Message) -> Int {
        let most = tenants[message.tenant].pointee.settings.groupFanoutMax
        guard count > most else { return count }
        let topic = message.topicName
        dropBeyond("MaxGroupFanout", count - most, .groupFanoutThrottled, message) {
            .groupFanoutThrottled(topic: String(decoding: topic, as: UTF8.self), max: most)
        }
        return most
    }

    /// Meters a copy for a persistent session. If the tenant has exhausted its fan-out budget for
    /// this second, counts the drop and returns true.
    func exceedsStoredFanOut(_ size: Int, _ message: borrowing Message) -> Bool {
        if take(.totalPersistentFanOutBytesPerSeconds, size, message.tenant) { return false }
        let tenant = message.tenant
        let publisher = message.publisher
        let resource = ResourceType.totalPersistentFanOutBytesPerSeconds
        countDrop(
            .resourceExhausted, kind: .outOfTenantResource, tenant, client: message.publisherHash
        ) {
            record(tenant, [UInt8](publisher), because: resource.cause) {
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
        countDrop(.fanoutLimit, kind: kind, tenant, count: count, client: message.publisherHash) {
            let cause = EventCause(DropReason.fanoutLimit.cause.text, setting)
            return record(tenant, [UInt8](publisher), because: cause) { .dist(event()) }
        }
    }
}
