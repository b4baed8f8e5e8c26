import Base

/// Routing: finds the range for a key, and replaces a lane when its range is split.
extension RangeClient {
    func route(_ store: StoreKind, _ key: [UInt8]) -> ClientRoute? {
        key.withRawSpan { route(store, $0) }
    }

    func route(_ store: StoreKind, _ key: RawSpan) -> ClientRoute? {
        let index = key.withUnsafeBytes { bytes in
            lastRoute(store, atOrBefore: bytes)
        }
        guard index >= 0 else { return nil }
        let route = routes[Int(store.rawValue)][index]
        guard let end = route.descriptor.bounds.end else { return route }
        return KeyOrder.compare(end, key) > 0 ? route : nil
    }

    /// The range that commands for a key are sent to. After a split the map may have a gap while
    /// the lane of the unsplit range is still in use.
    package func range(_ store: StoreKind, at key: RawSpan) -> RangeID? {
        map.range(store, at: key) ?? route(store, key)?.descriptor.id
    }

    /// The worker that applied this client's latest batch for a range. Nil unless that batch was
    /// first sent after `time`.
    package func leader(of range: RangeID, confirmedAfter time: Instant) -> WorkerAddress? {
        guard let route = routeByRange[range], route.descriptor.id == range,
            let applied = route.lastApplied, applied.proposedAt > time
        else { return nil }
        return applied.leader
    }

    /// Whether every gap in the map of a store comes from a recent split, one half of which is not
    /// known yet. Requests for its keys wait in the lane of the unsplit range.
    package func hasOnlyRecentGaps(in store: StoreKind, at now: Instant) -> Bool {
        var end: [UInt8]? = KeyBounds.all.start
        for route in routes[Int(store.rawValue)] {
            let bounds = route.descriptor.bounds
            let isOverdue = route.splitSeenAt.map { $0 + RangeLimits.mapGapTimeMax <= now } == true
            if bounds.start != end || isOverdue && map.tiling(store, bounds) == nil { return false }
            end = bounds.end
        }
        return end == nil
    }

    /// Index of the last route that starts at or before the key; -1 if there is none.
    private func lastRoute(_ store: StoreKind, atOrBefore key: UnsafeRawBufferPointer) -> Int {
        let list = routes[Int(store.rawValue)]
        let prefix = KeyOrder.prefix(key)
        let next = list.indices.partitionPoint { index in
            let starts = list[index].prefix
            if starts != prefix { return starts > prefix }
            return list[index].descriptor.bounds.start.withUnsafeBytes {
                KeyOrder.compare($0, key) > 0
            }
        }
        return next - 1
    }

    func overlapping(_ store: StoreKind, _ bounds: KeyBounds) -> [ClientRoute] {
        let first = max(bounds.start.withUnsafeBytes { lastRoute(store, atOrBefore: $0) }, 0)
        var found: [ClientRoute] = []
        for route in routes[Int(store.rawValue)][first...] {
            if let end = bounds.end, KeyOrder.compare(end, route.descriptor.bounds.start) <= 0 {
                break
            }
            if route.descriptor.bounds.overlaps(bounds) { found.append(route) }
        }
        return found
    }

    /// Records which worker of this node hosts each of the given dist ranges.
    func recordHomes(_ descriptors: [RangeDescriptor], on host: WorkerAddress) {
        guard host.node == address.node else { return }
        for descriptor in descriptors where descriptor.id.store == .dist {
            homes[descriptor.id] = host
        }
    }

    /// Adopts newer descriptors and updates every route that can be updated safely. Returns false
    /// if no descriptor was newer.
    @discardableResult
    package func learn(_ descriptors: [RangeDescriptor], now: Instant) -> Bool {
        guard map.insert(descriptors) else { return false }
        mapChanges &+= 1
        unlogged.mapChanged()
        // The map has changed only within the bounds of these descriptors.
        for changed in descriptors {
            let store = changed.id.store
            for descriptor in map.overlapping(store, changed.bounds)
            where overlapping(store, descriptor.bounds).isEmpty {
                // Nothing has been proposed to this part of the key space, so its lane starts at 1.
                replace([], with: [ClientRoute(descriptor: descriptor, nextNumber: 1)], in: store)
            }
            for route in overlapping(store, changed.bounds) {
                route.recordSplit(ifShownBy: changed, now: now)
                follow(route)
            }
        }
        return true
    }

    func follow(_ route: ClientRoute) {
        // This runs whenever a lane becomes idle, and the range has rarely changed.
        if map.hasNothingNewer(
            than: route.descriptor.recency, of: route.descriptor.id,
            at: route.descriptor.bounds.start)
        {
            return
        }
        let store = route.descriptor.id.store
        if let known = map.descriptor(of: route.descriptor).flatMap(route.update(in:)) {
            // If the leader was guessed before it was elected, it rejected or dropped what it was
            // sent.
            let isNew =
                known.leader != route.descriptor.leader
                || known.leaderTerm != route.descriptor.leaderTerm
            if known.leader != nil, isNew {
                route.attempts = 0
                route.refusals = 0
                route.mustResend = !route.inFlight.isEmpty
                repeatUnanswered(route)
                markDirty(route)
            }
            route.learn(known)
        }
        guard route.inFlight.isEmpty, let tiles = newerTiles(of: route) else { return }
        let successors = route.cut(into: tiles, next: route.nextNumber, by: splitter)
        replace([route], with: successors, in: store)
    }

    /// Requeues the queries sent to the old leader, which may never respond, ahead of the queries
    /// not sent yet. If the range has been split since, the other parts are queried too.
    private func repeatUnanswered(_ route: ClientRoute) {
        let waiting = route.queries
        route.queries = []
        let isWaiting = Set(waiting)
        let open = queries.requests(to: route.descriptor.id.store, in: route.descriptor.bounds)
        for request in open where !isWaiting.contains(request) { assign(request) }
        route.queries += waiting
    }

    func newerTiles(of route: ClientRoute) -> [RangeDescriptor]? {
        guard let tiles = map.tiling(route.descriptor.id.store, route.descriptor.bounds),
            tiles.allSatisfy({ $0.boundaryVersion > route.descriptor.boundaryVersion })
        else { return nil }
        return tiles
    }

    func replace(_ old: [ClientRoute], with new: [ClientRoute], in store: StoreKind) {
        let index = Int(store.rawValue)
        for route in old {
            routes[index].removeAll { $0 === route }
            routeByRange[route.descriptor.id] = new.first
        }
        for route in new {
            let start = route.descriptor.bounds.start
            let position = start.withUnsafeBytes { lastRoute(store, atOrBefore: $0) } + 1
            routes[index].insert(route, at: position)
            routeByRange[route.descriptor.id] = route
            if route.mustResend || !route.waiting.isEmpty { markDirty(route) }
        }
        for route in old {
            for request in route.queries { assign(request) }
            route.retire()
        }
    }
}
