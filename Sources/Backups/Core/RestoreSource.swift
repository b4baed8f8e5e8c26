import Base
import Inbox
import KV

/// The rows from which the data directory of a new node is built: a `Backup`, or `ImportedData`.
package protocol RestoreSource {
    /// A key and its value.
    typealias Pair = (key: [UInt8], value: [UInt8])

    /// The cluster version of the rows, and the latest range time and term in which they were
    /// written.
    var position: (version: ClusterVersion, time: WallTime, term: UInt64) { get }

    func forEachConfigurationRow(_ body: (Pair) throws(StoreError) -> Void) throws(StoreError)

    /// Gives the same rows each time. The rows of a record follow its meta row.
    func forEachInboxRow(
        _ body: (InboxRowReader.Row, InboxRowReader.Record?, Pair) throws(StoreError) -> Void
    ) throws(StoreError)

    func forEachRetainedRow(_ body: (Pair) throws(StoreError) -> Void) throws(StoreError)
}
