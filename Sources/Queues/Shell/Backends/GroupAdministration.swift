import Base
import EventLoops
import NodeServices
import Policy

/// Declares shared groups, on any node. If a request fails after it has stored a definition, a
/// `DefinitionSupervisor` completes the change.
package enum GroupAdministration {
    /// Returns when the definition holds on every node. With `isDeleted`, it is withdrawn.
    package static func put(
        _ new: StoredGroup, if condition: StoredChange.Condition, on gateway: AdminGateway
    )
        async throws(QueueError) -> (revision: UInt64, isNew: Bool)
    {
        try await NodeChannel.run(on: gateway) { channel in
            try channel.require(.budgets, for: "declared groups")
            let deadline = EventLoop.clock + ManagementLimits.operationTime
            let (old, stored, revision) = try channel.update(
                new.key, new.subject, if: condition, until: deadline
            ) { (old: StoredGroup?, _) in new.isDeleted ? old?.tombstone ?? new : new }
            try channel.enforce((stored, revision), until: deadline)
            return (revision, old == nil)
        }
    }
}
