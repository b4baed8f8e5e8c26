import Base
import NodeAPI
import Policy

/// Stores the definitions of all kinds, and waits for their queues.
extension NodeChannel {
    /// The timeout of a change of the configuration. It outlasts an election.
    private static let systemTime = ManagementLimits.requestTime * 2

    /// Stores a record if its revision is still `old`, or with nil if it is new. Returns the new
    /// revision once this node's configuration has it, or nil if another change came first.
    package func put<Record: ManagedDefinition>(_ record: Record, replacing old: UInt64?)
        throws(QueueError) -> UInt64?
    {
        guard let put = try? StoredChange.put(record, if: old.map { .revision($0) } ?? .absent)
        else { throw QueueError(.definitionInvalid, record.problem ?? "") }
        let response = ask(.changeConfiguration([put]), within: Self.systemTime)
        let unknown = QueueError(
            .unknown, "the system range did not respond in time; the change may still be applied")
        guard case .configurationChanged(let outcome) = response else {
            throw response == .refused(.unknown) ? unknown : QueueError(response)
        }
        switch outcome {
        case .conflict:
            CoverageMark.definitionConflict.reach()
            return nil
        case .full:
            let most = configuration.snapshot.count(of: Record.kind)
            throw QueueError(
                .quotaExceeded,
                "the cluster has no room for \(record.subject) beside \(most) of its kind; "
                    + "delete some")
        case .applied(let revision, _):
            let deadline = now + ManagementLimits.requestTime
            while configuration.snapshot.revision < revision {
                guard now < deadline, !isClosed else { throw unknown }
                runtime.wait(for: ManagementLimits.applyPause)
            }
            return revision
        }
    }

    /// Stores what `change` makes of the current record. Repeats if another change comes first.
    /// Nothing is stored if `loss` finds that replacing the old record would discard messages.
    package func update<Record: ManagedDefinition>(
        _ key: StoredKey, _ subject: String, if condition: StoredChange.Condition,
        until deadline: Instant,
        loss: (Record, Record) throws(QueueError) -> String? = { _, _ in nil },
        _ change: (Record?, StoredConfiguration) throws(QueueError) -> Record
    ) throws(QueueError) -> (old: Record?, new: Record, revision: UInt64) {
        repeat {
            let configuration = try currentConfiguration()
            let old: Versioned<Record>? = configuration.record(key)
            guard condition.holds(old?.revision) else {
                throw QueueError(
                    .conditionFailed,
                    "\(subject) is not in the state that If-Match or If-None-Match "
                        + "requires; nothing was changed")
            }
            let new = try change(old?.record, configuration)
            if let old, old.record == new { return (new, new, old.revision) }
            guard old?.record.isDeleted != true else {
                throw QueueError(.conflict, "\(subject) is being deleted; retry when it is gone")
            }
            if !new.isDeleted, let obstacle = new.owningTenant.flatMap(configuration.obstacle) {
                throw QueueError(.conflict, obstacle)
            }
            if !new.isDeleted { try new.check(replacing: old?.record, in: configuration) }
            if let old, let cause = try loss(old.record, new) {
                throw QueueError(
                    .wouldDiscard,
                    "\(subject): \(cause); nothing was changed, so keep the stored value, or use "
                        + "acceptLoss=true or --accept-loss")
            }
            if let revision = try put(new, replacing: old?.revision) {
                return (old?.record, new, revision)
            }
        } while now < deadline
        throw QueueError(.conflict, "\(subject) keeps changing; retry")
    }

    /// Stores a tombstone, and returns when it is gone with its queues. `check` may forbid that.
    package func delete<Record: ManagedDefinition>(
        _ key: StoredKey, _ subject: String, if condition: StoredChange.Condition,
        until deadline: Instant, check: (Record) throws(QueueError) -> Void
    ) throws(QueueError) {
        let (_, tombstone, revision) = try update(key, subject, if: condition, until: deadline) {
            (old: Record?, _) throws(QueueError) in
            guard let old else { throw QueueError(.notFound, "\(subject) not found") }
            if !old.isDeleted { try check(old) }
            return old.tombstone
        }
        try enforce((tombstone, revision), until: deadline)
    }

    /// Returns when this revision or a later one is in force. If it fails, the
    /// `DefinitionSupervisor` completes the change.
    package func enforce(_ stored: StoredDefinition, until deadline: Instant) throws(QueueError) {
        guard let reconciler = complete(Reconciler(stored), until: deadline) else {
            throw .notInForce(stored.record.subject)
        }
        guard reconciler.isSuperseded, !stored.record.isDeleted else { return }
        guard let later = stored.record.stored(in: configuration.snapshot), !later.record.isDeleted
        else { throw QueueError(.conflict, "\(stored.record.subject) was deleted meanwhile") }
        try enforce(later, until: deadline)
    }

    /// The configuration with every change that was made on any node before this call.
    package func currentConfiguration() throws(QueueError) -> StoredConfiguration {
        let barrier = complete(ConfigurationBarrier(), until: now + Self.systemTime)
        guard let current = barrier?.current else {
            throw QueueError(.refused(isClosed ? .stopped : .unknown))
        }
        return current
    }
}
