import Base
import RangeAPI
import MQTT

/// One open query of a route cache, with the part of its response that has arrived so far.
struct OpenQuery {
    /// The response state for one of the queried ranges.
    struct Part {
        /// The range and patch number of the first page. The response includes all patches up to
        /// that number.
        var answered: (stamp: DistRangeStamp, number: UInt64)?
        var cursor: [UInt8] = []
        var isDone = false
    }

    var generation: UInt32
    var tenant: UInt32
    var tenantName: [UInt8]
    var topic: [UInt8]
    var parts: [Part]
    var draft = PlanDraft()
    /// The number of the last wildcard patch before the query started. Nil if the query itself
    /// collects the wildcard patches that match its topic.
    var wildcardStart: UInt64?
    /// The patches of the exact filter equal to the topic, and the wildcard patches that the query
    /// has collected.
    var patches: [CachedPatch] = []
    var mustRestart = false
    var pages = 0
    /// The number of times that the query has restarted.
    var restarts = 0

    /// Buffers a patch, or marks the query for a restart if the buffer is full. The buffer may
    /// always hold as many patches as there are persistent receivers, because applying them costs
    /// one pass whereas a restart fetches every page again.
    mutating func keep(_ patch: CachedPatch, max: Int) {
        if patches.count < max || patches.count < draft.stored.count {
            patches.append(patch)
        } else {
            mustRestart = true
        }
    }
}

/// Stores open queries in slots with generation numbers, so that a late response matches no query.
struct QueryTable {
    private var slots: [OpenQuery?] = []
    private var free: [Int] = []
    private var generation: UInt32 = 0
    private(set) var count = 0
    /// The slots of the queries that collect their own wildcard patches.
    private var collecting: [Int] = []

    mutating func insert(_ make: (_ generation: UInt32) -> OpenQuery) -> QueryID {
        generation &+= 1
        let slot: Int
        if let freed = free.popLast() {
            slot = freed
        } else {
            slot = slots.count
            slots.append(nil)
        }
        slots[slot] = make(generation)
        count += 1
        return QueryID(UInt64(generation) << 32 | UInt64(slot))
    }

    private func slot(_ id: QueryID) -> Int? {
        let slot = id.slot
        guard slot < slots.count, slots[slot]?.generation == UInt32(id.rawValue >> 32)
        else { return nil }
        return slot
    }

    subscript(id: QueryID) -> OpenQuery? {
        guard let slot = slot(id) else { return nil }
        return slots[slot]
    }

    mutating func change<R>(_ id: QueryID, _ body: (inout OpenQuery) -> R) -> R? {
        guard let slot = slot(id), slots[slot] != nil else { return nil }
        return body(&slots[slot]!)
    }

    mutating func remove(_ id: QueryID) -> OpenQuery? {
        guard let slot = slot(id) else { return nil }
        defer { slots[slot] = nil }
        collecting.removeAll { $0 == slot }
        free.append(slot)
        count -= 1
        return slots[slot]
    }

    mutating func keep(_ patch: CachedPatch, with id: QueryID, max: Int) {
        _ = change(id) { $0.keep(patch, max: max) }
    }

    /// Makes a query collect its own wildcard patches. Returns false if `max` other queries already
    /// do.
    mutating func beginCollectingPatches(_ id: QueryID, max: Int) -> Bool {
        guard let slot = slot(id) else { return false }
        if collecting.contains(slot) { return true }
        guard collecting.count < max else { return false }
        collecting.append(slot)
        return true
    }

    /// Adds a wildcard patch to each collecting query whose topic matches the patch's filter.
    mutating func note(_ patch: CachedPatch, _ filter: UnsafeRawBufferPointer, max: Int) {
        for slot in collecting where slots[slot]?.tenant == patch.tenant {
            let isMatch = slots[slot]?.topic.withUnsafeBytes {
                TopicMatch.matches(filter: filter, topic: $0)
            }
            if isMatch == true { slots[slot]?.keep(patch, max: max) }
        }
    }

    mutating func restartAll() {
        for index in slots.indices where slots[index] != nil {
            slots[index]!.mustRestart = true
        }
    }
}

/// The state of a query after a response has been processed.
package enum QueryProgress: Equatable, Sendable {
    /// Other parts have not responded yet.
    case waiting
    /// This part has more pages. Query the same bounds again with `writeTopic`.
    case more
    /// The responses so far are invalid. Call `restartQuery`, then query every part again.
    case beginAgain
    /// The plan is in the cache, and the waiting publishes can proceed.
    case done
    /// The response is malformed or has too many pages. Call `failQuery`.
    case failed
    /// The query does not exist: it has already completed or failed.
    case unknown
}

/// Route queries. The cache keeps the state of a query, and the caller sends it to the ranges and
/// passes their responses back.
///
/// ```
///   lookup -> miss      beginQuestion(parts) ; for each part: writeTopic -> range
///   lookup -> pending   wait
///   response of a part -> receiveAnswer -> waiting | more | beginAgain | done | failed
/// ```
extension RouteCache {
    /// Whether more than half of the allowed number of queries are open.
    package var hasManyOpenQueries: Bool { queries.count > limits.openQueriesMax / 2 }

    /// Opens a query for a topic that missed the cache. `parts` is the number of ranges (or key
    /// bounds) to query. Returns nil if too many queries are open.
    package mutating func beginQuery(
        tenant: UInt32, tenantName: [UInt8], topic: UnsafeRawBufferPointer, parts: Int
    ) -> QueryID? {
        guard queries.count < limits.openQueriesMax else { return nil }
        tenantName.withUnsafeBytes { tenants.learn($0, tenant) }
        let start = wildcardSequence
        let id = queries.insert { generation in
            OpenQuery(
                generation: generation, tenant: tenant, tenantName: tenantName,
                topic: [UInt8](topic),
                parts: Array(repeating: OpenQuery.Part(), count: parts),
                wildcardStart: start)
        }
        insert(tenant, topic, pending: id)
        metrics.queries += 1
        return id
    }

