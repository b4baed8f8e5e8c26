import Base
import KV
import MQTT

/// One open question of a route cache: what has come of its answer so far.
struct OpenQuery {
    /// What one of the ranges that were asked has answered.
    struct Part {
        /// Range and patch number of the first page: patches up to it are in the answer.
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
    /// Number of the last wildcard patch before the question began; nil if the question notes
    /// those that match its topic itself.
    var wildcardStart: UInt64?
    /// Patches of the exact filter equal to the topic, and wildcard patches that it has noted.
    var patches: [CachedPatch] = []
    var mustBeginAgain = false
    var pages = 0
    /// Times that it has begun again.
    var restarts = 0

    /// As many patches as there are stored receivers are always kept: to apply them costs one pass,
    /// to begin again costs every page.
    mutating func keep(_ patch: CachedPatch, max: Int) {
        if patches.count < max || patches.count < draft.stored.count {
            patches.append(patch)
        } else {
            mustBeginAgain = true
        }
    }
}

/// Open questions in slots with generations, so that an answer that comes too late finds nothing.
struct QueryTable {
    private var slots: [OpenQuery?] = []
    private var free: [Int] = []
    private var generation: UInt32 = 0
    private(set) var count = 0
    /// Slots of the questions that note wildcard patches themselves.
    private var noting: [Int] = []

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
        noting.removeAll { $0 == slot }
        free.append(slot)
        count -= 1
        return slots[slot]
    }

    mutating func keep(_ patch: CachedPatch, with id: QueryID, max: Int) {
        _ = change(id) { $0.keep(patch, max: max) }
    }

    /// Makes a question one of at most `max` that note wildcard patches themselves; false if there
    /// are as many.
    mutating func beginNoting(_ id: QueryID, max: Int) -> Bool {
        guard let slot = slot(id) else { return false }
        if noting.contains(slot) { return true }
        guard noting.count < max else { return false }
        noting.append(slot)
        return true
    }

    /// Gives a wildcard patch to those of them whose topic its filter matches.
    mutating func note(_ patch: CachedPatch, _ filter: UnsafeRawBufferPointer, max: Int) {
        for slot in noting where slots[slot]?.tenant == patch.tenant {
            let isMatch = slots[slot]?.topic.withUnsafeBytes {
                TopicMatch.matches(filter: filter, topic: $0)
            }
            if isMatch == true { slots[slot]?.keep(patch, max: max) }
        }
    }

    mutating func beginAllAgain() {
        for index in slots.indices where slots[index] != nil {
            slots[index]!.mustBeginAgain = true
        }
    }
}

/// What an answer came to.
package enum QueryProgress: Equatable, Sendable {
    /// Other parts are still to be answered.
    case waiting
    /// This part goes on: ask the same bounds again with `writeTopic`.
    case more
    /// What was answered so far is void: `restartQuery`, then ask every part anew.
    case beginAgain
    /// The plan is in the cache: what waited may go.
    case done
    /// The answer cannot be understood, or has too many pages: `failQuery`.
    case failed
    /// No such question: it was answered or given up before.
    case unknown
}

/// Asking: the cache keeps the question, the caller carries it to the ranges and back.
///
/// ```
///  lookup -> miss      beginQuestion(parts) ; for each part: writeTopic -> range
///  lookup -> pending   wait
///  answer of a part -> receiveAnswer -> waiting | more | beginAgain | done | failed
/// ```
extension RouteCache {
    /// Half of the questions that may be open are.
    package var isAskingMuch: Bool { queries.count > limits.openQueriesMax / 2 }

