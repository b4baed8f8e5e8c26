import Base
import RangeAPI

/// The in-memory routes of one range. Exact filters are in a hash table, wildcard filters are in a
/// trie, and receivers are in chained blocks. All blocks are allocated from one arena and linked by
/// 31-bit handles.
///
/// ```
///   tenant:    a branch whose name is the tenant; the root of the tenant's trie
///   branch:    parent u32 | own u32 | hash u32 | plus u32 | children u32 | name u16 | name
///   leaf:      parent u32 | own u32 | name u16 | tail u16 | name | tail
///   tail:      "/" and the remaining levels, or empty
///   exact:     own u32 | tenant u32 | length u16 | filter
///
///   children:  hash of (branch, level) -> branch, or leaf with `leafBit`
///   plus:      the child for "+"
///   own:       the receivers of the filter that ends at this node
///   hash:      the receivers of the filter that continues with "/#"
/// ```
/// The suffix that a filter shares with no other filter is stored as one leaf. A leaf becomes a
/// branch when a second filter passes through it. The table is owned by one `DistMachine` and
/// bounded by `DistLimits.rangeBytesMax`.
struct RouteTable: ~Copyable {
    var arena = BlockArena()
    var exact = HandleTable()
    var children = HandleTable()
    var tenants = HandleTable()
    var addresses = WorkerAddressTable()
    let revisions = FilterRevisions()
    let hasher: TableHash
    /// Incremented whenever the table of a receiver set shrinks or a set is reordered, which forces
    /// older cursors to restart. The initial value is random, so a cursor from another replica
    /// restarts as well.
    var layoutNumber: UInt32
    /// The number of routes and filters in the table, including fenced ones that are not swept yet.
    var routeCount = 0
    var filterCount = 0
    /// Whether routes are moving into or out of the table. It must not be searched meanwhile.
    var isBeingSplit = false
    /// The trie nodes that are waiting to be visited. The buffer is reused across matches.
    var pending = ScratchList<MatchFrame>()
    /// The start offset of each level of the topic being matched. The element after the last level
    /// is the topic's length plus one.
    var levelStarts = ScratchList<Int>()
    /// The keyed hash of each level, computed on first use.
    var levelHashes = ScratchList<UInt64>()

    init(seed: UInt64) {
        hasher = TableHash(seed: seed)
        layoutNumber = UInt32(truncatingIfNeeded: seed)
    }

    static var leafBit: UInt32 { 1 << 31 }

    /// The memory allocated from the system for routes, in bytes.
    var byteCount: Int {
        arena.touchedBytes + exact.byteCount + children.byteCount + tenants.byteCount
    }

    // MARK: Field offsets

    enum Branch {
        static let parent = 0
        static let own = 4
        static let hash = 8
        static let plus = 12
        static let children = 16
        static let nameCount = 20
        static let name = 22
    }

    enum Leaf {
        static let parent = 0
        static let own = 4
        static let nameCount = 8
        static let tailCount = 10
        static let name = 12
    }

    enum Exact {
        static let own = 0
        static let tenant = 4
        static let count = 8
        static let filter = 10
    }

    func word(_ handle: UInt32, _ offset: Int) -> UInt32 {
        arena[handle].load(fromByteOffset: offset, as: UInt32.self)
    }

    func setWord(_ handle: UInt32, _ offset: Int, _ value: UInt32) {
        arena[handle].storeBytes(of: value, toByteOffset: offset, as: UInt32.self)
    }

    func half(_ handle: UInt32, _ offset: Int) -> Int {
        Int(arena[handle].load(fromByteOffset: offset, as: UInt16.self))
    }

    func slot(_ handle: UInt32, _ offset: Int) -> UnsafeMutablePointer<UInt32> {
        (arena[handle] + offset).assumingMemoryBound(to: UInt32.self)
    }

