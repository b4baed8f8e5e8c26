import Base
import RangeAPI
import MQTT

/// A route patch that is kept for cached topics or open queries that have not been checked against
/// it yet.
struct CachedPatch {
    var range: RangeID
    var number: UInt64
    var tenant: UInt32
    /// The encoded item, as received.
    var item: [UInt8]
}

/// Maps the name of every tenant that this worker has ever queried to the worker's number for that
/// tenant.
///
/// Patches identify tenants by name. A tenant that was never queried has no cache entries. The map
/// grows with the number of tenants that publish on this worker.
struct CachedTenants {
    private var numbers: [[UInt8]: UInt32] = [:]
    private var last: (name: [UInt8], number: UInt32)?

    mutating func learn(_ name: UnsafeRawBufferPointer, _ number: UInt32) {
        if let last, last.number == number, last.name.count == name.count,
            last.name.withUnsafeBytes({ equalBytes($0, name) })
        {
            return
        }
        let name = [UInt8](name)
        numbers[name] = number
        last = (name, number)
    }

    mutating func number(_ name: UnsafeRawBufferPointer) -> UInt32? {
        if let last, last.name.elementsEqual(name) { return last.number }
        let name = [UInt8](name)
        guard let number = numbers[name] else { return nil }
        last = (name, number)
        return number
    }
}

extension RouteCache {
    /// Applies all patches that this worker has not read.
    package mutating func applyPatches(from log: BroadcastLog.Member) {
        let limit = metrics.patchedPlans + limits.patchedPlansPerPassMax
        while let patch = log.next() {
            applyPatch(RawSpan(_unsafeBytes: patch), dropsPlans: metrics.patchedPlans >= limit)
        }
    }

    /// Applies a `RoutePatch` of a state machine on this node.
    package mutating func applyPatch(_ body: RawSpan, dropsPlans: Bool = false) {
        var reader = ByteReader(body)
        do throws(ByteShortage) {
            let stamp = try DistRangeStamp(body, reader: &reader)
            guard try reader.readUInt8(body) == RoutePatch.formatVersion else {
                metrics.unreadableMessages += 1
                return
            }
            let first = try reader.readUInt64(body)
            let count = UInt64(try reader.readUInt32(body))
            note(stamp.range, first: first, count: count)
            guard appliesPatches else { return }
            for number in first..<first + count {
                try applyItem(body, &reader, stamp.range, number, dropsPlans: dropsPlans)
            }
            metrics.patches += count
        } catch {
            // An unreadable patch could have changed any route.
            metrics.unreadableMessages += 1
            invalidateAll()
        }
    }

    /// Drops the plans that the changes of another node's machine affect; see
    /// `DistMachine.takeChanges`. The changes are not applied to plans, because their order
    /// relative to the responses is unknown. Does nothing while `appliesPatches` is set.
    package mutating func invalidate(_ changes: RawSpan, of range: RangeID) {
        guard !appliesPatches else { return }
        var reader = ByteReader(changes)
        do throws(ByteShortage) {
            while !reader.isAtEnd { try applyItem(changes, &reader, range, 0, dropsPlans: true) }
        } catch {
            metrics.unreadableMessages += 1
            invalidateAll()
        }
    }

    /// Records a range's patch progress. A gap in the patch numbers means that changes were missed,
    /// so the whole cache is invalidated.
    private mutating func note(_ range: RangeID, first: UInt64, count: UInt64) {
        let next = (range: range, number: first + count - 1)
        guard let index = progress.firstIndex(where: { $0.range == range }) else {
            // The right half of a split continues the original range's numbering and starts with an
            // empty patch. The earlier patches precede it in the log under the original
            // range's ID. An open query may hold patches of one filter under both IDs and could not
            // tell which of them a response includes, so all queries restart.
            if first != 1 { queries.restartAll() }
            if first != 1, count > 0 { invalidateAll() }
            progress.append(next)
            return
        }
        if progress[index].number + 1 != first { invalidateAll() }
        progress[index] = next
    }

