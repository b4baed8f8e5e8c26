import Base
import Inbox
import NodeAPI
import NodeServices
import Policy

/// Declares shared groups, on any node. If a request fails after it has stored a definition, a
/// `DefinitionSupervisor` completes the change.
package enum GroupAdministration {
    /// Returns when the definition holds on every node. With `isDeleted`, it is withdrawn, which
    /// needs `purges` while it has a backlog or dead letters.
    package static func put(
        _ new: StoredGroup, if condition: StoredChange.Condition, purges: Bool = false,
        acceptsLoss: Bool = false, on gateway: AdminGateway
    )
        async throws(QueueError) -> (revision: UInt64, isNew: Bool)
    {
        try await NodeChannel.run(on: gateway) {
            try put(new, if: condition, purges: purges, acceptsLoss: acceptsLoss, $0)
        }
    }

    /// The same, on the caller's thread.
    package static func put(
        _ new: StoredGroup, if condition: StoredChange.Condition, purges: Bool,
        acceptsLoss: Bool = false, _ channel: NodeChannel
    ) throws(QueueError) -> (revision: UInt64, isNew: Bool) {
        if new.isDeleted, !purges {
            try requireNoBacklog(of: new, channel)
            try requireNoLetters(of: new, channel)
        }
        let deadline = channel.now + ManagementLimits.operationTime
        let (old, stored, revision) = try channel.update(
            new.key, new.subject, if: condition, until: deadline,
            loss: { old, new throws(QueueError) in
                try acceptsLoss ? nil : loss(from: old, to: new, channel)
            }
        ) { (old: StoredGroup?, _) in new.isDeleted ? old?.tombstone ?? new : new }
        try channel.enforce((stored, revision), until: deadline)
        return (revision, old == nil)
    }

    /// Says which queued messages `new` would drop, or returns nil if they all stay. `maxAge` and
    /// `queueBytes` apply only to the messages that a group gets later.
    package static func loss(from old: StoredGroup, to new: StoredGroup, _ channel: NodeChannel)
        throws(QueueError) -> String?
    {
        guard old.keepsWithoutMembers, !new.keepsWithoutMembers else { return nil }
        guard let held = GroupStatus.read([old.queue], channel)[0] else {
            throw .lossUnknown(old.subject)
        }
        guard held.members == 0, held.messages > 0 else { return nil }
        return
            "it has no member, so it drops its \(held.messages) messages without keepWithoutMembers"
    }

    /// An ordinary group drops its messages when it has no member, now or at any later time.
    private static func requireNoBacklog(of group: StoredGroup, _ channel: NodeChannel)
        throws(QueueError)
    {
        let mark = try QueueMark([group.queue], channel)
        let members = GroupStatus.read([group.queue], channel)[0]?.onlineMembers ?? 0
        let count = try channel.drain([mark], isMoving: members > 0)[0]
        guard count > 0 else { return }
        throw .wouldDiscard(
            deleting: group.subject,
            "without its declaration, it drops its \(count) messages once it has no member")
    }

    private static func requireNoLetters(of group: StoredGroup, _ channel: NodeChannel)
        throws(QueueError)
    {
        let count = try ManagedQueue(group.deadLetterQueue, channel).summary().queuedMessages
        guard count > 0 else { return }
        throw QueueError(
            .notEmpty,
            "\(group.subject) has \(count) dead letters; use purge=true or --purge to discard them")
    }
}
