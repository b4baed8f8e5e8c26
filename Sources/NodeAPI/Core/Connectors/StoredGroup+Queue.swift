import Inbox
import Policy

/// What follows from a group's definition for its queues.
extension StoredGroup {
    package var queue: AdminSessionName {
        AdminSessionName(tenant: tenant, clientID: [0] + subscription.utf8)
    }

    package var deadLetterQueue: AdminSessionName {
        AdminSessionName(
            tenant: tenant,
            clientID: SinkQueueID.deadLetters(origin: SinkQueueID.origin(ofGroup: name)))
    }

    package func command(revision: UInt64) -> InboxCommand {
        var declaration = GroupDeclaration(revision: revision)
        declaration.isWithdrawn = isDeleted
        if !isDeleted {
            declaration.strategy = strategy
            declaration.keepsWithoutMembers = keepsWithoutMembers
            declaration.ageMilliseconds = ageMilliseconds
            declaration.queueBytes = UInt64(queueBytes)
            declaration.deliveriesMax = UInt16(clamping: deliveriesMax)
        }
        return .declareGroup(
            SessionName(tenant: tenant.bytes, clientID: queue.clientID), declaration)
    }
}
