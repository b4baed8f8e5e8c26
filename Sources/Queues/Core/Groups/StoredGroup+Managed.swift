import Inbox
import NodeAPI
import Policy

/// A group's queue ignores the declaration of an earlier revision.
extension StoredGroup: ManagedDefinition {
    package var owningTenant: TenantName? { tenant }
    package var managedQueues: [AdminSessionName] { [queue, deadLetterQueue] }

    package func check(replacing old: StoredGroup?, in all: StoredConfiguration) throws(QueueError)
    {
        guard let old else {
            if all.count(of: .group, in: .only(tenant)) < Self.tenantMax { return }
            throw QueueError(
                .quotaExceeded, "a tenant can declare \(Self.tenantMax) groups; delete one")
        }
        guard old.filter.utf8.elementsEqual(filter.utf8) else {
            throw QueueError(
                .definitionInvalid,
                "filter cannot be changed, because members subscribe to it; declare another group")
        }
    }

    package func step(observed: QueueObservation) -> QueueStep {
        // The first dead letter creates their queue.
        if observed.name == deadLetterQueue {
            return isDeleted && !observed.wasChanged
                ? .propose(.removal(of: observed.name.inboxName)) : .inForce
        }
        guard let result = observed.results.first else {
            return .query(.declaration(observed.name.inboxName))
        }
        guard let declared = GroupDeclaration.revision(in: result) else { return .wait }
        return declared >= observed.revision
            ? .inForce : .propose(command(revision: observed.revision))
    }

    /// The definition that would own this queue.
    init?(owning queue: AdminSessionName) {
        let parts = queue.clientID.split(
            separator: UInt8(ascii: "/"), maxSplits: 2, omittingEmptySubsequences: false
        ).map { String(decoding: $0, as: UTF8.self) }
        guard parts.count == 3 else { return nil }
        self.init(parts[1], in: queue.tenant, filter: parts[2])
    }
}
