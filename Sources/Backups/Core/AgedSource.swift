import Base
import Inbox
import KV
import Retain

/// The rows of a backup, in which each message's own expiry ends at its original date. The restored
/// node drops and counts the expired messages like any others.
///
/// Used by one thread. `InboxAging` says what bounds it.
package final class AgedSource: RestoreSource {
    private let source: any RestoreSource
    private let expiry: RestoredExpiry
    private var inbox: InboxAging
    private var expiredInInbox = 0
    private var expiredRetained = 0

    package init(_ source: any RestoreSource, at wallTime: WallTime) {
        self.source = source
        expiry = RestoredExpiry(rangeTime: source.position.time, wallTime: wallTime)
        inbox = InboxAging(expiry)
    }

    /// Valid after the restore. A message counts once for each queue or stream that has it.
    package var expiredMessages: Int { expiredInInbox + expiredRetained }

    package var position: (version: ClusterVersion, time: WallTime, term: UInt64) {
        source.position
    }

    package func forEachConfigurationRow(_ body: (Pair) throws(StoreError) -> Void)
        throws(StoreError)
    {
        try source.forEachConfigurationRow(body)
    }

    /// The deadlines are complete from the second pass on, which is the one that a restore stores.
    package func forEachInboxRow(
        _ body: (InboxRowReader.Row, InboxRowReader.Record?, Pair) throws(StoreError) -> Void
    ) throws(StoreError) {
        expiredInInbox = 0
        try source.forEachInboxRow { row, record, pair throws(StoreError) in
            var value = pair.value
            if let deadline = inbox.age(row, &value), expiry.hasPassed(deadline) {
                expiredInInbox += 1
            }
            try body(row, record, (pair.key, value))
        }
    }

    package func forEachRetainedRow(_ body: (Pair) throws(StoreError) -> Void) throws(StoreError) {
        expiredRetained = 0
        try source.forEachRetainedRow { pair throws(StoreError) in
            var value = pair.value
            if let deadline = expiry.age(recordAt: RetainKeys.valueHead, in: &value) {
                // The head ends with the deadline.
                let offset = RetainKeys.valueHead - MemoryLayout<UInt64>.size
                RestoredExpiry.limit(deadlineAt: offset, in: &value, to: deadline)
                if expiry.hasPassed(deadline) { expiredRetained += 1 }
            }
            try body((pair.key, value))
        }
    }
}
