/// An allocator for variable-size blocks at stable addresses. Blocks are addressed by 31-bit
/// handles, in units of eight bytes.
///
/// ```
///   chunk (1 MiB): [block][block][free][block] ... [never used yet]   (never moved, never shrunk)
///   handle:        chunk number | unit within the chunk; 0 means none
///   free lists:    one per size up to 1 KiB, then one per power of two up to 1 MiB
/// ```
/// Owned by one loop. The caller passes a block's size when freeing it (taken from the block's own
/// header), so the arena adds no per-block overhead. An allocation tries a free block of the right
/// size first, then unused memory, then part of a larger free block from the exact size classes.
/// The owner must check `byteCount` against its own limit before it allocates.
@usableFromInline
package struct BlockArena: ~Copyable {
    @usableFromInline static var chunkShift: Int { 17 }
    static var chunkUnits: Int { 1 << chunkShift }
    /// The number of exact size classes. Each size up to this many units has its own free list.
    static var exactClasses: Int { 128 }
    static var classCount: Int { exactClasses + 10 }
    /// The maximum block size in bytes.
    package static var blockBytesMax: Int { chunkUnits * 8 }
    /// The number of bytes that handles can address: 2^30 units.
    package static var byteCountMax: Int { 1 << 33 }

    @usableFromInline var chunks: UnsafeMutablePointer<UnsafeMutableRawPointer>
    var chunkCount = 0
    var chunkCapacity = 8
    /// The chunks whose memory has been returned. Each has a stub that holds the next one's number.
    private var vacantCount: Int32 = 0
    private var vacantHead: Int32 = 0
    /// The unused part of the newest chunk, in units from the start of the first chunk.
    var freshNext = 0
    var freshEnd = 0
    let freeHeads: UnsafeMutablePointer<UInt32>
    /// A bitmap of the exact size classes that have free blocks.
    var exactFree: (UInt64, UInt64) = (0, 0)
    /// Bytes in blocks that are in use, rounded up to units.
    package private(set) var liveBytes = 0

    package init() {
        chunks = .allocate(capacity: chunkCapacity)
        freeHeads = .allocate(capacity: Self.classCount)
        freeHeads.initialize(repeating: 0, count: Self.classCount)
    }

    deinit {
        for index in 0..<chunkCount { chunks[index].deallocate() }
        chunks.deallocate()
        freeHeads.deallocate()
    }

    /// The allocated size in bytes, including free blocks.
    package var byteCount: Int { (chunkCount - Int(vacantCount)) * Self.blockBytesMax }

    /// The allocated bytes that have ever been used, and that the kernel has therefore backed with
    /// memory.
    package var touchedBytes: Int { byteCount - (freshEnd - freshNext) * 8 }

    /// The block's address, which is stable until the block is freed.
    @inlinable
    package subscript(handle: UInt32) -> UnsafeMutableRawPointer {
        chunks[Int(handle) &>> Self.chunkShift]
            + (Int(handle) & (1 &<< Self.chunkShift &- 1)) &* 8
    }

    /// A read-only view of the arena, which a closure on a hot path can capture instead of the
    /// arena's owner. Valid until the next allocation.
    @inlinable
    package var view: BlockView { BlockView(chunks: chunks) }

    /// Allocates an uninitialized block of at least `bytes` bytes. `bytes` must not exceed
    /// `blockBytesMax`.
    package mutating func allocate(_ bytes: Int) -> UInt32 {
        let (index, units) = Self.sizeClass(bytes)
        liveBytes += units * 8
        if freeHeads[index] != 0 { return popFree(index) }
        if freshNext + units <= freshEnd { return takeFresh(units) }
        if index < Self.exactClasses, let larger = firstFree(from: index + 1) {
            let handle = popFree(larger)
            pushFree(handle + UInt32(units), units: larger + 1 - units)
            return handle
        }
        addChunk()
        return takeFresh(units)
    }

    /// Frees a block. `bytes` must be the size that was passed to `allocate`.
    package mutating func free(_ handle: UInt32, _ bytes: Int) {
        let (index, units) = Self.sizeClass(bytes)
        liveBytes -= units * 8
        link(handle, index)
    }

    static func sizeClass(_ bytes: Int) -> (index: Int, units: Int) {
        let units = max(1, (bytes + 7) >> 3)
        if units <= exactClasses { return (units - 1, units) }
        let bits = Int.bitWidth - (units - 1).leadingZeroBitCount
        invariant(bits <= chunkShift, "block of \(bytes) bytes is too large")
        return (exactClasses + bits - 8, 1 << bits)
    }

    private mutating func takeFresh(_ units: Int) -> UInt32 {
        defer { freshNext += units }
        return UInt32(freshNext)
    }

    private mutating func popFree(_ index: Int) -> UInt32 {
        let handle = freeHeads[index]
        freeHeads[index] = self[handle].load(as: UInt32.self)
        if freeHeads[index] == 0 { mark(index, free: false) }
        return handle
    }

    private mutating func link(_ handle: UInt32, _ index: Int) {
        self[handle].storeBytes(of: freeHeads[index], as: UInt32.self)
        freeHeads[index] = handle
        mark(index, free: true)
    }

    private mutating func mark(_ index: Int, free: Bool) {
        guard index < Self.exactClasses else { return }
        let bit = UInt64(1) << UInt64(index & 63)
        if index < 64 {
            exactFree.0 = free ? exactFree.0 | bit : exactFree.0 & ~bit
        } else {
            exactFree.1 = free ? exactFree.1 | bit : exactFree.1 & ~bit
        }
    }

    private func firstFree(from index: Int) -> Int? {
        if index < 64 {
            let low = exactFree.0 & (UInt64.max << UInt64(index))
            if low != 0 { return low.trailingZeroBitCount }
        }
        let skip = max(0, index - 64)
        guard skip < 64 else { return nil }
        let high = exactFree.1 & (UInt64.max << UInt64(skip))
        return high == 0 ? nil : 64 + high.trailingZeroBitCount
    }

    /// Puts a contiguous run of units on the free lists. A run larger than the largest exact size
    /// class is split into pieces.
    private mutating func pushFree(_ handle: UInt32, units: Int) {
        var handle = handle
        var rest = units
        while rest > 0 {
            let piece = min(rest, Self.exactClasses)
            link(handle, piece - 1)
            handle += UInt32(piece)
            rest -= piece
        }
    }

    private mutating func addChunk() {
        pushFree(UInt32(freshNext), units: freshEnd - freshNext)
        if vacantCount > 0 { return reuseVacantChunk() }
        if chunkCount == chunkCapacity { chunks.reallocate(doubling: &chunkCapacity) }
        invariant(byteCount < Self.byteCountMax, "arena of \(byteCount) bytes is full")
        chunks[chunkCount] = .allocate(byteCount: Self.blockBytesMax, alignment: 16)
        // Handle 0 means none, so the very first unit is never allocated.
        freshNext = chunkCount << Self.chunkShift + (chunkCount == 0 ? 1 : 0)
        chunkCount += 1
        freshEnd = chunkCount << Self.chunkShift
    }

    /// Returns the memory of the chunks without a live block. Visits every free block.
    package mutating func releaseEmptyChunks() {
        var freeUnits = [Int](repeating: 0, count: chunkCount)
        var lists = [[UInt32]](repeating: [], count: Self.classCount)
        for index in lists.indices {
            let units = index < Self.exactClasses ? index + 1 : 1 << (index - Self.exactClasses + 8)
            while freeHeads[index] != 0 {
                let handle = popFree(index)
                freeUnits[Int(handle) >> Self.chunkShift] += units
                lists[index].append(handle)
            }
        }
        for (index, handles) in lists.enumerated() {
            for handle in handles.reversed()
            where freeUnits[Int(handle) >> Self.chunkShift] < Self.chunkUnits {
                link(handle, index)
            }
        }
        for chunk in freeUnits.indices where freeUnits[chunk] == Self.chunkUnits {
            chunks[chunk].deallocate()
            chunks[chunk] = .allocate(byteCount: MemoryLayout<Int32>.size, alignment: 4)
            chunks[chunk].storeBytes(of: exchange(&vacantHead, with: Int32(chunk)), as: Int32.self)
            vacantCount += 1
        }
    }

    private mutating func reuseVacantChunk() {
        let chunk = Int(vacantHead)
        vacantHead = chunks[chunk].load(as: Int32.self)
        vacantCount -= 1
        chunks[chunk].deallocate()
        chunks[chunk] = .allocate(byteCount: Self.blockBytesMax, alignment: 16)
        freshNext = chunk << Self.chunkShift
        freshEnd = freshNext + Self.chunkUnits
    }
}

/// Resolves an arena's handles to addresses without holding the arena.
@usableFromInline
package struct BlockView {
    @usableFromInline let chunks: UnsafeMutablePointer<UnsafeMutableRawPointer>

    @inlinable
    init(chunks: UnsafeMutablePointer<UnsafeMutableRawPointer>) { self.chunks = chunks }

    @inlinable @inline(__always)
    package subscript(handle: UInt32) -> UnsafeMutableRawPointer {
        chunks[Int(handle) &>> BlockArena.chunkShift]
            + (Int(handle) & (1 &<< BlockArena.chunkShift &- 1)) &* 8
    }
}
