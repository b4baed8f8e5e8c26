import Base
import Dist
import KV
import Policy

/// Finds the delivery plan of a topic: in the cache, in local `dist` replicas, or by queries.
///
/// Publishes wait behind the open query of their topic, in order. The topics that are new in a turn
/// are queried together at its end. Owned by one worker; bounded by `RouteCacheLimits`.
struct RouteResolver: ~Copyable {
    /// What the worker does after a response about one topic.
    enum Step {
        case wait
        /// Send this query for the next page of receivers.
        case nextPage(TopicBatch)
        /// Call `finish`.
        case resolved
        /// Call `fail`.
        case failed
    }

    private var cache: RouteCache
    private let patches: BroadcastLog.Member
    private var matches = MatchTable()
    /// Queries that have not been sent, and how many of them `batchNewTopics` has visited.
    private var newTopics: [QueryID] = []
    private var batchedCount = 0
    /// The number of parts of a query, for the tenant that opened the last one in this turn.
    private var lastParts: (tenant: Int32, parts: QueryParts)?
    /// The `dist` ranges if all are homed on this worker, as of `homeChanges` of the host.
    private var localRanges: LocalRouteRanges?
    private var homeChanges = UInt64.max
    /// Used while `RangeClient.queriesLeadersForRoutes` is set.
    private var leases = HeldCacheLeases()
    /// Until when plans from other nodes may be used. While it is zero, none of them is cached.
    private var cachedUntil = Instant.zero

    init(address: WorkerAddress, patches: BroadcastLog.Member, seed: UInt64) {
        cache = RouteCache(own: address, seed: seed)
        self.patches = patches
    }

    // MARK: The cache

    /// Changes whenever a cached plan may have become invalid.
    var changes: UInt64 { cache.changes }
    var cacheBytes: Int { cache.byteCount }

    @inline(__always)
    mutating func lookup(_ message: borrowing Message) -> RouteLookup {
        cache.lookup(tenant: UInt32(bitPattern: message.tenant.index), topic: message.topicName)
    }

    /// Whether the topic's cached plan has the same receivers as `plan`. Does not affect `changes`.
    @inline(__always)
    mutating func isCached(
        _ topic: UnsafeRawBufferPointer, of tenant: TenantSlot, with plan: RoutePlan
    ) -> Bool {
        cache.isCached(tenant: UInt32(bitPattern: tenant.index), topic: topic, with: plan)
    }

    /// Applies every route change that this node's replicas have made so far. SUBACK does not wait
    /// for this, so it must happen between the arrival of an input and its routing.
    @inline(__always)
    mutating func catchUp() {
        if patches.hasUnread { applyPatches() }
    }

    @inline(never)
    private mutating func applyPatches() { cache.applyPatches(from: patches) }

    mutating func clearCache() { cache.invalidateAll() }

    mutating func setCommonReceivers(_ receivers: [CommonReceiver]) {
        cache.setCommonReceivers(receivers)
    }

    /// Switches between plans that local patches keep current, and plans from other nodes.
    mutating func setQueriesLeaders(_ queriesLeaders: Bool, _ client: RangeClient) {
        guard queriesLeaders != client.queriesLeadersForRoutes else { return }
        client.queriesLeadersForRoutes = queriesLeaders
        cache.appliesPatches = !queriesLeaders
        cache.invalidateAll()
        leases.removeAll()
        cachedUntil = .zero
    }

    /// Computes a plan from this worker's replicas. The caller must release it. Returns nil if some
    /// range is homed elsewhere.
    @inline(__always)
    mutating func resolveLocally(
        _ message: borrowing Message, tenantName: UnsafeRawBufferPointer, _ host: RangeHost,
        _ client: RangeClient
    ) -> RoutePlan? {
        if homeChanges != host.homeChanges {
            homeChanges = host.homeChanges
            localRanges = host.homes(of: .dist).flatMap { LocalRouteRanges($0) }
        }
        cache.resolvesLocally = localRanges != nil && !client.queriesLeadersForRoutes
        guard cache.resolvesLocally, let localRanges else { return nil }
        return cache.respond(
            tenant: UInt32(bitPattern: message.tenant.index), tenantName: tenantName,
            topic: message.topicName, from: localRanges)
    }

    // MARK: Cache leases

    mutating func shouldRenewLeases(publishCount: UInt64, at now: Instant) -> Bool {
        leases.shouldRenew(publishCount: publishCount, at: now)
    }

