import Base
import Raft

/// The encoded log records that one turn writes together.
///
/// One thread fills the batch and hands it to the log, and must not touch it until it comes back
/// complete. It can then be cleared with `removeAll` and reused. After a crash, either all of a
/// batch is found or none of it. The records of a range take effect in order.
package final class LogBatch: @unchecked Sendable {
    /// An entry that the batch refers to. It has a record of its own, which ends with it.
    struct LargeEntry {
        let range: RangeID
        let id: EntryID
        let stub: EntryStub
        let record: LargeRecord
        /// The part of `bytes` that begins the entry's record.
        var head = 0..<0
        /// Set by the log.
        var place: LogPlace?
    }

    // Safe to send because it has one owner at a time: see above.
    var largeEntries: [LargeEntry] = []
    private(set) var largeBytes = 0
    private var writer = ByteWriter(capacity: 4_096)
    /// The offset of the record that is still being written, or -1.
    private var openRecord = -1
    private var openCount: UInt32 = 0
    private var openTerm: UInt64 = 0
    /// A number chosen by the owner to identify the batch when it completes.
    package var token: UInt64 = 0
    /// If true, the batch completes only after an fsync. Otherwise it completes as soon as it is
    /// written.
    package var isDurable = true

    package init() {}

    package var byteCount: Int { writer.count + largeBytes }
    package var isEmpty: Bool { writer.isEmpty }

    /// Ends the last record. Returns the size of the batch.
    @discardableResult
    package func finish() -> Int {
        endRecord()
        return byteCount
    }

    /// The bytes to write, without the `largeEntries`. Valid once the batch is finished.
    var bytes: UnsafeRawBufferPointer { writer.bytes }

    /// Starts a record with a range's entries from `index` on. They replace any entries at or after
    /// that index. Call `appendEntry` once for each entry.
    package func beginEntries(of range: RangeID, at index: UInt64) {
        beginRecord(.entries)
        writer.append(rangeID: range)
        writer.append(bigEndian: index)
        writer.append(bigEndian: UInt32(0))
        writer.append(bigEndian: UInt64(0))
        openCount = 0
    }

    package func appendEntry(term: UInt64, kind: UInt8, _ bytes: RawSpan) {
        writer.append(bigEndian: term)
        writer.append(kind)
        writer.append(lengthPrefixed32: bytes)
        openCount += 1
        openTerm = term
    }

    /// Adds a record with one entry, like `beginEntries`.
    func append(_ entry: LargeEntry) {
        beginEntries(of: entry.range, at: entry.id.index)
        let (start, count) = (openRecord, entry.stub.entryBytes)
        writer.append(bigEndian: entry.id.term)
        writer.append(Raft.EntryKind.command.rawValue)
        writer.append(bigEndian: UInt32(count))
        (openCount, openTerm) = (1, entry.id.term)
        endRecord(before: count)
        let sum = UInt32(
            bigEndian: writer.bytes.loadUnaligned(fromByteOffset: start, as: UInt32.self))
        writer.patch(bigEndian: Checksum.join(sum, entry.stub.checksum, count: count), at: start)
        largeEntries.append(entry)
        largeEntries[largeEntries.count - 1].head = start..<writer.count
        largeBytes += count
    }

    package func setVote(_ vote: StoredVote, of range: RangeID) {
        beginRecord(.vote)
        writer.append(rangeID: range)
        vote.encode(into: &writer)
    }

    /// Records that the state store durably holds everything up to `position`, so the log need not
    /// keep it.
    package func compact(_ range: RangeID, through position: LogPosition) {
        beginRecord(.compacted)
        writer.append(rangeID: range)
        position.encode(into: &writer)
    }

    /// Discards the range's entries. Its log continues after a snapshot that is in the state store.
    package func reset(_ range: RangeID, to position: LogPosition) {
        beginRecord(.reset)
        writer.append(rangeID: range)
        position.encode(into: &writer)
    }

    /// Discards the range. The log remembers only that this replica ID has been used, and the last
    /// entry that the replica knew to be committed.
    package func remove(_ range: RangeID, replica: UInt64, applied: LogPosition = .zero) {
        beginRecord(.removed)
        writer.append(rangeID: range)
        writer.append(bigEndian: replica)
        applied.encode(into: &writer)
    }

    func append(summary: borrowing ByteWriter) {
        beginRecord(.summary)
        writer.append(summary.bytes)
    }

    package func removeAll() {
        openRecord = -1
        if largeBytes > 0 { (largeEntries, largeBytes) = ([], 0) }
        if writer.count > LogLimits.keptBytesMax {
            writer = ByteWriter(capacity: 4_096)
        } else {
            writer.removeAll()
        }
    }

    private func beginRecord(_ kind: LogRecord.Kind) {
        endRecord()
        openRecord = writer.count
        writer.append(bigEndian: UInt64(0))
        writer.append(kind.rawValue)
        writer.append(LogRecord.version)
    }

    /// The record continues with `count` bytes that are not in the writer.
    private func endRecord(before count: Int = 0) {
        guard openRecord >= 0 else { return }
        let body = openRecord + LogRecord.headBytes
        invariant(writer.count - body <= Int(UInt32.max), "record too large: \(writer.count)")
        if writer.bytes[openRecord + 8] == LogRecord.Kind.entries.rawValue {
            // These fields follow the range ID (9 bytes) and the first index (8 bytes).
            writer.patch(bigEndian: openCount, at: body + 17)
            writer.patch(bigEndian: openTerm, at: body + 21)
        }
        writer.patch(bigEndian: UInt32(writer.count - body + count), at: openRecord + 4)
        let sum = Checksum.crc32c(
            UnsafeRawBufferPointer(rebasing: writer.bytes[(openRecord + 4)...]))
        writer.patch(bigEndian: sum, at: openRecord)
        openRecord = -1
    }
}
