import APIModel
import Base
import Policy

/// Finds the changes of an import that can destroy messages that are stored now.
///
/// It reads a queue only if a change tightens something that applies to it. A change that may be
/// harmless causes a warning. If a tighter limit cannot be checked, it counts as a loss.
/// Rules, bans and passwords never count, because revoking access must always work.
struct LossSurvey {
    let before, after: ClusterModel
    let client: APIClient
    /// May get the same warning many times.
    let warn: (String) -> Void

    /// At most one sentence for each change.
    func losses(of changes: [ImportPlan.Step]) -> [String] {
        changes.compactMap { step in
            do {
                return try loss(of: step).map { "\(step.place): \($0)" }
            } catch {
                let cause = (error as? CtlError)?.text ?? "\(error)"
                return "\(step.place): the affected messages cannot be checked: \(cause)"
            }
        }
    }

    private func loss(of step: ImportPlan.Step) throws -> String? {
        let doubt: (String) -> Void = { warn("\(step.place): \($0)") }
        return switch step.record.kind {
        case .tenants:
            try step.record.tenant.flatMap {
                try SettingsLoss(of: $0, from: before, to: after, client, warn: doubt).first()
            }
        case .streams: try versions(of: step).flatMap(loss(inStream:_:))
        case .groups: try versions(of: step).flatMap(loss(inGroup:_:))
        case .sinks, .sources:
            try versions(of: step).flatMap {
                try ConnectorLoss(from: $0, to: $1, client, warn: doubt).first()
            }
        case .rules, .bans, .users, .keys, .balancer, .voters: nil
        }
    }

    private func versions<Record: StoredRecord>(of step: ImportPlan.Step) -> (Record, Record)? {
        guard let key = step.record.stored?.key,
            let old: Record = before.records.record(key)?.record,
            let new: Record = after.records.record(key)?.record
        else { return nil }
        return (old, new)
    }

    /// Each partition has an equal part of `keep.bytes`.
    private func loss(inStream old: StoredStream, _ new: StoredStream) throws -> String? {
        guard new.bytes < old.bytes || new.age < old.age else { return nil }
        let status = try client.send(
            .get, APIPath("streams", new.name).with(["tenant": new.tenant.text])
        ).view(StreamBody.self)
        guard status.state != "unavailable" else { throw CtlError.queueUnavailable }
        let largest = try status.list(\.partitions).map { $0.amount(\.bytes) }.max() ?? 0
        let result = "deletes the oldest of its \(status.amount(\.messages)) messages"
        if new.bytes < old.bytes, largest > new.bytes / new.partitions {
            return "keep.bytes of \(Units.text(bytes: new.bytes)) \(result)"
        }
        guard new.age < old.age, let oldest = status.oldestAt,
            .milliseconds(Int(after.now.milliseconds) - oldest) >= new.age
        else { return nil }
        return "keep.age of \(Units.text(duration: new.age)) \(result)"
    }

    /// `maxAge` and `queueBytes` apply only to the messages that a group gets later.
    private func loss(inGroup old: StoredGroup, _ new: StoredGroup) throws -> String? {
        guard old.keepsWithoutMembers, !new.keepsWithoutMembers else { return nil }
        return try client.firstResult(GroupBody.self, APIPath("groups"), of: new.tenant) { group in
            let count = group.amount(\.queuedMessages)
            guard group.name == new.subscription, group.amount(\.members) == 0, count > 0
            else { return nil }
            return "it has no member, so it drops its \(count) messages without keepWithoutMembers"
        }
    }
}
