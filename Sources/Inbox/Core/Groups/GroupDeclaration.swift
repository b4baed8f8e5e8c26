import Base
import MQTT

/// What an operator has declared about a shared group. Exists from `ClusterVersion.budgets`.
package struct GroupDeclaration: Equatable, Sendable, WireRecord {
    /// The revision of the definition. Only a newer one replaces it.
    package internal(set) var revision: UInt64
    package var strategy = GroupStrategy.balanced
    package var keepsWithoutMembers = false
    /// 0 for no limit, and for the tenant's limit.
    package var ageMilliseconds: UInt64 = 0
    package var queueBytes: UInt64 = 0
    /// A message that fails this often becomes a dead letter; 0 for no limit. From
    /// `ClusterVersion.definitions` on.
    package var deliveriesMax: UInt16 = 0
    /// The group is an ordinary one again.
    package var isWithdrawn = false

    package init(revision: UInt64) { self.revision = revision }

    /// The tag of a message's key.
    func tag(of record: UnsafeRawBufferPointer) -> MemberTag {
        guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)) else {
            return .none
        }
        let topic = UnsafeRawBufferPointer(rebasing: record[view.topic.range])
        return switch strategy {
        case .balanced: .none
        case .single: .single
        case .publisher: MemberTag(keyHash: view.fields.publisherHash)
        case .topic: MemberTag(keyHash: BucketHash.hash(topic))
        case .level(let level):
            MemberTag(keyHash: BucketHash.hash(StreamLayout.key(of: topic, level: level)))
        }
    }

    func applied(to limits: QueueLimits) -> QueueLimits {
        queueBytes == 0
            ? limits : QueueLimits(messagesMax: 0, bytesMax: queueBytes, policy: limits.policy)
    }

    /// The earlier of a message's own expiry and the group's. 0 means never.
    func expiry(_ own: UInt64, storedAt time: WallTime) -> UInt64 {
        ageMilliseconds == 0 ? own : min(own == 0 ? .max : own, time.milliseconds + ageMilliseconds)
    }

    package static var blank: Self { Self(revision: 0) }

    package mutating func code(_ wire: inout Wire) { code(&wire) { _ in } }

    /// A row has fields of its own before the optional field with which the declaration ends.
    mutating func code(_ wire: inout Wire, rowFields: (inout Wire) -> Void) {
        wire.field(&revision)
        wire.field(&ageMilliseconds)
        wire.clamp(&ageMilliseconds, to: 0...InboxLimits.durationMax)
        wire.field(&queueBytes)
        wire.field(&strategy)
        wire.lenientFlag(&keepsWithoutMembers)
        wire.lenientFlag(&isWithdrawn)
        rowFields(&wire)
        if wire.continues(if: deliveriesMax > 0) { wire.field(&deliveriesMax) }
    }

    /// Decodes the response to `InboxQuery.declaration`: the revision that is in force with its
    /// route, or 0.
    package static func revision(in response: [UInt8]) -> UInt64? {
        InboxResult.decode(response) { $0.u64() }
    }
}