    /// Writes the query's topic for one part, with the cursor at which that part continues. Several
    /// parts may go to the same range if their areas differ.
    package mutating func writeTopic(
        _ id: QueryID, part: Int, areas: MatchAreas, into writer: inout ByteWriter
    ) {
        // Only one query at a time may request a single page, because such a response can be large.
        let mayBeWhole = singlePageQuery == id || singlePageQuery.flatMap { queries[$0] } == nil
        let restartsMax = limits.queryRestartsMax
        // The query is read in place, because a copy would retain each of its arrays.
        let isWhole = queries.change(id) { query in
            guard part < query.parts.count else { return false }
            let isWhole = mayBeWhole && query.restarts >= restartsMax
            let (tenant, cursor) = (query.tenantName, query.parts[part].cursor)
            query.topic.withUnsafeBytes {
                DistQuery.appendTopic(
                    tenant: tenant, topic: $0, areas: areas, isWhole: isWhole, cursor: cursor,
                    into: &writer)
            }
            return isWhole
        }
        if isWhole == true { singlePageQuery = id }
    }

    /// Returns the tenant and topic of an open query, which determine the ranges to query.
    package func topic(of id: QueryID) -> (tenantName: [UInt8], topic: [UInt8])? {
        queries[id].map { ($0.tenantName, $0.topic) }
    }

    /// Processes one page of the response for one part.
    package mutating func receiveResponse(
        _ id: QueryID, part: Int, stamp: DistRangeStamp, patchNumber: UInt64,
        topic: TopicResponse, bytes: RawSpan
    ) -> QueryProgress {
        let pagesMax = limits.queryPagesMax
        let newest = wildcardSequence
        let progress = queries.change(id) { query -> QueryProgress in
            guard part < query.parts.count, !query.parts[part].isDone else {
                return .waiting
            }
            query.pages += 1
            if query.mustRestart || topic.mustRestart || query.hasMissed(newest) {
                return .beginAgain
            }
            if let before = query.parts[part].answered {
                // If the range has split since the first page, some of its filters are now in
                // another range.
                if before.stamp != stamp { return .beginAgain }
            } else {
                query.parts[part].answered = (stamp, patchNumber)
            }
            guard query.draft.merge(bytes, topic.receivers), query.pages <= pagesMax
            else { return .failed }
            if topic.hasMore {
                query.parts[part].cursor = bytes.array(topic.cursor)
                return .more
            }
            query.parts[part].isDone = true
            return query.parts.allSatisfy(\.isDone) ? .done : .waiting
        }
        guard let progress else { return .unknown }
        return progress == .done ? finish(id) : progress
    }

    /// Restarts an open query, possibly with a different number of parts.
    ///
    /// From now on the query collects the wildcard patches that match its topic, so it completes
    /// however many other patches arrive between its pages.
    package mutating func restartQuery(_ id: QueryID, parts: Int) {
        let isCollecting = queries.beginCollectingPatches(id, max: limits.collectingQueriesMax)
        let start: UInt64? = isCollecting ? nil : wildcardSequence
        _ = queries.change(id) { query in
            query.parts = Array(repeating: OpenQuery.Part(), count: parts)
            query.draft = PlanDraft()
            query.wildcardStart = start
            query.patches = []
            query.mustRestart = false
            query.restarts += 1
        }
        metrics.queryRestarts += 1
    }

    /// Abandons a query. The next lookup of its topic is a miss.
    package mutating func failQuery(_ id: QueryID) {
        guard let query = queries.remove(id) else { return }
        let entry = query.topic.withUnsafeBytes { find(query.tenant, $0) }
        if entry != 0 { drop(entry) }
    }

    /// Applies the patches that arrived during the query and stores the plan in the topic's entry.
    private mutating func finish(_ id: QueryID) -> QueryProgress {
        guard let query = queries[id] else { return .unknown }
        let entry = query.topic.withUnsafeBytes { find(query.tenant, $0) }
        guard entry != 0, var removed = queries.remove(id) else { return .unknown }
        if let start = removed.wildcardStart {
            removed.patches += patches(since: start, tenant: removed.tenant, topic: topic(entry))
        }
        if appliesPatches {
            removed.draft.apply(removed.patches.filter { !removed.contains($0) })
        } else {
            isLastPlanOutdated = !removed.patches.isEmpty
        }
        if !common.receivers.isEmpty { addCommonReceivers(of: topic(entry), to: &removed.draft) }
        setPlan(entry, &removed.draft)
        setChecked(entry)
        return .done
    }

    /// Gives an entry the plan that a draft describes.
    mutating func setPlan(_ entry: UInt32, _ draft: inout PlanDraft) {
        draft.spreadTurns(hasher.hash(topic(entry), salt: changes))
        let plan = interned.intern(draft.plan(own: own))
        setPlan(entry, plan)
    }
}

extension OpenQuery {
    /// Whether wildcard patches that arrived since the query started have been overwritten in the
    /// ring.
    fileprivate func hasMissed(_ newest: UInt64) -> Bool {
        guard let wildcardStart else { return false }
        return newest - wildcardStart > RouteCache.ringSize
    }

    /// Whether every response from the patch's range already includes the patch.
    fileprivate func contains(_ patch: CachedPatch) -> Bool {
        var isShown = false
        for case let answered? in parts.map(\.answered) where answered.stamp.range == patch.range {
            guard patch.number <= answered.number else { return false }
            isShown = true
        }
        return isShown
    }
}
