/// Allocates the blocks of a `MemoryEngine`.
///
/// A layer takes its small blocks from slabs of its own. If they shared pages with longer-lived
/// objects, such as the sessions that they describe, a checkpoint would return no memory.
///
/// Owned by one engine. Slabs are freed only with the allocator, so the log's limit between two
/// checkpoints bounds them.
struct PairAllocator: ~Copyable {
    private static var unit: Int { 16 }
    private static var classCount: Int { 65 }
    private static var slabSize: Int { 64 << 10 }

    /// Larger blocks come from malloc.
    private let smallBytesMax: Int
    /// The free blocks of each size in units, linked through their first word.
    private let freeLists: UnsafeMutablePointer<UnsafeMutableRawPointer?>
    private var slabs: [UnsafeMutableRawPointer] = []
    /// The unused bytes at the end of the last slab.
    private var left = 0

    init(usesSlabs: Bool) {
        smallBytesMax = usesSlabs ? (Self.classCount - 1) * Self.unit : 0
        freeLists = .allocate(capacity: Self.classCount)
        freeLists.initialize(repeating: nil, count: Self.classCount)
    }

    deinit {
        for slab in slabs { slab.deallocate() }
        freeLists.deallocate()
    }

    var slabBytes: Int { slabs.count * Self.slabSize }

    @inline(__always)
    mutating func allocate(_ size: Int) -> UnsafeMutableRawPointer {
        size <= smallBytesMax ? allocateSmall(size) : .allocate(byteCount: size, alignment: 8)
    }

    private mutating func allocateSmall(_ size: Int) -> UnsafeMutableRawPointer {
        let units = Self.units(size)
        if let block = freeLists[units] {
            freeLists[units] = block.load(as: UnsafeMutableRawPointer?.self)
            return block
        }
        if left < units * Self.unit {
            slabs.append(.allocate(byteCount: Self.slabSize, alignment: Self.unit))
            left = Self.slabSize
        }
        defer { left -= units * Self.unit }
        return slabs[slabs.count - 1] + (Self.slabSize - left)
    }

    /// `size` must be the size that was passed to `allocate`.
    func free(_ block: UnsafeMutableRawPointer, size: Int) {
        guard size <= smallBytesMax else { return block.deallocate() }
        let units = Self.units(size)
        block.storeBytes(of: freeLists[units], as: UnsafeMutableRawPointer?.self)
        freeLists[units] = block
    }

    private static func units(_ size: Int) -> Int { (size &+ unit &- 1) / unit }
}
