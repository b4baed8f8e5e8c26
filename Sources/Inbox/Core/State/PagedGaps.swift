import Base

/// The sequences among a queue's paged entries whose messages have left it.
///
/// ```
///   rows:   7 entry | 8 gap of 3 | (none) | (none) | 11 entry
/// ```
/// A gap has one row, in the place of its first entry, so memory holds only these two sums. Equal
/// on all replicas. Gaps only grow or merge, so two equal sums describe the same rows.
struct PagedGaps: Equatable, Sendable {
    private(set) var count: UInt64 = 0
    private(set) var sequences: UInt64 = 0

    var isEmpty: Bool { count == 0 }

    mutating func add(length: UInt64) {
        count += 1
        sequences += length
    }

    mutating func remove(length: UInt64) {
        count -= 1
        sequences -= length
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: count)
        writer.append(bigEndian: sequences)
    }

    /// Writes the value of a gap's row: an empty, removed entry with the length as its expiry.
    static func encodeRow(length: UInt64, into writer: inout ByteWriter) {
        writer.append(SessionQueue.Entry.gone)
        writer.append(bigEndian: length)
        writer.append([0, 0])
    }

    /// The length of the gap that a row with these fields stands for, or nil if it is an entry.
    static func length(flags: UInt8, expiresAt: UInt64) -> UInt64? {
        flags & SessionQueue.Entry.gone == 0 ? nil : expiresAt
    }
}

extension PagedGaps {
    init(_ fields: inout FieldReader) { self.init(count: fields.u64(), sequences: fields.u64()) }
}
