/// A slab allocator: fixed-size cells at stable addresses, identified by a 32-bit index, with a
/// free list.
///
/// ```
///   chunk 0: [cell 0 .. cell n-1]   chunk 1: [cell n .. 2n-1]   ...   (never moved)
///   free:    head -> index -> index -> none     (the link is stored in the free cell itself)
/// ```
/// Owned by one loop. The slab has no generations: if stale references are possible, the element
/// must carry its own. It holds at most 2^31 cells, and the caller must bound the count with its
/// own named limit.
@usableFromInline
package struct Slab<Element: ~Copyable>: ~Copyable {
    @inlinable static var chunkShift: Int { 8 }
    @inlinable static var chunkSize: Int { 1 << chunkShift }

    @usableFromInline var chunks: UnsafeMutablePointer<UnsafeMutableRawPointer>
    @usableFromInline var chunkCount: Int
    @usableFromInline var chunkCapacity: Int
    /// The chunks whose memory has been returned. None of their cells is on the free list.
    @usableFromInline var vacantCount: Int32 = 0
    @usableFromInline var freeHead: Int32
    /// The number of cells ever allocated. Every lower index is live, free or vacant.
    @usableFromInline var highWater: Int32
    /// The first vacant chunk. Each has a stub that holds the number of the next one.
    @usableFromInline var vacantHead: Int32 = 0
    /// The number of cells in use.
    @inlinable
    package var count: Int { liveCount }
    @usableFromInline var liveCount: Int

    @inlinable
    package init() {
        chunkCapacity = 8
        chunks = .allocate(capacity: chunkCapacity)
        chunkCount = 0
        freeHead = -1
        highWater = 0
        liveCount = 0
    }

    /// Frees the memory without destroying elements. The owner must first remove any element that
    /// needs cleanup.
    deinit {
        for index in 0..<chunkCount { chunks[index].deallocate() }
        chunks.deallocate()
    }

    @inlinable static var stride: Int {
        max(MemoryLayout<Element>.stride, MemoryLayout<Int32>.stride)
    }

    /// The allocated size in bytes, including free cells.
    @usableFromInline
    package var byteCount: Int { (chunkCount - Int(vacantCount)) * Self.chunkSize * Self.stride }

    @inlinable
    func cell(_ index: Int32) -> UnsafeMutableRawPointer {
        chunks[Int(index) &>> Self.chunkShift]
            + (Int(index) & (Self.chunkSize &- 1)) &* Self.stride
    }

    /// Moves `element` into a free cell and returns its index.
    @inlinable
    package mutating func insert(_ element: consuming Element) -> Int32 {
        let index: Int32
        if freeHead >= 0 {
            index = freeHead
            freeHead = cell(index).load(as: Int32.self)
        } else if vacantCount > 0 {
            index = reuseVacantChunk()
        } else {
            if Int(highWater) == chunkCount &<< Self.chunkShift { addChunk() }
            index = highWater
            highWater &+= 1
        }
        cell(index).initializeMemory(as: Element.self, to: element)
        liveCount &+= 1
        return index
    }

    @usableFromInline
    mutating func addChunk() {
        if chunkCount == chunkCapacity { chunks.reallocate(doubling: &chunkCapacity) }
        chunks[chunkCount] = Self.makeChunk()
        chunkCount += 1
    }

    /// Returns the memory of the chunks without an element. Visits every free cell.
    package mutating func releaseEmptyChunks() {
        var free = [[Int32]](repeating: [], count: chunkCount)
        while freeHead >= 0 {
            free[Int(freeHead) >> Self.chunkShift].append(freeHead)
            freeHead = cell(freeHead).load(as: Int32.self)
        }
        for (chunk, cells) in free.enumerated().reversed() {
            guard cells.count == Self.chunkSize else {
                for index in cells { linkFree(index) }
                continue
            }
            chunks[chunk].deallocate()
            chunks[chunk] = .allocate(byteCount: MemoryLayout<Int32>.size, alignment: 4)
            chunks[chunk].storeBytes(of: exchange(&vacantHead, with: Int32(chunk)), as: Int32.self)
            vacantCount += 1
        }
    }

    /// Returns the first cell of the chunk, and frees the others.
    @usableFromInline @inline(never)
    mutating func reuseVacantChunk() -> Int32 {
        let chunk = Int(vacantHead)
        vacantHead = chunks[chunk].load(as: Int32.self)
        vacantCount -= 1
        chunks[chunk].deallocate()
        chunks[chunk] = Self.makeChunk()
        let first = Int32(chunk << Self.chunkShift)
        for offset in (1..<Int32(Self.chunkSize)).reversed() { linkFree(first + offset) }
        return first
    }

    private mutating func linkFree(_ index: Int32) {
        cell(index).storeBytes(of: freeHead, as: Int32.self)
        freeHead = index
    }

    private static func makeChunk() -> UnsafeMutableRawPointer {
        .allocate(byteCount: chunkSize * stride, alignment: max(MemoryLayout<Element>.alignment, 4))
    }

    /// Moves the element out and frees its cell.
    @inlinable
    @discardableResult
    package mutating func remove(_ index: Int32) -> Element {
        let position = cell(index)
        let element = position.assumingMemoryBound(to: Element.self).move()
        position.storeBytes(of: freeHead, as: Int32.self)
        freeHead = index
        liveCount &-= 1
        return element
    }

    /// The element's address, which is stable until the element is removed. The index must be in
    /// use.
    @inlinable
    package subscript(pointer index: Int32) -> UnsafeMutablePointer<Element> {
        cell(index).assumingMemoryBound(to: Element.self)
    }
}
