import Base

/// Caches plans by their set of matching filters. All topics that match the same filters share one
/// plan, so a topic that was never seen before needs no new plan.
///
/// ```
///   block:  plan u64 | tag u32 | count u16 | used u8 | 0 u8 | filters (16 bytes each)
/// ```
/// A change of a filter's receivers changes the filter's revision. A plan cached under the old
/// revision is never found again and is evicted when space runs out. The table is owned by a route
/// cache and bounded by `countMax` and `RouteCacheLimits.sharedPlanBytesMax`.
struct SharedPlans: ~Copyable {
    private enum Block {
        static let plan = 0
        static let tag = 8
        static let count = 12
        static let used = 14
        static let filters = 16
    }

    static var countMax: Int { 16_384 }

    private let hasher: TableHash
    private var arena = BlockArena()
    private var index = HandleTable()
    /// The total size of the cached plans, in bytes.
    private(set) var planBytes = 0

    init(hasher: TableHash) { self.hasher = hasher }

    deinit {
        for position in 0..<index.slotCount {
            let handle = index.handle(at: position)
            if handle != 0 { plan(arena[handle]).release() }
        }
    }

    var count: Int { index.count }
    /// The size of the table in bytes, excluding the plans.
    var byteCount: Int { arena.liveBytes + index.byteCount }

    private func plan(_ block: UnsafeMutableRawPointer) -> RoutePlan {
        // A block always holds a plan's address.
        let address = block.load(fromByteOffset: Block.plan, as: UInt.self)
        return RoutePlan(base: UnsafeMutableRawPointer(bitPattern: address).unsafelyUnwrapped)
    }

    private func tag(_ filters: UnsafeRawBufferPointer) -> UInt32 {
        UInt32(truncatingIfNeeded: hasher.hash(filters))
    }

    func find(_ filters: UnsafeRawBufferPointer) -> RoutePlan? {
        let tag = tag(filters)
        var position = Int(tag)
        while true {
            let handle = index.candidate(tag, &position)
            if handle == 0 { return nil }
            let block = arena[handle]
            guard bytes(block) == filters.count,
                equalBytes(
                    filters,
                    UnsafeRawBufferPointer(start: block + Block.filters, count: filters.count))
            else { continue }
            block.storeBytes(of: 1, toByteOffset: Block.used, as: UInt8.self)
            return plan(block)
        }
    }

    private func bytes(_ block: UnsafeMutableRawPointer) -> Int {
        Int(block.load(fromByteOffset: Block.count, as: UInt16.self)) * 16
    }

    /// Adds a plan, which must not be in the table. The table takes over a reference that the
    /// caller has counted.
    mutating func insert(_ filters: UnsafeRawBufferPointer, _ plan: RoutePlan) {
        let handle = arena.allocate(Block.filters + filters.count)
        let block = arena[handle]
        let tag = tag(filters)
        block.storeBytes(of: UInt(bitPattern: plan.base), toByteOffset: Block.plan, as: UInt.self)
        block.storeBytes(of: tag, toByteOffset: Block.tag, as: UInt32.self)
        block.storeBytes(
            of: UInt16(truncatingIfNeeded: filters.count / 16), toByteOffset: Block.count,
            as: UInt16.self)
        block.storeBytes(of: 1, toByteOffset: Block.used, as: UInt8.self)
        copy(filters, to: block + Block.filters)
        index.insert(tag, handle)
        planBytes += plan.byteCount
    }

    /// Removes the plans that were not looked up since the last call, or all plans. `body` must
    /// release each removed plan.
    mutating func removeUnused(all: Bool, _ body: (RoutePlan) -> Void) {
        var doomed: [UInt32] = []
        for position in 0..<index.slotCount {
            let handle = index.handle(at: position)
            if handle == 0 { continue }
            if all || arena[handle].load(fromByteOffset: Block.used, as: UInt8.self) == 0 {
                doomed.append(handle)
            } else {
                arena[handle].storeBytes(of: 0, toByteOffset: Block.used, as: UInt8.self)
            }
        }
        for handle in doomed {
            let block = arena[handle]
            let plan = plan(block)
            planBytes -= plan.byteCount
            index.remove(block.load(fromByteOffset: Block.tag, as: UInt32.self), handle)
            arena.free(handle, Block.filters + bytes(block))
            body(plan)
        }
    }
}
