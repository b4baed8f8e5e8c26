/// Large bytes that are passed by reference: a range of a `SharedBlock`.
///
/// Any thread may hold a record. The block, and its charge in `LargeMemory`, end with the last
/// reference to any part of it. The bytes may be written only before the first hand-over.
@usableFromInline
package final class LargeRecord: Sendable {
    package let block: SharedBlock
    package let range: Range<Int>

    /// Takes over the caller's reference to the block.
    package init(taking block: SharedBlock) {
        self.block = block
        range = 0..<block.count
        block.addRecord()
    }

    /// Adds a reference to the block.
    package init(sharing block: SharedBlock, _ range: Range<Int>) {
        invariant(range.upperBound <= block.count, "\(range) exceeds a block of \(block.count)")
        block.retain()
        block.addRecord()
        self.block = block
        self.range = range
    }

    package convenience init(sharing block: SharedBlock) {
        self.init(sharing: block, 0..<block.count)
    }

    /// A copy that is not charged.
    package convenience init(copying bytes: UnsafeRawBufferPointer) {
        self.init(taking: SharedBlock.copy(of: bytes))
    }

    deinit {
        block.removeRecord()
        block.release()
    }

    package var count: Int { range.count }

    /// Valid as long as the record is. Prefer `withBytes` for a record in a local variable.
    package var bytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: block.bytes[range])
    }

    package var mutableBytes: UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(rebasing: block.mutableBytes[range])
    }

    package func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        withExtendedLifetime(self) { body(bytes) }
    }

    /// Shares the bytes at these offsets of the record.
    package func part(_ offsets: Range<Int>) -> LargeRecord {
        invariant(offsets.upperBound <= count, "\(offsets) exceeds a record of \(count) bytes")
        let start = range.lowerBound
        return LargeRecord(sharing: block, start + offsets.lowerBound..<start + offsets.upperBound)
    }

    /// Shares `inner` if it lies within this record.
    package func slice(_ inner: UnsafeRawBufferPointer) -> LargeRecord? {
        guard let start = inner.baseAddress, let base = bytes.baseAddress, start >= base,
            start + inner.count <= base + count
        else { return nil }
        let offset = start - base
        return part(offset..<offset + inner.count)
    }
}