    private mutating func applyItem(
        _ body: RawSpan, _ reader: inout ByteReader, _ range: RangeID, _ number: UInt64,
        dropsPlans: Bool
    ) throws(ByteShortage) {
        let start = reader.offset
        let item = try body.withUnsafeBytes { base throws(ByteShortage) in
            try RouteItem(base, body, reader: &reader)
        }
        if item.action == .fence {
            invalidateAll()
            return
        }
        guard let tenant = tenants.number(item.tenant) else { return }
        let bytes = ByteRange(offset: start, count: reader.offset - start)
        if FilterShape(item.filter) == .wildcard {
            let patch = CachedPatch(
                range: range, number: number, tenant: tenant, item: body.array(bytes))
            wildcardSequence += 1
            if resolvesLocally || index.count == 0 {
                history.forget(through: wildcardSequence)
            } else {
                history.record(item.filter, tenant: tenant, number: wildcardSequence)
            }
            let position = Int(wildcardSequence % Self.ringSize)
            if ring.count <= position {
                // The ring fills from index 1, because sequence numbers start at 1.
                while ring.count <= position { ring.append(patch) }
            } else {
                ring[position] = patch
            }
            queries.note(patch, item.filter, max: limits.queryPatchesMax)
            return
        }
        let entry = find(tenant, item.filter)
        if entry == 0 { return }
        if state(entry) == Entry.pending {
            queries.keep(
                CachedPatch(range: range, number: number, tenant: tenant, item: body.array(bytes)),
                with: QueryID(value(entry)), max: limits.queryPatchesMax)
        } else if !dropsPlans, catchUp(entry),
            plan(entry).byteCount <= limits.patchedPlanBytesMax
        {
            patchPlan(entry) { $0.apply(item) }
        } else {
            drop(entry)
            metrics.droppedPlans += 1
        }
    }

    /// Checks a ready entry against the wildcard patches that arrived since its last check, and
    /// applies those that match its topic. Returns false if the entry must be dropped instead.
    mutating func catchUp(_ entry: UInt32) -> Bool {
        let since = checked(entry)
        if since == wildcardSequence || skipByHistory(entry) { return true }
        guard wildcardSequence - since <= Self.ringSize else { return false }
        let matching = patches(since: since, tenant: tenant(entry), topic: topic(entry))
        setChecked(entry)
        if matching.isEmpty { return true }
        guard appliesPatches, plan(entry).byteCount <= limits.patchedPlanBytesMax else {
            metrics.droppedPlans += 1
            return false
        }
        patchPlan(entry) { draft in
            for patch in matching { patch.withItem { draft.apply($0) } }
        }
        return true
    }

    /// Whether a ready entry is so many wildcard patches behind that it should be resolved again.
    /// Large plans are kept, because resolving them may need a query.
    func isCheaperToResolve(_ entry: UInt32) -> Bool {
        resolvesLocally && wildcardSequence - checked(entry) > Self.localCatchUpMax
            && plan(entry).byteCount <= limits.patchedPlanBytesMax
    }

    /// Marks a ready entry as checked if none of the newer wildcard patches matches its topic.
    /// Otherwise returns false and changes nothing.
    @usableFromInline
    mutating func skipUnrelatedPatches(_ entry: UInt32) -> Bool {
        if skipByHistory(entry) { return true }
        let since = checked(entry)
        guard wildcardSequence - since <= Self.ringSize, !isCheaperToResolve(entry),
            patches(since: since, tenant: tenant(entry), topic: topic(entry)).isEmpty
        else { return false }
        setChecked(entry)
        return true
    }

    private func skipByHistory(_ entry: UInt32) -> Bool {
        guard !history.mayAffect(topic(entry), tenant: tenant(entry), since: checked(entry)) else {
            return false
        }
        setChecked(entry)
        return true
    }

    /// Returns the patches after number `since` whose filter matches a topic, oldest first.
    func patches(
        since: UInt64, tenant: UInt32, topic: UnsafeRawBufferPointer
    ) -> [CachedPatch] {
        var matching: [CachedPatch] = []
        var number = since
        while number < wildcardSequence {
            number += 1
            let position = Int(number % Self.ringSize)
            guard ring[position].tenant == tenant else { continue }
            let matches = ring[position].withItem {
                TopicMatch.matches(filter: $0.filter, topic: topic)
            }
            if matches == true { matching.append(ring[position]) }
        }
        return matching
    }

    private mutating func patchPlan(_ entry: UInt32, _ change: (inout PlanDraft) -> Void) {
        var draft = PlanDraft(plan(entry), own: own)
        change(&draft)
        setPlan(entry, &draft)
        metrics.patchedPlans += 1
    }

    /// Drops all plans and restarts all open queries. Call this when routes may have changed
    /// without a patch.
    package mutating func invalidateAll() {
        dropPlans()
        queries.restartAll()
    }
}

extension CachedPatch {
    /// Calls `body` with the item, decoded in place. Returns nil if decoding fails, which is not
    /// expected because the item was decoded when it arrived.
    func withItem<R>(_ body: (RouteItem) -> R) -> R? {
        item.withUnsafeBytes { base -> R? in
            let span = RawSpan(_unsafeBytes: base)
            var reader = ByteReader(span)
            do throws(ByteShortage) {
                return body(try RouteItem(base, span, reader: &reader))
            } catch {
                return nil
            }
        }
    }
}
