import Inbox
import NodeAPI
import Policy

/// A partition ignores the commands of an earlier revision, and all commands once it is deleted.
extension StoredStream: ManagedDefinition {
    package var owningTenant: TenantName? { tenant }
    package var managedQueues: [AdminSessionName] {
        (0..<partitions).map {
            AdminSessionName(
                tenant: tenant, clientID: layout.partition($0, of: tenant.bytes).clientID)
        }
    }

    package func check(replacing old: StoredStream?, in all: StoredConfiguration) throws(QueueError)
    {
        guard let old, keyLevel != old.keyLevel || partitions != old.partitions else { return }
        let field =
            keyLevel != old.keyLevel ? "key is \(old.keyText)" : "partitions is \(old.partitions)"
        throw QueueError(
            .definitionInvalid, "\(field), and cannot be changed; keep it, or create another stream"
        )
    }

    package func step(observed: QueueObservation) -> QueueStep {
        // A partition that does not exist is deleted too, so that no late command creates it.
        if isDeleted {
            let deletion = command(for: observed.index, nil, revision: observed.revision)
            return observed.wasChanged ? .inForce : .propose(deletion)
        }
        guard let result = observed.results.first else {
            return .query(.streamState(observed.name.inboxName))
        }
        let state = PartitionState.decode(result)
        if state?.hasIntents == true { return .wait }
        if Self.isInForce(state, revision: observed.revision) { return .inForce }
        return .propose(command(for: observed.index, state, revision: observed.revision))
    }
}
