import Base
import RangeAPI

/// The limits of a worker's route cache.
package struct RouteCacheLimits: Sendable {
    /// The maximum number of cached topics, including topics without receivers.
    package var entriesMax = 262_144
    /// The maximum bytes of entries and plans. Above it, topics that were not used recently are
    /// evicted.
    package var bytesMax = 64 << 20
    /// The maximum bytes of plans that are shared by topics matching the same filters. Counts
    /// towards `bytesMax`.
    package var sharedPlanBytesMax = 16 << 20
    /// The maximum number of open queries. At the limit, `beginQuery` returns nil.
    package var openQueriesMax = 8_192
    /// When a topic's routes change, a plan up to this size in bytes is patched and a larger plan
    /// is dropped.
    package var patchedPlanBytesMax = 4 << 10
    /// After this many patched plans, one pass over the log drops plans instead. Nothing slows the
    /// writers of the log, so its reader must be faster than they are.
    package var patchedPlansPerPassMax: UInt64 = 256
    /// The maximum number of patches buffered for one open query, or the number of persistent
    /// receivers in its response so far if that is greater. A query that exceeds the limit
    /// restarts.
    package var queryPatchesMax = 4096
    /// The maximum number of queries that collect their own wildcard patches. Each of these queries
    /// is compared with every wildcard patch of its tenant.
    package var collectingQueriesMax = 128
    /// The maximum number of pages of one query. A query that exceeds it fails.
    package var queryPagesMax = 65_536
    /// After this many restarts, a query requests each part as a single page, so that no route
    /// change can occur between pages.
    package var queryRestartsMax = 8
    /// The number of changed wildcard filters that are certainly remembered.
    package var changedFiltersMax = 98_304

    package init() {}
}

/// The result of looking up a topic in the cache.
@usableFromInline
package enum RouteLookup {
    /// The plan is valid until `changes` increases, unless it is retained.
    case hit(RoutePlan)
    /// A query for the topic is in flight. Publishes on this topic wait for it.
    case pending(QueryID)
    /// The topic is not cached and must be queried.
    case miss
}

/// Identifies an open query of a route cache.
@usableFromInline
package struct QueryID: Hashable, Sendable {
    @usableFromInline package var rawValue: UInt64
    @inlinable
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }

    /// A small number that is unique among the open queries.
    @inlinable package var slot: Int { Int(rawValue & 0xFFFF_FFFF) }
}

