import Base
import Inbox
import KV
import Policy
import Retain

/// The sessions, retained messages and bridges of another broker, all in the default tenant.
///
/// It holds each message once, as that broker did.
package struct ImportedData: RestoreSource {
    package let time: WallTime
    package var connectors: [StoredConnector] = []
    package var sessions: [ImportedSession] = []
    /// The records that `ImportedSession.Entry.body` refers to.
    package var sharedBodies: [[UInt8]] = []
    package var retained: [(topic: [UInt8], record: [UInt8], expiresAt: WallTime?)] = []

    package init(at time: WallTime) { self.time = time }

    package var position: (version: ClusterVersion, time: WallTime, term: UInt64) {
        (VersionRange.supported.newest, time, 0)
    }

    package func forEachConfigurationRow(_ body: (Pair) throws(StoreError) -> Void)
        throws(StoreError)
    {
        for pair in ConfigurationRows.rows(of: connectors) { try body(pair) }
    }

    package func forEachInboxRow(
        _ body: (InboxRowReader.Row, InboxRowReader.Record?, Pair) throws(StoreError) -> Void
    ) throws(StoreError) {
        var reader = InboxRowReader()
        func pass(_ pair: Pair) throws(StoreError) {
            guard let row = reader.read(key: pair.key, value: pair.value) else {
                invariantFailed("an imported inbox row is malformed")
            }
            // Unlike those in a backup, the open packet IDs of a stopped broker are current.
            try body(row == .obsolete ? .other : row, reader.record, pair)
        }
        for (number, record) in sharedBodies.enumerated() {
            try pass(ImportedSession.sharedBody(number, record: record))
        }
        for (number, session) in sessions.enumerated() {
            for pair in session.rows(number: number, at: time) { try pass(pair) }
        }
    }

    package func forEachRetainedRow(_ body: (Pair) throws(StoreError) -> Void) throws(StoreError) {
        for (topic, record, expiresAt) in retained {
            let key = RetainKeys.routingKey(tenant: TenantName.standard.bytes, topic: topic)
            try body((key, RetainKeys.value(record: record, expiresAt: expiresAt, at: time)))
        }
    }
}