    func part(_ handle: UInt32, _ offset: Int, _ count: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: arena[handle] + offset, count: count)
    }

    func branchName(_ branch: UInt32) -> UnsafeRawBufferPointer {
        part(branch, Branch.name, half(branch, Branch.nameCount))
    }

    func exactFilter(_ entry: UInt32) -> UnsafeRawBufferPointer {
        part(entry, Exact.filter, half(entry, Exact.count))
    }

    // MARK: Locating a filter's receivers

    /// The location of a filter: the head word of its receivers, and the block that holds that
    /// word.
    struct Location {
        enum Holder: Equatable {
            case exact, leaf, branch
        }
        var slot: UnsafeMutablePointer<UInt32>
        var holder: Holder
        var handle: UInt32
        /// Whether `slot` is a branch's `hash` word.
        var isHash = false
    }

    @inline(__always)
    func tenantRoot(_ tenant: UnsafeRawBufferPointer) -> UInt32 {
        let tag = UInt32(truncatingIfNeeded: hasher.hash(tenant))
        var position = Int(tag)
        while true {
            let root = tenants.candidate(tag, &position)
            if root == 0 || same(branchName(root), tenant) { return root }
        }
    }

    mutating func makeTenantRoot(_ tenant: UnsafeRawBufferPointer) -> UInt32 {
        let known = tenantRoot(tenant)
        if known != 0 { return known }
        let root = makeBranch(parent: 0, name: tenant)
        tenants.insert(UInt32(truncatingIfNeeded: hasher.hash(tenant)), root)
        return root
    }

    func exactTag(_ root: UInt32, _ filter: UnsafeRawBufferPointer) -> UInt32 {
        UInt32(truncatingIfNeeded: hasher.hash(filter, salt: UInt64(root)))
    }

    @inline(__always)
    func findExact(_ root: UInt32, _ filter: UnsafeRawBufferPointer) -> UInt32 {
        let tag = exactTag(root, filter)
        var position = Int(tag)
        while true {
            let entry = exact.candidate(tag, &position)
            if entry == 0 { return 0 }
            if word(entry, Exact.tenant) == root, same(exactFilter(entry), filter) {
                return entry
            }
        }
    }

    func find(
        _ tenant: UnsafeRawBufferPointer, _ filter: UnsafeRawBufferPointer, isExact: Bool
    ) -> Location? {
        let root = tenantRoot(tenant)
        guard root != 0 else { return nil }
        if !isExact { return findWildcard(root, filter) }
        let entry = findExact(root, filter)
        guard entry != 0 else { return nil }
        return Location(slot: slot(entry, Exact.own), holder: .exact, handle: entry)
    }

    mutating func make(
        _ tenant: UnsafeRawBufferPointer, _ filter: UnsafeRawBufferPointer, isExact: Bool
    ) -> Location {
        let root = makeTenantRoot(tenant)
        if !isExact { return makeWildcard(root, filter) }
        var entry = findExact(root, filter)
        if entry == 0 {
            entry = arena.allocate(Exact.filter + filter.count)
            setWord(entry, Exact.own, 0)
            setWord(entry, Exact.tenant, root)
            revisions.raise(entry)
            store(filter, entry, countAt: Exact.count, at: Exact.filter)
            exact.insert(exactTag(root, filter), entry)
            setWord(root, Branch.children, word(root, Branch.children) + 1)
        }
        return Location(slot: slot(entry, Exact.own), holder: .exact, handle: entry)
    }

    /// Frees the block of a filter that has no receivers left, and any ancestors that become empty
    /// as a result.
    mutating func prune(_ location: Location) {
        guard location.slot.pointee == 0 else { return }
        switch location.holder {
        case .exact:
            let root = word(location.handle, Exact.tenant)
            let filter = exactFilter(location.handle)
            exact.remove(exactTag(root, filter), location.handle)
            arena.free(location.handle, Exact.filter + filter.count)
            setWord(root, Branch.children, word(root, Branch.children) - 1)
            pruneBranches(from: root)
        case .leaf: pruneLeaf(location.handle)
        case .branch: pruneBranches(from: location.handle)
        }
    }

    func store(
        _ bytes: UnsafeRawBufferPointer, _ handle: UInt32, countAt: Int, at offset: Int
    ) {
        arena[handle].storeBytes(
            of: UInt16(truncatingIfNeeded: bytes.count), toByteOffset: countAt, as: UInt16.self)
        copy(bytes, to: arena[handle] + offset)
    }

    // MARK: Adding and removing

    /// Invalidates the routes of a node's epochs up to `epoch`. Returns false if they were already
    /// fenced.
    mutating func fence(_ node: NodeID, through epoch: LivenessEpoch) -> Bool {
        guard addresses.fence(node, through: epoch) else { return false }
        revisions.raiseAll()
        return true
    }

    /// The result of adding or removing a route.
    struct Outcome {
        var code: RouteCode
        /// The token that a transient route had before it was replaced.
        var oldToken: UInt64 = 0
    }

    var isFull: Bool { byteCount >= DistLimits.rangeBytesMax }

    mutating func add(_ item: RouteItem, isFull: Bool) -> Outcome {
        let shape = FilterShape(item.filter)
        guard shape != .invalid else { return Outcome(code: .malformed) }
        if !item.isStored, addresses.isFenced(item.address.node, item.epoch) {
            return Outcome(code: .epochVoid)
        }
        guard !isFull, addresses.hasRoom else {
            return Outcome(code: .rangeFull)
        }
        let location = make(item.tenant, item.filter, isExact: shape == .exact)
        let isNew = location.slot.pointee == 0
        let outcome = addReceiver(item, to: location.slot)
        revisions.raise(location.handle)
        if location.slot.pointee == 0 {
            prune(location)
        } else if isNew {
            filterCount += 1
        }
        if outcome.code == .added { routeCount += 1 }
        return outcome
    }

    /// Inserts a previously stored route. A route of a fenced epoch is inserted too, and is swept
    /// later.
    mutating func insertLoaded(_ item: RouteItem) -> Bool {
        let shape = FilterShape(item.filter)
        guard shape != .invalid, addresses.hasRoom else { return false }
        let location = make(item.tenant, item.filter, isExact: shape == .exact)
        if location.slot.pointee == 0 { filterCount += 1 }
        if addReceiver(item, to: location.slot).code == .added { routeCount += 1 }
        revisions.raise(location.handle)
        return true
    }

    mutating func remove(_ item: RouteItem) -> Outcome {
        let shape = FilterShape(item.filter)
        guard shape != .invalid else { return Outcome(code: .malformed) }
        guard let location = find(item.tenant, item.filter, isExact: shape == .exact) else {
            return Outcome(code: .absent)
        }
        guard removeReceiver(item, from: location.slot) else { return Outcome(code: .absent) }
        revisions.raise(location.handle)
        routeCount -= 1
        if location.slot.pointee == 0 { filterCount -= 1 }
        prune(location)
        return Outcome(code: .removed)
    }
}

@inline(__always)
func same(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
    left.count == right.count && equalBytes(left, right)
}

func copy(_ bytes: UnsafeRawBufferPointer, to target: UnsafeMutableRawPointer) {
    guard let start = bytes.baseAddress, bytes.count > 0 else { return }
    target.copyMemory(from: start, byteCount: bytes.count)
}
