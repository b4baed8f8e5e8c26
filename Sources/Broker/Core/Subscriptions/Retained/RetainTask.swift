import Base
import NodeAPI
import Policy

/// A retained message that is being committed, or another message that waits behind one. It is
/// matched against subscriptions afterwards.
final class RetainTask {
    enum State {
        /// The message waits for its range, or for the will that it has replaced.
        case committing
        /// The message is routed as soon as the earlier ones of its topic are.
        case ready
        /// Its origin has an outcome, and it is not routed.
        case finished
    }

    let record: SharedBlock
    let origin: PublishOrigin
    let queue: RetainQueueKey
    let topicHash: UInt64
    let tenant: TenantSlot
    var state = State.committing
    /// The publisher's next message on the topic; see `RetainOrdering`.
    var next: RetainTask?
    /// Tenant quota reserved for the message until its range has accounted for it.
    var reservedTopics = 0
    var reservedBytes = 0
    /// The exhausted tenant resource, if any. The message may then only replace an existing one.
    var exhausted: ResourceType?
    /// The size of the topic's retained message after this one, if the quotas have room for it.
    var coveredBytes: Int?
    /// See `RetainResult.willBucket`. The message waits for that will until the deadline.
    var replacedWill: (bucket: UInt16, deadline: Instant)?

    init(_ message: inout Message, _ origin: PublishOrigin, topicHash: UInt64) {
        record = message.record()
        record.retain()
        self.origin = origin
        queue = RetainQueueKey(message.publisherHash, origin)
        self.topicHash = topicHash
        tenant = message.tenant
    }

    deinit { record.release() }

    var isWill: Bool { origin.isWill }

    func releaseQuota(_ tenants: inout TenantRegistry) {
        tenants.giveBack(.totalRetainTopics, reservedTopics, tenant)
        tenants.giveBack(.totalRetainMessageSpaceBytes, reservedBytes, tenant)
        (reservedTopics, reservedBytes, coveredBytes) = (0, 0, nil)
    }
}

extension RetainTask {
    /// Whether `RetainOnlyPublisher` sent the message. An MQTT client with the same client ID does
    /// not count.
    var isRetainOnly: Bool {
        guard case .admin = origin else { return false }
        let message = Message(record: record.bytes, tenant: tenant, block: record)
        return message.publisher.elementsEqual(RetainOnlyPublisher.clientID)
    }
}
