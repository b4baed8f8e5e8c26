import Base
import Sinks

/// Decides which messages the old source of a `SinkHandover` may skip, because the new one has a
/// copy. The new source keeps its copies until the handover ends, so the next owner finds the same.
///
/// A skipped message is sent after the whole old source. It must not be overtaken by a later one
/// that has no copy, as when a node fails between the two inserts of a message:
/// ```
///   old source   1 2 3 4 5      4 has no copy, so 1 to 4 are sent, and only 5 is skipped
///   new source     2 3   5 6    2 and 3 are then sent twice
/// ```
/// Confined to the partition's thread, and bounded by `bytesMax`. A message that does not fit is
/// sent twice.
package struct HandoverCopies {
    /// Both copies of a message come from one record, so even their times are equal.
    private struct Fingerprint: Hashable {
        let time: WallTime
        /// Stands for the publisher and the topic. Only their messages have the same order in both
        /// sources.
        let series: UInt64
        let properties: UInt64
        let payload: UInt64

        init(_ message: SinkMessage) {
            time = message.id.time
            series = BucketHash.hash(message.clientID + [0] + message.topic)
            properties = BucketHash.hash(message.properties)
            payload = BucketHash.hash(message.payload)
        }
    }

    /// The memory of an entry in each of the two tables, with their free space.
    private static let entryBytes = 96

    private let bytesMax: Int
    /// The copies that are not taken yet. A publisher may send equal messages within a millisecond.
    private var counts: [Fingerprint: Int] = [:]
    /// For each series with copies, the first position in the old source that may be skipped.
    private var firstSkipped: [UInt64: UInt64] = [:]

    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    var isEmpty: Bool { counts.isEmpty }
    var isFull: Bool { counts.count * Self.entryBytes >= bytesMax }

    /// Records a message of the new source.
    package mutating func addCopy(_ message: SinkMessage) {
        let key = Fingerprint(message)
        counts[key, default: 0] += 1
        firstSkipped[key.series] = 0
    }

    /// Records a message of the old source. Call it after the last `addCopy`, in the order of that
    /// source.
    package mutating func addOriginal(_ message: SinkMessage, at position: UInt64) {
        let key = Fingerprint(message)
        guard counts[key] == nil, firstSkipped[key.series] != nil else { return }
        // Concurrent callers share these names, so the two sources need not agree on their order.
        if ["$api", "$embedded"].contains(String(decoding: message.clientID, as: UTF8.self)) {
            return
        }
        firstSkipped[key.series] = position + 1
    }

    /// Returns whether the old source may skip this message. Each copy counts once.
    package mutating func take(_ message: SinkMessage, at position: UInt64) -> Bool {
        let key = Fingerprint(message)
        guard let count = counts[key], count > 0, position >= firstSkipped[key.series, default: 0]
        else { return false }
        counts[key] = count - 1
        CoverageMark.sinkSkipsCopy.reach()
        return true
    }
}
