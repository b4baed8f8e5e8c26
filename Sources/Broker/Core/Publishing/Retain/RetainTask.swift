import Base
import NodeAPI
import Policy

/// A retained message that is being committed, or waits for the will that it has replaced.
final class RetainTask {
    let publish: WaitingPublish
    /// Whether the message has been committed before, and has yielded; see `RetainedOrder`.
    let isRepeated: Bool
    /// Tenant quota reserved for the message until its range has accounted for it.
    var reservedTopics = 0
    var reservedBytes = 0
    /// The exhausted tenant resource, if any. The message may then only replace an existing one.
    var exhausted: ResourceType?
    /// Whether that is the tenant's share of the memory or the disk, and not its quota.
    var isShareExhausted = false
    /// Whether the disks are full. The message may then only replace an existing one.
    var isOnFullDisk = false
    /// See `RetainResult.willBucket`. The message waits for that will until the deadline.
    var replacedWill: (bucket: UInt16, deadline: Instant)?

    init(_ publish: WaitingPublish, isRepeated: Bool) {
        self.publish = publish
        self.isRepeated = isRepeated
    }

    var record: SharedBlock { publish.record }
    var origin: PublishOrigin { publish.origin }
    var tenant: TenantSlot { publish.tenant }
    var isWill: Bool { origin.isWill }

    func releaseQuota(_ tenants: inout TenantRegistry) {
        tenants.giveBack(.totalRetainTopics, reservedTopics, tenant)
        tenants.giveBack(.totalRetainMessageSpaceBytes, reservedBytes, tenant)
        reservedTopics = 0
        reservedBytes = 0
        publish.coveredBytes = nil
    }
}

extension RetainTask {
    /// Whether `RetainOnlyPublisher` sent the message. An MQTT client with the same client ID does
    /// not count.
    var isRetainOnly: Bool { isFrom(RetainOnlyPublisher.clientID) || isCopy }

    var isCopy: Bool { isFrom(RetainOnlyPublisher.copyClientID) }

    private func isFrom(_ publisher: @autoclosure () -> [UInt8]) -> Bool {
        guard case .admin = origin else { return false }
        let message = Message(record: record.bytes, tenant: tenant, block: record)
        return message.publisher.elementsEqual(publisher())
    }
}

extension RetainTask {
    var refusalCause: EventCause? {
        guard isShareExhausted else { return exhausted?.cause }
        return exhausted == .totalRetainTopics ? .memoryShare : .diskShare
    }
}
