import Base
import EventLoops
import Inbox
import NodeAPI
import NodeServices
import Policy

/// Declares shared groups, on any node. If a request fails after it has stored a definition, a
/// `DefinitionSupervisor` completes the change.
package enum GroupAdministration {
    /// Returns when the definition holds on every node. With `isDeleted`, it is withdrawn.
    package static func put(
        _ new: StoredGroup, if condition: StoredChange.Condition, on gateway: AdminGateway
    )
        async throws(SinkError) -> (revision: UInt64, isNew: Bool)
    {
        try await NodeChannel.run(on: gateway) { channel in
            try channel.require(.budgets, for: "declared groups")
            let deadline = EventLoop.clock + SinkLimits.operationTime
            let (old, _, revision) = try channel.update(
                new.key, new.subject, if: condition, until: deadline
            ) {
                (old: StoredGroup?, all) throws(SinkError) in
                try check(new, replacing: old, in: all)
                return new
            }
            while !reconcile(new, revision: revision, channel) {
                guard EventLoop.clock < deadline, !channel.isClosed else {
                    throw SinkError(
                        .unknown,
                        "the change of the \(new.subject) is stored, but not yet in force; see "
                            + "`apus ctl cluster status`, and repeat the request to wait for it")
                }
                ThreadPause.wait(for: .milliseconds(10))
            }
            return (revision, old == nil)
        }
    }

    private static func check(
        _ new: StoredGroup, replacing old: StoredGroup?, in all: StoredConfiguration
    ) throws(SinkError) {
        guard let old else {
            if all.count(of: .group, in: .only(new.tenant)) < StoredGroup.tenantMax { return }
            throw SinkError(
                .quotaExceeded, "a tenant can declare \(StoredGroup.tenantMax) groups; delete one")
        }
        guard new.isDeleted || !old.isDeleted else {
            throw SinkError(.conflict, "the \(old.subject) is being deleted; retry when it is gone")
        }
        guard old.filter.utf8.elementsEqual(new.filter.utf8) else {
            throw SinkError(
                .definitionInvalid,
                "filter cannot be changed, because members subscribe to it; declare another group")
        }
    }

    /// Takes one step towards this revision of the definition. Returns whether it is in force.
    static func reconcile(_ record: StoredGroup, revision: UInt64, _ channel: NodeChannel) -> Bool {
        let queue = SinkQueue(record.queue, channel)
        guard
            let current = try? GroupDeclaration.revision(
                in: queue.query(.declaration(queue.session)))
        else { return false }
        guard current >= revision else {
            _ = try? queue.propose(record.command(revision: revision))
            return false
        }
        return !record.isDeleted || channel.remove(record.key, revision: revision)
    }
}