/// One worker's cache from topics to route plans. A hit costs one hash lookup and no reference
/// counting.
///
/// ```
///   entry:  plan u64 (or query id) | checked through u64 | tenant u32 | count u16 |
///           state u8 | used u8 | topic
/// ```
/// The cache is owned by its worker's loop and bounded by `RouteCacheLimits`. It uses CLOCK
/// eviction: the hand drops entries that were not used since it last passed them.
///
/// A patch of an exact filter finds its topic's entry by hash. A patch of a wildcard filter goes
/// into a ring of the last 256 such patches and is compared with a topic only when that topic is
/// next looked up. Each entry records the last patch that it was checked against, so the cost of a
/// SUBSCRIBE does not depend on the number of cached topics. If more wildcard patches arrive during
/// a query than the ring holds, the query restarts and then collects the patches that match its
/// topic itself.
@usableFromInline
package struct RouteCache: ~Copyable {
    @usableFromInline
    enum Entry {
        @usableFromInline static var value: Int { 0 }
        @usableFromInline static var checked: Int { 8 }
        @usableFromInline static var tenant: Int { 16 }
        @usableFromInline static var count: Int { 20 }
        @usableFromInline static var state: Int { 22 }
        @usableFromInline static var used: Int { 23 }
        @usableFromInline static var topic: Int { 24 }

        @usableFromInline static var ready: UInt8 { 0 }
        @usableFromInline static var pending: UInt8 { 1 }
    }

    /// The number of wildcard patches that are kept for catching up. A topic that has missed more
    /// is queried again, unless `history` shows that none of them matches it.
    static var ringSize: UInt64 { 256 }

    /// Comparing a topic with more wildcard patches than this costs more than resolving it locally.
    static var localCatchUpMax: UInt64 { 16 }

    private static var droppedAtOnceMax: Int { 8_192 }

    package let own: WorkerAddress
    let limits: RouteCacheLimits
    @usableFromInline let hasher: TableHash
    @usableFromInline var arena = BlockArena()
    @usableFromInline var index = HandleTable()
    /// The number of wildcard patches seen so far, which is also the sequence number of the newest.
    @usableFromInline var wildcardSequence: UInt64 = 0 { didSet { changes &+= 1 } }
    /// Incremented whenever a previously returned plan may have become invalid.
    @usableFromInline
    package private(set) var changes: UInt64 = 0
    var ring: [CachedPatch] = []
    var history: WildcardHistory
    /// The position of the CLOCK hand in `index`.
    var hand = 0
    /// Bytes of all plans that the cache keeps, each counted once.
    var planBytes = 0
    /// The plans cached by filter set, and scratch state for resolving topics from local state
    /// machines.
    var shared: SharedPlans
    var admission: AdmissionFilter
    var matched: [MatchedFilter] = []
    /// The revision keeps a shared plan of earlier receivers from being found.
    var common: (receivers: [CommonReceiver], revision: UInt32) = ([], 0)
    var responseWriter = ByteWriter(capacity: 256)
    var interned: InternedPlans
    var queries = QueryTable()
    /// The query that currently requests single-page responses, if any.
    var singlePageQuery: QueryID?
    var tenants = CachedTenants()
    /// False while queries are served by other nodes, because patches from local replicas say
    /// nothing about those responses. Changes then arrive through `invalidate`, and drop the plans
    /// that they affect.
    package var appliesPatches = true
    /// Whether the last miss could be resolved by direct calls. It affects only costs.
    package var resolvesLocally = false
    /// Whether `invalidate` affected the topic of the query that completed last, while that query
    /// was open. Its plan may then lack the change.
    package internal(set) var isLastPlanOutdated = false
    /// The last patch of each range that has been applied.
    var progress: [(range: RangeID, number: UInt64)] = []
    package internal(set) var metrics = RouteCacheMetrics()

    /// `own` is this worker's address. `seed` is provided by the system or the simulator.
    package init(own: WorkerAddress, seed: UInt64, limits: RouteCacheLimits = RouteCacheLimits()) {
        self.own = own
        self.limits = limits
        hasher = TableHash(seed: seed)
        shared = SharedPlans(hasher: hasher)
        admission = AdmissionFilter(hasher: hasher)
        interned = InternedPlans(hasher: hasher)
        history = WildcardHistory(hasher: hasher, filtersMax: limits.changedFiltersMax)
    }

    deinit {
        for position in 0..<index.slotCount {
            let entry = index.handle(at: position)
            if entry != 0, state(entry) == Entry.ready { plan(entry).release() }
        }
    }

    /// Topics in the cache.
    package var count: Int { index.count }
    package var byteCount: Int {
        arena.liveBytes + index.byteCount + planBytes + shared.byteCount + admission.byteCount
            + history.byteCount
    }

    // MARK: Lookup

    /// Looks up a topic. `tenant` is this worker's number for the tenant.
    @inlinable
    package mutating func lookup(
        tenant: UInt32, topic: UnsafeRawBufferPointer
    ) -> RouteLookup {
        let blocks = arena.view
        let entry = find(tenant, topic, blocks)
        if entry == 0 { return .miss }
        let block = blocks[entry]
        if block.load(fromByteOffset: Entry.state, as: UInt8.self) == Entry.ready,
            block.load(fromByteOffset: Entry.checked, as: UInt64.self) == wildcardSequence
        {
            if block.load(fromByteOffset: Entry.used, as: UInt8.self) == 0 {
                block.storeBytes(of: 1, toByteOffset: Entry.used, as: UInt8.self)
            }
            return .hit(plan(block))
        }
        return lookupSlowly(entry)
    }

    /// Whether `lookup` would return a plan with the same receivers as `expected`. Unlike `lookup`,
    /// this never replaces or drops a plan, so `expected` stays valid.
    @inlinable @inline(__always)
    package mutating func isCached(
        tenant: UInt32, topic: UnsafeRawBufferPointer, with expected: RoutePlan
    ) -> Bool {
        let blocks = arena.view
        let entry = find(tenant, topic, blocks)
        if entry == 0 { return false }
        let block = blocks[entry]
        guard block.load(fromByteOffset: Entry.state, as: UInt8.self) == Entry.ready,
            plan(block).hasSameReceivers(as: expected),
            block.load(fromByteOffset: Entry.checked, as: UInt64.self) == wildcardSequence
                || skipUnrelatedPatches(entry)
        else { return false }
        if block.load(fromByteOffset: Entry.used, as: UInt8.self) == 0 {
            block.storeBytes(of: 1, toByteOffset: Entry.used, as: UInt8.self)
        }
        return true
    }

    func find(_ tenant: UInt32, _ topic: UnsafeRawBufferPointer) -> UInt32 {
        find(tenant, topic, arena.view)
    }

    @inlinable @inline(__always)
    func find(
        _ tenant: UInt32, _ topic: UnsafeRawBufferPointer, _ blocks: BlockView
    ) -> UInt32 {
        let tag = UInt32(truncatingIfNeeded: hasher.hash(topic, salt: UInt64(tenant)))
        var position = Int(tag)
        while true {
            let entry = index.candidate(tag, &position)
            if entry == 0 { return 0 }
            let block = blocks[entry]
            if block.load(fromByteOffset: Entry.tenant, as: UInt32.self) == tenant,
                Int(block.load(fromByteOffset: Entry.count, as: UInt16.self)) == topic.count,
                equalBytes(
                    topic,
                    UnsafeRawBufferPointer(start: block + Entry.topic, count: topic.count))
            {
                return entry
            }
        }
    }

    func plan(_ entry: UInt32) -> RoutePlan { plan(arena[entry]) }

    @inlinable @inline(__always)
    func plan(_ block: UnsafeMutableRawPointer) -> RoutePlan {
        // A ready entry always holds a plan's address.
        let address = block.load(fromByteOffset: Entry.value, as: UInt.self)
        return RoutePlan(base: UnsafeMutableRawPointer(bitPattern: address).unsafelyUnwrapped)
    }

    /// The slow path, for an entry whose query is in flight or that has not been checked against
    /// the newest patches.
    @usableFromInline
    mutating func lookupSlowly(_ entry: UInt32) -> RouteLookup {
        if state(entry) == Entry.pending { return .pending(QueryID(value(entry))) }
        guard !isCheaperToResolve(entry), catchUp(entry) else {
            drop(entry)
            return .miss
        }
        arena[entry].storeBytes(of: 1, toByteOffset: Entry.used, as: UInt8.self)
        return .hit(plan(entry))
    }

    // MARK: Entries

    func state(_ entry: UInt32) -> UInt8 {
        arena[entry].load(fromByteOffset: Entry.state, as: UInt8.self)
    }

    func value(_ entry: UInt32) -> UInt64 {
        arena[entry].load(fromByteOffset: Entry.value, as: UInt64.self)
    }

    func checked(_ entry: UInt32) -> UInt64 {
        arena[entry].load(fromByteOffset: Entry.checked, as: UInt64.self)
    }

    func setChecked(_ entry: UInt32) {
        arena[entry].storeBytes(
            of: wildcardSequence, toByteOffset: Entry.checked, as: UInt64.self)
    }

    func tenant(_ entry: UInt32) -> UInt32 {
        arena[entry].load(fromByteOffset: Entry.tenant, as: UInt32.self)
    }

    func topic(_ entry: UInt32) -> UnsafeRawBufferPointer {
        let count = arena[entry].load(fromByteOffset: Entry.count, as: UInt16.self)
        return UnsafeRawBufferPointer(start: arena[entry] + Entry.topic, count: Int(count))
    }

    /// Adds a topic with its plan. The entry takes over the caller's reference to the plan.
    mutating func insert(
        _ tenant: UInt32, _ topic: UnsafeRawBufferPointer, _ plan: RoutePlan
    ) {
        setPlan(insert(tenant, topic, pending: QueryID(0)), plan)
    }

    @discardableResult
    mutating func insert(
        _ tenant: UInt32, _ topic: UnsafeRawBufferPointer, pending id: QueryID
    ) -> UInt32 {
        makeRoom()
        let entry = arena.allocate(Entry.topic + topic.count)
        let block = arena[entry]
        block.storeBytes(of: id.rawValue, toByteOffset: Entry.value, as: UInt64.self)
        block.storeBytes(of: tenant, toByteOffset: Entry.tenant, as: UInt32.self)
        block.storeBytes(
            of: UInt16(truncatingIfNeeded: topic.count), toByteOffset: Entry.count,
            as: UInt16.self)
        block.storeBytes(of: Entry.pending, toByteOffset: Entry.state, as: UInt8.self)
        block.storeBytes(of: 1, toByteOffset: Entry.used, as: UInt8.self)
        copy(topic, to: block + Entry.topic)
        setChecked(entry)
        index.insert(tag(tenant, topic), entry)
        return entry
    }

    func tag(_ tenant: UInt32, _ topic: UnsafeRawBufferPointer) -> UInt32 {
        UInt32(truncatingIfNeeded: hasher.hash(topic, salt: UInt64(tenant)))
    }

    /// Gives a ready or pending entry a new plan. The entry takes over the caller's reference to
    /// the plan.
    mutating func setPlan(_ entry: UInt32, _ plan: RoutePlan) {
        changes &+= 1
        if state(entry) == Entry.ready { releasePlan(entry) }
        arena[entry].storeBytes(
            of: UInt64(UInt(bitPattern: plan.base)), toByteOffset: Entry.value, as: UInt64.self)
        arena[entry].storeBytes(of: Entry.ready, toByteOffset: Entry.state, as: UInt8.self)
        keep(plan)
    }

    private mutating func releasePlan(_ entry: UInt32) { releaseCached(plan(entry)) }

    /// Records that the cache holds one more reference to a plan. The plan's bytes are counted only
    /// once.
    mutating func keep(_ plan: RoutePlan) {
        planBytes += plan.enterCache()
    }

    mutating func releaseCached(_ plan: RoutePlan) {
        planBytes -= plan.leaveCache()
        plan.release()
    }

    mutating func drop(_ entry: UInt32) {
        changes &+= 1
        if state(entry) == Entry.ready { releasePlan(entry) }
        let topic = topic(entry)
        index.remove(tag(tenant(entry), topic), entry)
        arena.free(entry, Entry.topic + topic.count)
    }

    /// Drops the plan of one topic.
    package mutating func forget(tenant: UInt32, topic: UnsafeRawBufferPointer) {
        let entry = find(tenant, topic)
        if entry != 0, state(entry) == Entry.ready { drop(entry) }
    }

    /// Drops every plan. A large cache acts as if it had missed wildcard patches instead: each plan
    /// is dropped at its next use, and open queries may restart.
    package mutating func dropPlans() {
        metrics.clears += 1
        guard index.count <= Self.droppedAtOnceMax else {
            wildcardSequence += Self.ringSize + 1
            return history.forget(through: wildcardSequence)
        }
        var ready: [UInt32] = []
        for position in 0..<index.slotCount {
            let entry = index.handle(at: position)
            if entry != 0, state(entry) == Entry.ready { ready.append(entry) }
        }
        for entry in ready { drop(entry) }
    }

    /// Advances the CLOCK hand and evicts entries until there is room. Pending entries are never
    /// evicted, and their number is limited separately.
    private mutating func makeRoom() {
        var stepsLeft = 2 * index.slotCount
        while index.count >= limits.entriesMax || byteCount >= limits.bytesMax, stepsLeft > 0 {
            stepsLeft -= 1
            if hand >= index.slotCount { hand = 0 }
            let entry = index.handle(at: hand)
            if entry == 0 || state(entry) != Entry.ready {
                hand += 1
            } else if arena[entry].load(fromByteOffset: Entry.used, as: UInt8.self) != 0 {
                arena[entry].storeBytes(of: 0, toByteOffset: Entry.used, as: UInt8.self)
                hand += 1
            } else {
                drop(entry)
                metrics.evictions += 1
            }
        }
    }
}

/// The counters of a route cache, exported on the metrics page.
package struct RouteCacheMetrics: Equatable, Sendable {
    package var queries: UInt64 = 0
    /// The number of topics resolved by direct calls to state machines on the same worker.
    package var responses: UInt64 = 0
    /// The number of query restarts.
    package var queryRestarts: UInt64 = 0
    package var evictions: UInt64 = 0
    /// The number of plans that patches have updated, and that they have dropped.
    package var patchedPlans: UInt64 = 0
    package var droppedPlans: UInt64 = 0
    package var patches: UInt64 = 0
    /// How often all plans were dropped because of a fence or a gap in a range's patches.
    package var clears: UInt64 = 0
    package var unreadableMessages: UInt64 = 0
}
