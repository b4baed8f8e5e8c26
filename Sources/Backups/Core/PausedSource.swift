import Base
import Inbox
import KV
import Policy

/// The rows of a backup, with all sinks, sources and webhooks paused. The restored node may be a
/// trial beside the original, and must then leave the original's peers alone.
package struct PausedSource: RestoreSource {
    private let source: any RestoreSource

    package init(_ source: any RestoreSource) { self.source = source }

    package var position: (version: ClusterVersion, time: WallTime, term: UInt64) {
        source.position
    }

    package func forEachConfigurationRow(_ body: (Pair) throws(StoreError) -> Void)
        throws(StoreError)
    {
        try source.forEachConfigurationRow { pair throws(StoreError) in
            guard
                var record = ConfigurationRows.record(
                    StoredConnector.self, key: pair.key, value: pair.value)
            else { return try body(pair) }
            record.isPausedByRestore = true
            try body((pair.key, ConfigurationRows.value(pair.value, with: record)))
        }
        try body(ConfigurationRows.restorePause)
    }

    package func forEachInboxRow(
        _ body: (InboxRowReader.Row, InboxRowReader.Record?, Pair) throws(StoreError) -> Void
    ) throws(StoreError) {
        try source.forEachInboxRow(body)
    }

    package func forEachRetainedRow(_ body: (Pair) throws(StoreError) -> Void) throws(StoreError) {
        try source.forEachRetainedRow(body)
    }
}
