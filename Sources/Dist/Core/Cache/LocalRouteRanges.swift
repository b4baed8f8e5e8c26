import Base
import RangeAPI

/// The state machines of all ranges of a dist store, for the case that they all have the same home
/// worker. That worker looks up routes with direct calls instead of queries.
package final class LocalRouteRanges {
    /// The area and bucket of each range's first key, in key order. These determine which range
    /// holds an exact filter, unless a range was split within a bucket.
    private let marks: [UInt32]
    private let starts: [[UInt8]]
    /// The replica number of each machine. A worker never reuses a replica number.
    private let numbers: [UInt32]
    private let machines: [DistMachine]
    /// The first of the ranges that may hold filters with wildcards.
    private let firstWildcardRange: Int

    /// `homes` must contain every range of the store, in key order and without gaps.
    package init?(_ homes: [HomeRange]) {
        machines = homes.compactMap { $0.machine as? DistMachine }
        guard machines.count == homes.count, !homes.isEmpty else { return nil }
        starts = homes.map(\.bounds.start)
        numbers = homes.map(\.number)
        marks = starts.map { Self.mark($0) }
        let area = Self.mark([KeySchema.distWildcardArea])
        firstWildcardRange = marks.lastIndex { $0 <= area } ?? 0
    }

    /// Returns the first three bytes of a key as a number with the same sort order.
    private static func mark(_ key: [UInt8]) -> UInt32 {
        (0..<3).reduce(0) { $0 << 8 | UInt32($1 < key.count ? key[$1] : 0) }
    }

    /// Appends the filters that match a topic to `found`. Returns false if the search exceeds the
    /// limits of one call.
    func findFilters(
        _ tenant: UnsafeRawBufferPointer, _ topic: UnsafeRawBufferPointer,
        into found: inout [MatchedFilter]
    ) -> Bool {
        let exact = exactRange(tenant, topic)
        if exact < firstWildcardRange, !find(tenant, topic, .exact, exact, &found) { return false }
        for index in firstWildcardRange..<machines.count {
            let areas: MatchAreas = index == exact ? .both : .wildcard
            if !find(tenant, topic, areas, index, &found) { return false }
        }
        return true
    }

    @inline(__always)
    private func find(
        _ tenant: UnsafeRawBufferPointer, _ topic: UnsafeRawBufferPointer, _ areas: MatchAreas,
        _ index: Int, _ found: inout [MatchedFilter]
    ) -> Bool {
        machines[index].table.findFilters(
            tenant, topic, areas: areas, range: numbers[index], into: &found)
    }

    /// Returns the index of the range that holds the exact filter equal to the topic.
    private func exactRange(
        _ tenant: UnsafeRawBufferPointer, _ topic: UnsafeRawBufferPointer
    ) -> Int {
        let bucket = KeySchema.bucket(tenant: tenant, id: topic)
        let mark = UInt32(KeySchema.distExactArea) << 16 | UInt32(bucket)
        var index = marks.count - 1
        while index > 0, marks[index] > mark { index -= 1 }
        while index > 0, marks[index] == mark, starts[index].count > 3 {
            var key = ByteWriter(capacity: 128)
            DistKeys.appendExact(tenant: tenant, filter: topic, into: &key)
            let isBehind = starts[index].withUnsafeBytes { KeyOrder.compare($0, key.bytes) <= 0 }
            if isBehind { break }
            index -= 1
        }
        return index
    }

    /// Writes the receivers of filters that were just found. Returns false if there are too many.
    func writeReceivers(of filters: ArraySlice<MatchedFilter>, into writer: inout ByteWriter)
        -> Bool
    {
        for filter in filters {
            guard let index = numbers.firstIndex(of: filter.range),
                machines[index].table.emit(filter, into: &writer)
            else { return false }
        }
        return true
    }
}

/// Resolves cache misses synchronously when all ranges are local to this worker.
///
/// ```
///   miss -> matching filters -> plan cached for them? -> use that plan
///                                                  \---> read their receivers -> new plan
/// ```
/// Such a plan may be newer than the patches received so far. Patches that the plan already
/// reflects have no net effect once the last of them has been applied.
extension RouteCache {
    /// Returns the plan for a topic that missed the cache. The caller owns the returned reference.
    /// Returns nil if the topic has so many filters or receivers that it must be queried in pages.
    package mutating func respond(
        tenant: UInt32, tenantName: UnsafeRawBufferPointer, topic: UnsafeRawBufferPointer,
        from ranges: LocalRouteRanges
    ) -> RoutePlan? {
        // For the usual one or two filters, `removeAll` takes several times as long.
        while !matched.isEmpty { matched.removeLast() }
        guard ranges.findFilters(tenantName, topic, into: &matched) else { return nil }
        if !common.receivers.isEmpty { matchCommonReceivers(topic) }
        metrics.responses += 1
        guard let plan = sharedPlan(ranges) else { return nil }
        plan.retain()
        if admission.admits(tenant: tenant, topic: topic) {
            tenants.learn(tenantName, tenant)
            plan.retain()
            insert(tenant, topic, plan)
        }
        return plan
    }

    /// Returns the plan for the filters in `matched`. It is valid until the next call, unless
    /// retained.
    private mutating func sharedPlan(_ ranges: LocalRouteRanges) -> RoutePlan? {
        if let known = matched.withUnsafeBytes({ shared.find($0) }) { return known }
        responseWriter.removeAll()
        guard ranges.writeReceivers(of: matchedInRanges, into: &responseWriter) else { return nil }
        var draft = PlanDraft()
        let isReadable = responseWriter.withSpan {
            draft.merge($0, ByteRange(offset: 0, count: $0.byteCount))
        }
        invariant(isReadable, "cannot parse the receivers of matched filters \(matched)")
        addMatchedCommonReceivers(to: &draft)
        makeRoomForShared()
        let position = matched.withUnsafeBytes { hasher.hash($0, salt: metrics.responses) }
        draft.spreadTurns(position)
        let plan = interned.intern(draft.plan(own: own))
        keep(plan)
        matched.withUnsafeBytes { shared.insert($0, plan) }
        return plan
    }

    private mutating func makeRoomForShared() {
        func isFull(_ part: Int) -> Bool {
            shared.count >= SharedPlans.countMax / part
                || shared.planBytes >= limits.sharedPlanBytesMax / part
        }
        guard isFull(1) else { return }
        for all in [false, true] where isFull(2) || !all {
            var doomed: [RoutePlan] = []
            shared.removeUnused(all: all) { doomed.append($0) }
            for plan in doomed { releaseCached(plan) }
        }
    }
}
