import Base

/// Records of the entry log, encoded by whoever has them: what one turn wants written at once.
///
/// Filled by one thread, then handed to the log and left alone until it comes back complete; then
/// `removeAll` and used again. All of a batch is found after a crash, or nothing. Records of a
/// range take effect in their order.
package final class LogBatch: @unchecked Sendable {
    // Safe to send because it has one owner at a time: see above.
    private var writer = ByteWriter(capacity: 4_096)
    /// Where the record begins that is still being written, or -1.
    private var openRecord = -1
    private var openCount: UInt32 = 0
    private var openTerm: UInt64 = 0
    /// The owner's own number, to know the batch by when it is complete.
    package var token: UInt64 = 0
    /// Complete only when it survives a power cut; otherwise as soon as it survives the process.
    package var isDurable = true

    package init() {}

    package var byteCount: Int { writer.count }
    package var isEmpty: Bool { writer.isEmpty }

    /// Ends the last record. Returns the size of the batch.
    @discardableResult
    package func finish() -> Int {
        endRecord()
        return writer.count
    }

    /// What is to be written, once the batch is finished.
    var bytes: UnsafeRawBufferPointer { writer.bytes }

    /// Begins entries of a range from `index` on; what the log held there and behind is replaced.
    /// `appendEntry` follows, once for each.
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

    package func setVote(_ vote: StoredVote, of range: RangeID) {
        beginRecord(.vote)
        writer.append(rangeID: range)
        vote.encode(into: &writer)
    }

    /// The state store holds everything up to here, durably: the log need not.
    package func compact(_ range: RangeID, through position: LogPosition) {
        beginRecord(.compacted)
        writer.append(rangeID: range)
        position.encode(into: &writer)
    }

    /// Forgets the range's entries: its log goes on behind a snapshot that is in the state store.
    package func reset(_ range: RangeID, to position: LogPosition) {
        beginRecord(.reset)
        writer.append(rangeID: range)
        position.encode(into: &writer)
    }

    /// Forgets the range, but not that this replica id is used up, and the last entry that it knew
    /// to be committed.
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

    private func endRecord() {
        guard openRecord >= 0 else { return }
        let body = openRecord + LogRecord.headBytes
        invariant(writer.count - body <= Int(UInt32.max), "record too large: \(writer.count)")
        if writer.bytes[openRecord + 8] == LogRecord.Kind.entries.rawValue {
            // Behind the range id (9 bytes) and the first index (8).
            writer.patch(bigEndian: openCount, at: body + 17)
            writer.patch(bigEndian: openTerm, at: body + 21)
        }
        writer.patch(bigEndian: UInt32(writer.count - body), at: openRecord + 4)
        let sum = Checksum.crc32c(
            UnsafeRawBufferPointer(rebasing: writer.bytes[(openRecord + 4)...]))
        writer.patch(bigEndian: sum, at: openRecord)
        openRecord = -1
    }
}
