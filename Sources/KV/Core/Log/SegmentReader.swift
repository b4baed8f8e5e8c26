import Base

/// Reads one segment group by group, and distinguishes a torn write from corruption.
struct SegmentReader {
    /// The location of an entry in the log.
    struct Position {
        var segment: UInt64
        var bytes: ByteRange
        var term: UInt64
        var kind: UInt8
    }

    /// The reason why reading stopped before the end of the segment.
    struct Fault: Error, Equatable {
        var offset: Int
        var problem: String
        /// The offset of the unreadable group. Nil if the records were readable but inconsistent,
        /// which a crash cannot explain.
        var group: Int?
    }

    let number: UInt64
    let seed: UInt32

    init(number: UInt64, identity: LogIdentity) {
        self.number = number
        seed = GroupHead.seed(segment: number, identity: identity)
    }

    /// Parses the records of the group at an offset. A group is accepted only if all of it is
    /// valid.
    func group(
        _ bytes: RawSpan, at offset: Int
    ) throws(Fault) -> (records: [LogRecord], end: Int) {
        guard let head = bytes.withUnsafeBytes({ GroupHead($0, at: offset, seed: seed) }) else {
            throw Fault(offset: offset, problem: "a group header is damaged", group: offset)
        }
        let end = offset + head.totalCount
        guard end <= bytes.byteCount else {
            throw Fault(offset: offset, problem: "the file ends within a group", group: offset)
        }
        let start = offset + GroupHead.byteCount
        var reader = ByteReader(offset: start, end: start + head.length)
        var records: [LogRecord] = []
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                records.append(try LogRecord(bytes, reader: &reader, isChecked: true))
            }
        } catch {
            throw Fault(offset: reader.offset, problem: "a record is damaged", group: offset)
        }
        guard bytes.unsafeLoad(fromByteOffset: end - 1, as: UInt8.self) == GroupHead.trailer[0]
        else {
            throw Fault(offset: end - 1, problem: "a group trailer is damaged", group: offset)
        }
        return (records, end)
    }

    /// The locations of the entries in a record.
    func positions(
        _ bytes: RawSpan, _ body: ByteRange, count: Int
    ) throws(LogTable.Contradiction) -> [Position] {
        var reader = ByteReader(offset: Int(body.offset), end: body.end)
        var positions: [Position] = []
        positions.reserveCapacity(min(count, reader.remaining / 13))
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                let term = try reader.readUInt64(bytes)
                let kind = try reader.readUInt8(bytes)
                let entry = try reader.takeLengthPrefixed32(bytes)
                positions.append(Position(segment: number, bytes: entry, term: term, kind: kind))
            }
            if positions.count == count { return positions }
        } catch {}
        throw .init(problem: "a record does not contain the \(count) entries that it declares")
    }

    /// Whether a crash explains why the group at `offset` in the newest segment cannot be read.
    /// Offset 0 refers to the segment's own header.
    ///
    /// A crash can lose the end of the data that was not fsynced, or sectors within it, which then
    /// read as zeros. It never alters bytes and never loses fsynced data. The later groups record
    /// how far the segment was fsynced.
    func isTorn(_ bytes: UnsafeRawBufferPointer, at offset: Int) -> Bool {
        guard !isSynced(bytes, offset) else { return false }
        let head = GroupHead(bytes, at: offset, seed: seed)
        let end = head.map { offset + $0.totalCount } ?? bytes.count
        let headCount = offset == 0 ? SegmentHead.byteCount : GroupHead.byteCount
        if end > bytes.count || bytes.count - offset < headCount { return true }
        var start = offset
        while start < end {
            let next = min((start / Self.sector + 1) * Self.sector, end)
            if bytes[start..<next].allSatisfy({ $0 == 0 }) { return true }
            start = next
        }
        return false
    }

    /// Whether a later group records that this offset had been fsynced.
    private func isSynced(_ bytes: UnsafeRawBufferPointer, _ offset: Int) -> Bool {
        let first = UInt8(truncatingIfNeeded: GroupHead.magic >> 24)
        var position = offset + 1
        while position + GroupHead.byteCount <= bytes.count {
            if bytes[position] == first, let head = GroupHead(bytes, at: position, seed: seed),
                head.synced > offset
            {
                return true
            }
            position += 1
        }
        return false
    }

    /// The smallest unit that a disk writes atomically.
    private static let sector = 512
}