    /// Returns false if the grant does not simply extend a lease.
    mutating func record(_ grant: CacheLeaseGrant, from grantor: WorkerAddress) -> Bool {
        let before = leases.generation
        leases.record(grant, from: grantor)
        if leases.generation != before { stopCaching() }
        return leases.generation == before && grant.until != .zero
    }

    mutating func record(_ invalidation: CacheInvalidation, from grantor: WorkerAddress) {
        let before = leases.generation
        leases.record(invalidation, from: grantor)
        guard leases.generation == before else { return stopCaching() }
        invalidation.changes?.withRawSpan { cache.invalidate($0, of: invalidation.range) }
    }

    /// Drops the plans from other nodes unless all of `ranges` are leased at `readTime`. Returns
    /// the time at which it must be called again, before the cache is used.
    mutating func reviewLeases(of ranges: [RangeDescriptor]?, at readTime: Instant) -> Instant {
        let until = ranges.map { leases.expiry(of: $0) } ?? .zero
        guard readTime < until else {
            stopCaching()
            return .distantFuture
        }
        cachedUntil = until
        return until
    }

    private mutating func stopCaching() {
        if cachedUntil != .zero { cache.dropPlans() }
        cachedUntil = .zero
    }

    /// Changes when a lease is interrupted, and when a replica other than the grantor responds.
    private func cacheGeneration(_ client: RangeClient) -> UInt64 {
        leases.generation &+ client.grantors.otherResponses
    }

    /// Whether invalidations will keep the plan of the query that has just completed current.
    private func mayCache(_ state: MatchState, _ client: RangeClient, at readTime: Instant) -> Bool
    {
        readTime < cachedUntil && state.cacheGeneration == cacheGeneration(client)
            && !cache.isLastPlanOutdated
    }

    // MARK: Opening and sending queries

    var openQueryCount: Int { matches.count }
    /// Whether so many queries are open that publishers should be paused.
    var hasManyQueries: Bool { cache.hasManyOpenQueries }
    var hasNewTopics: Bool { !newTopics.isEmpty }

    func isOpen(_ topic: TopicBatch.Topic) -> Bool { matches.isOpen(topic) }

    /// Returns nil if too many queries are open.
    mutating func openQuery(
        _ message: borrowing Message, _ tenants: borrowing TenantRegistry, _ client: RangeClient
    ) -> QueryID? {
        let name = tenants.name(of: message.tenant)
        let known = lastParts?.tenant == message.tenant.index ? lastParts?.parts : nil
        let parts = known ?? Self.queryParts(of: name, client)
        lastParts = (message.tenant.index, parts)
        let id = cache.beginQuery(
            tenant: UInt32(bitPattern: message.tenant.index), tenantName: name,
            topic: message.topicName, parts: parts.count)
        guard let id else { return nil }
        matches.open(id, MatchState(parts: parts, cacheGeneration: cacheGeneration(client)))
        newTopics.append(id)
        return id
    }

    private static func queryParts(of tenant: [UInt8], _ client: RangeClient) -> QueryParts {
        let bounds = DistKeys.wildcardBounds(tenant: tenant)
        return QueryParts(ranges: client.map.overlapping(.dist, bounds).count)
    }

    mutating func park(_ publish: WaitingPublish, behind id: QueryID) {
        matches[id].parked.append(publish)
    }

    /// Sorts the unsent queries into batches, by range and by tenant. Stops at a query that cannot
    /// be sent and returns it; the caller fails it and calls again, until the result is nil.
    mutating func batchNewTopics(
        _ exact: inout TopicBatchList<DistRangeStamp>, _ wildcards: inout TopicBatchList<[UInt8]>,
        _ client: RangeClient
    ) -> QueryID? {
        lastParts = nil
        while batchedCount < newTopics.count {
            let id = newTopics[batchedCount]
            batchedCount += 1
            guard matches.isOpen(id), let (tenant, topic) = cache.topic(of: id) else { continue }
            let key = DistKeys.exactKey(tenant: tenant, topic: topic)
            // No publish waits if the one that opened the query found no room to be parked.
            guard !matches[id].parked.isEmpty, let range = client.map.descriptor(.dist, at: key)
            else { return id }
            matches[id].parkedCountAtSend = matches[id].parked.count
            let stamp = DistRangeStamp(range: range.id, boundaryVersion: range.boundaryVersion)
            let asked = TopicBatch.Topic(id: id, attempt: matches[id].attempt)
            exact.add(asked, topic.count, stamp) { TopicBatch(part: 0, stamp: stamp, key: key) }
            wildcards.add(asked, topic.count, tenant) {
                TopicBatch(part: -1, stamp: nil, key: tenant)
            }
        }
        newTopics.removeAll(keepingCapacity: true)
        batchedCount = 0
        return nil
    }

