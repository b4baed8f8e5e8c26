import Base

/// The summary of `entryCount` consecutive paged entries. It has a row of its own, which a replica
/// loads instead of the entries' rows.
///
/// ```
///   key:    session | counters | first sequence u64
///   value:  version u8 | QoS 0 messages u16 | bytes u64 | last entry of a page u8 ...
/// ```
/// Blocks are aligned by sequence number, so all replicas write the same rows. The row is deleted
/// when the block's first entry stops being paged. A block has no row if it refers to a shared body
/// or was paged before `ClusterVersion.isolation`. Its entries are then loaded one by one.
struct PagedBlock {
    /// Part of the storage format.
    static var entryCount: UInt64 { 256 }

    let first: UInt64
    var qos0Messages: UInt16 = 0
    var bytes: UInt64 = 0
    /// The positions of the entries that end a page, if the block is too large for one.
    var pageBreaks: [UInt8] = []

    var end: UInt64 { first + Self.entryCount }

    static func starts(at sequence: UInt64) -> Bool { sequence % entryCount == 0 }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: qos0Messages)
        writer.append(bigEndian: bytes)
        writer.append(pageBreaks)
    }
}

extension PagedBlock {
    init(first: UInt64, _ row: inout FieldReader) {
        self.init(first: first, qos0Messages: row.u16(), bytes: row.u64())
        pageBreaks = [UInt8](row.slice(row.remaining))
    }

    /// Collects consecutive paged entries until they complete a block.
    struct Builder {
        /// Part of the storage format, because replicas compare their rows.
        private static var pageBytes: Int { 512 << 10 }

        /// The collected entries since the last block boundary, oldest first.
        private var entries: ArraySlice<(byteCount: UInt32, isQoS0: Bool, isShared: Bool)> = []

        var count: Int { entries.count }

        /// Returns the block that the entry completes, if it gets a row.
        mutating func append(_ entry: SessionQueue.Entry) -> PagedBlock? {
            entries.append((entry.byteCount, entry.qos == 0, entry.body >= 0))
            guard PagedBlock.starts(at: entry.sequence + 1) else { return nil }
            defer { entries = [] }
            guard count == PagedBlock.entryCount else { return nil }
            var block = PagedBlock(first: entry.sequence + 1 - PagedBlock.entryCount)
            var filled = 0
            for (position, one) in entries.enumerated() {
                if one.isShared { return nil }
                if one.isQoS0 { block.qos0Messages += 1 }
                block.bytes += UInt64(one.byteCount)
                filled += Int(one.byteCount)
                guard filled >= Self.pageBytes else { continue }
                block.pageBreaks.append(UInt8(position))
                filled = 0
            }
            return block
        }

        /// Adds earlier entries of the same block.
        mutating func prepend(_ earlier: Builder) { entries = earlier.entries + entries }

        mutating func removeFirst() { entries.removeFirst() }
    }
}
