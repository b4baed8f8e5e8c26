import Base
import Inbox
import NodeAPI
import NodeServices
import Policy

/// Declares shared groups, on any node. If a request fails after it has stored a definition, a
/// `DefinitionSupervisor` completes the change.
package enum GroupAdministration {
    /// Returns when the definition holds on every node. With `isDeleted`, it is withdrawn, which
    /// needs `purges` while it has dead letters.
    package static func put(
        _ new: StoredGroup, if condition: StoredChange.Condition, purges: Bool = false,
        on gateway: AdminGateway
    )
        async throws(QueueError) -> (revision: UInt64, isNew: Bool)
    {
        try await NodeChannel.run(on: gateway) { try put(new, if: condition, purges: purges, $0) }
    }

    /// The same, on the caller's thread.
    package static func put(
        _ new: StoredGroup, if condition: StoredChange.Condition, purges: Bool,
        _ channel: NodeChannel
    ) throws(QueueError) -> (revision: UInt64, isNew: Bool) {
        if new.isDeleted, !purges { try requireNoLetters(of: new, channel) }
        let deadline = channel.now + ManagementLimits.operationTime
        let (old, stored, revision) = try channel.update(
            new.key, new.subject, if: condition, until: deadline
        ) { (old: StoredGroup?, _) in new.isDeleted ? old?.tombstone ?? new : new }
        try channel.enforce((stored, revision), until: deadline)
        return (revision, old == nil)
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
