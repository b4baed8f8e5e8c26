import Base
import Inbox
import KV
import MQTT
import Policy
import Retain

/// A complete backup whose files have all been read and found intact.
///
/// Checking it blocks, and keeps only the definitions of streams and groups in memory.
package struct Backup: RestoreSource {
    /// What a backup holds.
    package struct Contents: Equatable {
        package var sessions = 0
        package var subscriptions = 0
        /// A message counts once for each queue that has it.
        package var queuedMessages = 0
        package var retainedMessages = 0
        /// Tenants, users, rule sets, bans, API keys, sinks, sources, streams and declared groups.
        package var configurationRecords = 0
        package var delayedMessages = 0
        /// Ordered by tenant and name, without those that are being deleted.
        package var streams: [Counted<StoredStream>] = []
        package var declaredGroups: [Counted<StoredGroup>] = []

        package init() {}
    }

    /// A stream or declared group, with the number of its messages in the backup.
    package struct Counted<Definition: Equatable>: Equatable {
        package let definition: Definition
        package var messages = 0
    }

    package let directory: String
    package let manifest: BackupManifest
    package private(set) var contents = Contents()

    package init(verifying directory: String) throws(StoreError) {
        self.directory = directory
        manifest = try BackupManifest(in: directory)
        var census = BackupCensus()
        try forEachConfigurationRow { census.addConfigurationRow($0) }
        try forEachInboxRow { row, record, _ in census.add(row, of: record) }
        try forEachRetainedRow { _ in census.addRetainedMessage() }
        contents = census.contents
    }

    package var position: (version: ClusterVersion, time: WallTime, term: UInt64) {
        (manifest.clusterVersion, manifest.time, manifest.term)
    }

    package func forEachConfigurationRow(_ body: (Pair) throws(StoreError) -> Void)
        throws(StoreError)
    {
        let file = try open(.system)
        while let pair = try file.next() {
            guard ConfigurationRows.keys.contains(pair.key) else {
                throw file.malformedRow
            }
            try body(pair)
        }
    }

    package func forEachInboxRow(
        _ body: (InboxRowReader.Row, InboxRowReader.Record?, Pair) throws(StoreError) -> Void
    ) throws(StoreError) {
        let file = try open(.inbox)
        var reader = InboxRowReader()
        while let pair = try file.next() {
            guard let row = reader.read(key: pair.key, value: pair.value) else {
                throw file.malformedRow
            }
            try body(row, reader.record, pair)
        }
    }

    /// Skips the `$SYS` statistics, which describe the old nodes.
    package func forEachRetainedRow(_ body: (Pair) throws(StoreError) -> Void) throws(StoreError) {
        let file = try open(.retain)
        while let pair = try file.next() {
            guard let topic = pair.key.withRawSpan({ RetainKeys.decode($0)?.topic }) else {
                throw file.malformedRow
            }
            if !ReservedTopics.isBrokerStatistic(topic) { try body(pair) }
        }
    }

    private func open(_ store: StoreKind) throws(StoreError) -> BackupFileReader {
        let file = manifest.files.first { $0.store == store }
        return try BackupFileReader(file ?? BackupManifest.File(store: store), in: directory)
    }
}
