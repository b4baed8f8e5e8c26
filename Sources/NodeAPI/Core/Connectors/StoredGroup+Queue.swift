import Inbox
import Policy

/// What follows from a group's definition for its queue.
extension StoredGroup {
    package var queue: AdminSessionName {
        AdminSessionName(tenant: tenant, clientID: [0] + subscription.utf8)
    }

    package func command(revision: UInt64) -> InboxCommand {
        var declaration = GroupDeclaration(revision: revision)
        declaration.isWithdrawn = isDeleted
        if !isDeleted {
            (declaration.strategy, declaration.keepsWithoutMembers) = (
                strategy, keepsWithoutMembers
            )
            (declaration.ageMilliseconds, declaration.queueBytes) = (
                ageMilliseconds, UInt64(queueBytes)
            )
        }
        return .declareGroup(
            SessionName(tenant: tenant.bytes, clientID: queue.clientID), declaration)
    }
}
