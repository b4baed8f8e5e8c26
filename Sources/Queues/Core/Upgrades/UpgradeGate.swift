import Base
import Policy

/// Keeps what the previous release would misread out of the replicated configuration, until the
/// upgrade is finalized. Every record that an operator stores passes it.
package struct UpgradeGate: Sendable {
    private let active: ClusterVersion
    private let stored: StoredConfiguration

    package init(active: ClusterVersion, _ stored: StoredConfiguration) {
        self.active = active
        self.stored = stored
    }

    /// If true, nothing needs to be checked.
    package var isOpen: Bool { active >= VersionRange.supported.newest }

    /// The feature for which a change must wait. Parses rules, so do not call it on an event loop.
    package func obstacle(to change: StoredChange) -> StoredFeature? {
        guard !isOpen else { return nil }
        return switch change.key.kind {
        case .tenant: obstacle(to: change, of: StoredTenant.self)
        case .user: obstacle(to: change, of: StoredUser.self)
        case .rules: obstacle(to: change, of: StoredRules.self)
        case .ban: obstacle(to: change, of: StoredBan.self)
        case .apiKey: obstacle(to: change, of: StoredAPIKey.self)
        case .connector: obstacle(to: change, of: StoredConnector.self)
        case .stream: obstacle(to: change, of: StoredStream.self)
        case .group: obstacle(to: change, of: StoredGroup.self)
        }
    }

    private func obstacle<Record: StoredRecord>(to change: StoredChange, of _: Record.Type)
        -> StoredFeature?
    {
        guard let record = change.value.flatMap({ Record(key: change.key, value: $0) }) else {
            return nil
        }
        let early = StoredFeature.all(in: record).filter { $0.version > active }
        guard !early.isEmpty else { return nil }
        // An earlier release may have stored the feature. Its record must remain editable.
        let old: Versioned<Record>? = stored.record(change.key)
        let kept = old.map { StoredFeature.all(in: $0.record) } ?? []
        return early.first { !kept.contains($0) }
    }
}
