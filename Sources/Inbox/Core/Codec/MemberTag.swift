import Base

/// Names the member of an ordered group that a queued message is for, or the key from which
/// `GroupKeys` derives that member: in a declared group, and for a message that a member has left.
///
/// From `ClusterVersion.budgets` on, QoS 2 from an outbox passes through the group's queue, which
/// deduplicates it. The publisher's worker still chooses the member, as for any other message.
package struct MemberTag: Hashable, Sendable {
    /// A hash, whose lowest two bits are 1 for a clean session, 2 for a persistent one, 3 for a
    /// key.
    package let rawValue: UInt32

    /// Any member may get the message.
    package static var none: MemberTag { MemberTag(rawValue: 0) }

    /// The key of all messages under the strategy `single`.
    static var single: MemberTag { MemberTag(rawValue: 3) }

    var isStored: Bool { rawValue & 3 == 2 }
    var isKey: Bool { rawValue & 3 == 3 }
}

extension MemberTag {
    package init(keyHash: UInt64) { rawValue = max(UInt32(keyHash >> 32) | 3, 7) }

    /// Without a tag, an ordered group would spread one publisher's messages over its members.
    package init(returning publisherHash: UInt64, to groupID: [UInt8]) {
        self = InboxKeys.isOrderedGroup(groupID) ? MemberTag(keyHash: publisherHash) : .none
    }

    package init(storedClientID: [UInt8]) {
        rawValue = UInt32(truncatingIfNeeded: BucketHash.hash(storedClientID)) << 2 | 2
    }

    /// `slot` is that of the member's subscription in its worker's filter table.
    package init(_ address: WorkerAddress, slot: UInt32) {
        let worker = (address.node.rawValue &* 65_537 &+ UInt64(address.worker.rawValue))
        rawValue = (UInt32((worker &* 0x9E37_79B9_7F4A_7C15) >> 32) &+ slot) << 2 | 1
    }

    /// The tag of a persistent member. A `GroupMemberName` does not tell that of a clean one.
    init(memberName name: [UInt8]) {
        self = name.first == 1 ? MemberTag(storedClientID: Array(name.dropFirst(9))) : .none
    }

    /// Reads the subscription IDs of a group's entry. The tag may follow a `DirectMark`.
    init(subscriptionIDs ids: UnsafeRawBufferPointer) {
        let hasTag = ids.count == 4 || ids.count == 4 * (DirectMark.wordCount + 1)
        let word = hasTag ? ids.loadUnaligned(fromByteOffset: ids.count - 4, as: UInt32.self) : 0
        rawValue = UInt32(bigEndian: word)
    }
}
