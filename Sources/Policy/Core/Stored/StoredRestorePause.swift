/// Keeps the webhooks of all nodes from sending. A restore stores it, and an operator deletes it.
/// It has no tenant, name or value, and exists from `ClusterVersion.purges`.
///
/// Sinks and sources have `isPausedByRestore` instead, so that each can be resumed alone.
package struct StoredRestorePause: StoredRecord {
    package static let kind = StoredKind.restorePause

    package init() {}

    package init?(key: StoredKey, value: [UInt8]) {}

    package var key: StoredKey { StoredKey(kind: .restorePause, tenant: nil, name: []) }
    package var problem: String? { nil }
    package var value: [UInt8] { [] }
}

extension StoredConfiguration {
    package var pausesWebhooks: Bool { count(of: .restorePause) > 0 }

    /// Names what `changesEndingRestorePause` would start, such as `sink archive`.
    package var pausedByRestore: [String] {
        let records = connectorsPausedByRestore.map(\.record).filter { !$0.isPaused }
        return records.map { "\($0.role) \($0.name)" } + (pausesWebhooks ? ["webhooks"] : [])
    }

    /// The changes may be applied in several batches. An operator's own pause stays.
    package func changesEndingRestorePause() -> [StoredChange] {
        let puts = connectorsPausedByRestore.map { stored -> StoredChange in
            var record = stored.record
            record.isPausedByRestore = false
            return StoredChange(
                key: record.key, value: record.value, condition: .revision(stored.revision))
        }
        return pausesWebhooks ? puts + [.delete(StoredRestorePause().key)] : puts
    }

    private var connectorsPausedByRestore: [Versioned<StoredConnector>] {
        connectors.filter { $0.record.isPausedByRestore && !$0.record.isDeleted }
    }
}
