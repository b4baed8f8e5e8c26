/// A pool of reusable buffers, in a few size classes, for bytes in transit. Each loop has one pool.
///
/// ```
///   classes: 512, 4 Ki, 16 Ki, 64 Ki, 256 Ki bytes, each with an intrusive free list
///   larger:  rounded up to a power of two, allocated and freed directly with malloc
/// ```
/// A block is an address and a capacity, and the capacity alone determines its class. Each block is
/// a separate allocation, so it may be returned to any pool: mail blocks are taken from one loop's
/// pool and returned to another's. In each class, the pool keeps no more blocks than it has had to
/// allocate, and at most `keepMax` bytes. A loop that receives more mail than it sends thus frees
/// the surplus.
@usableFromInline
package struct BlockPool: ~Copyable {
    /// The free list of one size class.
    @usableFromInline struct FreeList {
        @usableFromInline var head: UnsafeMutableRawPointer?
        /// The number of blocks that the list may hold, and how many of them it lacks.
        @usableFromInline var limit: Int32
        @usableFromInline var room: Int32
    }

    @inlinable static var classCount: Int { 5 }

    @usableFromInline let lists: UnsafeMutablePointer<FreeList>
    @usableFromInline let keepMax: Int
    /// The bytes taken from this pool and not returned. A block from another pool counts as
    /// negative when it is returned here, so the sum over all loops is correct.
    @inlinable
    package var bytesInUse: Int { bytesInUseStorage }
    @usableFromInline var bytesInUseStorage: Int
    /// Bytes kept for reuse.
    @inlinable
    package var bytesKept: Int { bytesKeptStorage }
    @usableFromInline var bytesKeptStorage: Int

    @usableFromInline
    package init(keepMax: Int = 4 * 1024 * 1024) {
        self.keepMax = keepMax
        lists = .allocate(capacity: Self.classCount)
        lists.initialize(repeating: FreeList(head: nil, limit: 0, room: 0), count: Self.classCount)
        bytesInUseStorage = 0
        bytesKeptStorage = 0
    }

    deinit {
        for index in 0..<Self.classCount {
            while let block = lists[index].head {
                lists[index].head = block.load(as: UnsafeMutableRawPointer?.self)
                block.deallocate()
            }
        }
        lists.deallocate()
    }

    /// The class that holds `count` bytes, or `classCount` if none does.
    @inlinable
    static func classIndex(holding count: Int) -> Int {
        if count <= 512 { return 0 }
        if count <= 4096 { return 1 }
        if count <= 16384 { return 2 }
        if count <= 65536 { return 3 }
        return count <= 262_144 ? 4 : classCount
    }

    @inlinable
    static func capacity(ofClass index: Int) -> Int {
        index == 0 ? 512 : 1024 &<< (index &* 2)
    }

    /// The capacity of the block that `take(atLeast: count)` returns.
    @inlinable
    package static func capacity(holding count: Int) -> Int {
        let index = classIndex(holding: count)
        if index < classCount { return capacity(ofClass: index) }
        return 1 &<< (Int.bitWidth &- (count &- 1).leadingZeroBitCount)
    }

    /// A block of at least `count` bytes, uninitialized, aligned to 16. Its capacity is
    /// `capacity(holding: count)`.
    @inlinable
    package mutating func take(atLeast count: Int) -> UnsafeMutableRawBufferPointer {
        let index = Self.classIndex(holding: count)
        let capacity = Self.capacity(holding: count)
        bytesInUseStorage &+= capacity
        let block: UnsafeMutableRawPointer
        if index < Self.classCount, let kept = lists[index].head {
            lists[index].head = kept.load(as: UnsafeMutableRawPointer?.self)
            lists[index].room &+= 1
            bytesKeptStorage &-= capacity
            block = kept
        } else {
            if index < Self.classCount, Int(lists[index].limit &+ 1) &* capacity <= keepMax {
                lists[index].limit &+= 1
                lists[index].room &+= 1
            }
            block = .allocate(byteCount: capacity, alignment: 16)
        }
        return UnsafeMutableRawBufferPointer(start: block, count: capacity)
    }

    /// Returns a block, which may come from any pool, to this pool.
    @inlinable
    package mutating func give(_ block: UnsafeMutableRawPointer, capacity: Int) {
        bytesInUseStorage &-= capacity
        let index = Self.classIndex(holding: capacity)
        if index < Self.classCount, lists[index].room > 0 {
            block.storeBytes(of: lists[index].head, as: UnsafeMutableRawPointer?.self)
            lists[index].head = block
            lists[index].room &-= 1
            bytesKeptStorage &+= capacity
        } else {
            block.deallocate()
        }
    }
}