    /// Part 0 asks for the exact filters, and any other part for the wildcard filters.
    mutating func encodeQuery(_ batch: TopicBatch, part: Int) -> [UInt8] {
        var writer = ByteWriter(capacity: 128)
        let mark = DistQuery.beginMatch(&writer)
        for topic in batch.topics {
            cache.writeTopic(
                topic.id, part: part, areas: part == 0 ? .exact : .wildcard, into: &writer)
        }
        DistQuery.endMatch(&writer, at: mark, count: batch.topics.count)
        return writer.array
    }

    // MARK: Responses

    /// Takes the part of `response` that concerns one topic; `topic` is nil if that is malformed.
    mutating func receive(
        _ topic: TopicResponse?, of asked: TopicBatch.Topic, in batch: TopicBatch,
        _ response: MatchResponse, _ completion: Completion, _ result: RawSpan,
        _ client: RangeClient
    ) -> Step {
        guard matches.isOpen(asked) else { return .wait }
        // The range has split, so some of the batch's topics may belong to the other half.
        if batch.topics.count > 1, let stamp = batch.stamp, stamp != response.stamp {
            return restart(asked.id, client)
        }
        guard let topic else { return .failed }
        var part = batch.part
        if part < 0 {
            let next = matches[asked.id].parts.take(outstanding: Int(completion.outstanding))
            guard let next else { return restart(asked.id, client) }
            part = next
        }
        let progress = cache.receiveResponse(
            asked.id, part: part, stamp: response.stamp, patchNumber: response.patchNumber,
            topic: topic, bytes: result)
        switch progress {
        case .waiting, .unknown: return .wait
        case .more: return nextPage(of: asked, part: part, response.stamp.range, client)
        case .beginAgain: return restart(asked.id, client)
        case .done: return .resolved
        case .failed: return .failed
        }
    }

    private mutating func nextPage(
        of asked: TopicBatch.Topic, part: Int, _ range: RangeID, _ client: RangeClient
    ) -> Step {
        guard let descriptor = client.map.descriptor(range) else {
            return restart(asked.id, client)
        }
        var key = descriptor.bounds.start
        if part == 0, let (tenant, topic) = cache.topic(of: asked.id) {
            key = DistKeys.exactKey(tenant: tenant, topic: topic)
        }
        return .nextPage(TopicBatch(part: part, stamp: nil, key: key, topics: [asked]))
    }

    /// Discards the responses so far. The query is sent again at the end of the turn.
    private mutating func restart(_ id: QueryID, _ client: RangeClient) -> Step {
        guard matches.isOpen(id), let (tenant, _) = cache.topic(of: id) else { return .wait }
        let parts = Self.queryParts(of: tenant, client)
        matches[id].attempt += 1
        matches[id].parts = parts
        cache.restartQuery(id, parts: parts.count)
        newTopics.append(id)
        return .wait
    }

    // MARK: Closing queries

    /// Closes a query without a plan, and returns the publishes that waited for it.
    mutating func fail(_ id: QueryID) -> [WaitingPublish] {
        cache.failQuery(id)
        return matches.close(id)?.parked ?? []
    }

    /// Closes a resolved query. Returns the publishes to fan out and their plan, which the caller
    /// must release, or nil if no publish waits.
    mutating func finish(
        _ id: QueryID, _ tenants: borrowing TenantRegistry, _ client: RangeClient,
        readTime: Instant
    ) -> (plan: RoutePlan, publishes: [WaitingPublish])? {
        guard var state = matches.close(id), let first = state.parked.first else { return nil }
        let sample = Message(record: first.record.bytes, tenant: first.tenant)
        guard case .hit(let plan) = lookup(sample) else {
            invariantFailed("a resolved route query has no plan")
        }
        plan.retain()
        guard client.queriesLeadersForRoutes, !mayCache(state, client, at: readTime) else {
            return (plan, state.parked)
        }
        // Nothing keeps this response current, so it is valid only for the publishes that preceded
        // the query. A later one may follow a SUBACK that the response does not show.
        cache.forget(tenant: UInt32(bitPattern: first.tenant.index), topic: sample.topicName)
        if state.parkedCountAtSend < state.parked.count {
            guard let next = openQuery(sample, tenants, client) else {
                invariantFailed("no room for a route query although one has just closed")
            }
            matches[next].parked = Array(state.parked[state.parkedCountAtSend...])
            state.parked.removeSubrange(state.parkedCountAtSend...)
        }
        return (plan, state.parked)
    }
}
