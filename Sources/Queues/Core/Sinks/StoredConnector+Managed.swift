import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy
import Sinks

/// A sink's queue is created and changed only for its reader, whose epoch fences earlier readers.
/// Anybody may delete it.
extension StoredConnector: ManagedDefinition {
    package var owningTenant: TenantName? { tenant }
    package var managedQueues: [AdminSessionName] { queues + [deadLetterQueue] }

    package func check(replacing old: StoredConnector?, in all: StoredConfiguration)
        throws(QueueError)
    {
        if let old, old.tenant != tenant || old.partitions != partitions {
            let field =
                old.tenant == tenant
                ? "partitions is \(old.partitions)" : "tenant is \(old.tenantText)"
            throw QueueError(
                .definitionInvalid,
                "\(field), and cannot be changed; keep it, or create another \(role)")
        }
        guard old?.definition != definition else { return }
        let own = try ConnectorDefinition(self)
        if let target = own.targetTenant, target != .standard, all.tenant(target) == nil {
            throw QueueError(
                .definitionInvalid,
                "republish.tenant: tenant '\(target)' is not stored; create it with "
                    + "`apus ctl tenants set \(target)`")
        }
        guard own.isMQTT else { return }
        for other in all.connectors.map(\.record) where other.key != key && !other.isDeleted {
            guard let conflict = try? own.conflict(with: ConnectorDefinition(other)) else {
                continue
            }
            throw QueueError(.definitionInvalid, conflict.description)
        }
    }

    package func step(observed: QueueObservation) -> QueueStep {
        let session = observed.name.inboxName
        if isDeleted { return observed.wasChanged ? .inForce : .propose(.removal(of: session)) }
        // The first dead letter creates their queue. No reader runs a definition that is invalid.
        guard observed.index < partitions, let wanted = try? ConnectorDefinition(running: self)
        else {
            return .inForce
        }
        // The summary comes last, so that it covers the route of every subscription in the pages.
        var existing: [StoredSubscription] = []
        var results = observed.results[...]
        while true {
            guard let result = results.popFirst() else {
                return .query(.subscriptions(session, skip: UInt32(existing.count)))
            }
            guard let page = SubscriptionsResponse.decode(result) else { return .wait }
            existing += page.subscriptions
            if !page.hasMore { break }
        }
        guard let result = results.first else { return .query(.show(session)) }
        guard let summary = SessionSummary.decode(result), summary.isStored,
            summary.openIntents == 0
        else { return .wait }
        let changes = wanted.changes(of: session, summary, existing)
        if changes.isEmpty { return .inForce }
        return observed.epoch == summary.ownerEpoch ? .change(changes) : .wait
    }
}

extension ConnectorDefinition {
    /// Old filters go only when the new ones hold, so that a topic that matches both has no gap.
    fileprivate func changes(
        of session: SessionName, _ summary: SessionSummary, _ existing: [StoredSubscription]
    ) -> [ConnectorRequest.Action] {
        let epoch = summary.ownerEpoch
        var changes: [ConnectorRequest.Action] = []
        if summary.limits != queueLimits {
            let command = LimitsCommand(session: session, ownerEpoch: epoch, limits: queueLimits)
            changes.append(.command(InboxCommand.limits(command).encoded))
        }
        var filters: Set<[UInt8]> = []
        for wanted in subscriptions
        where filters.insert(wanted.filter).inserted && !existing.contains(wanted) {
            changes.append(wanted.request(as: epoch))
        }
        guard changes.isEmpty else { return changes }
        return existing.filter { !filters.contains($0.filter) }.map {
            .unsubscribe(epoch, filter: $0.filter)
        }
    }
}

extension StoredSubscription {
    /// Adds it to the queue of a reader.
    package func request(as epoch: OwnerEpoch) -> ConnectorRequest.Action {
        .subscribe(
            epoch,
            AdminSubscription(filter: filter, options: SubscriptionOptions(rawValue: options)))
    }
}

extension InboxCommand {
    /// Deletes a sink's queue with its messages and routes.
    static func removal(of queue: SessionName) -> InboxCommand {
        .terminate(TerminateCommand(session: queue, publishesWill: false))
    }
}