    /// Opens a question about a topic that was a miss. `parts` is the number of ranges (or bounds)
    /// to be asked. Nil if too many questions are open.
    package mutating func beginQuery(
        tenant: UInt32, tenantName: [UInt8], topic: UnsafeRawBufferPointer, parts: Int
    ) -> QueryID? {
        guard queries.count < limits.openQueriesMax else { return nil }
        tenants.learn(tenantName, tenant)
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

    /// Writes the question's topic for one part, with the cursor where that part goes on. Several
    /// parts may go to one range, if their areas differ.
    package mutating func writeTopic(
        _ id: QueryID, part: Int, areas: MatchAreas, into writer: inout ByteWriter
    ) {
        guard let query = queries[id], part < query.parts.count else { return }
        // One at a time: such an answer may be long.
        let isWhole =
            query.restarts >= limits.queryRestartsMax
            && (wholeQuery == id || wholeQuery.flatMap { queries[$0] } == nil)
        if isWhole { wholeQuery = id }
        query.topic.withUnsafeBytes {
            DistQuery.appendTopic(
                tenant: query.tenantName, topic: $0, areas: areas,
                isWhole: isWhole, cursor: query.parts[part].cursor, into: &writer)
        }
    }

    /// The topic of an open question: where its ranges are found from.
    package func topic(of id: QueryID) -> (tenantName: [UInt8], topic: [UInt8])? {
        queries[id].map { ($0.tenantName, $0.topic) }
    }

    /// Takes one page for one part.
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
            if query.mustBeginAgain || topic.mustBeginAgain || query.hasMissed(newest) {
                return .beginAgain
            }
            if let before = query.parts[part].answered {
                // A range that was cut since has the rest of its filters elsewhere.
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

    /// Begins an open question again, perhaps with another number of parts.
    ///
    /// From now on it notes the wildcard patches that match its topic: however many others come
    /// between its pages, it ends.
    package mutating func restartQuery(_ id: QueryID, parts: Int) {
        let isNoting = queries.beginNoting(id, max: limits.notingQueriesMax)
        let start: UInt64? = isNoting ? nil : wildcardSequence
        _ = queries.change(id) { query in
            query.parts = Array(repeating: OpenQuery.Part(), count: parts)
            query.draft = PlanDraft()
            query.wildcardStart = start
            query.patches = []
            query.mustBeginAgain = false
            query.restarts += 1
        }
        metrics.queriesAgain += 1
    }

    /// Gives a question up; the topic is a miss again.
    package mutating func failQuery(_ id: QueryID) {
        guard let query = queries.remove(id) else { return }
        let entry = query.topic.withUnsafeBytes { find(query.tenant, $0) }
        if entry != 0 { drop(entry) }
    }

    /// Applies what was patched meanwhile and puts the plan into the entry.
    private mutating func finish(_ id: QueryID) -> QueryProgress {
        guard let query = queries[id] else { return .unknown }
        let entry = query.topic.withUnsafeBytes { find(query.tenant, $0) }
        guard entry != 0, var removed = queries.remove(id) else { return .unknown }
        if let start = removed.wildcardStart {
            removed.patches += patches(since: start, tenant: removed.tenant, topic: topic(entry))
        }
        removed.draft.apply(removed.patches.filter { !removed.contains($0) })
        setPlan(entry, &removed.draft)
        setChecked(entry)
        return .done
    }

    /// Gives an entry a plan of its own.
    mutating func setPlan(_ entry: UInt32, _ draft: inout PlanDraft) {
        draft.spreadTurns(hasher.hash(topic(entry), salt: changes))
        setPlan(entry, draft.plan(own: own))
    }
}

extension OpenQuery {
    /// Whether the ring has forgotten wildcard patches that came since the question began.
    fileprivate func hasMissed(_ newest: UInt64) -> Bool {
        guard let wildcardStart else { return false }
        return newest - wildcardStart > RouteCache.ringSize
    }

    /// Whether every answer of the patch's range already shows it.
    fileprivate func contains(_ patch: CachedPatch) -> Bool {
        var isShown = false
        for case let answered? in parts.map(\.answered) where answered.stamp.range == patch.range {
            guard patch.number <= answered.number else { return false }
            isShown = true
        }
        return isShown
    }
}
