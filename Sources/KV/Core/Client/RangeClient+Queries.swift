import Base

/// Questions: to the range of a key, or to all that share keys with a span; asked again until
/// they are answered or their time is over.
extension RangeClient {
    /// Whether a question that nobody answered may be put again: half of the room is for new ones.
    package var mayAskAgain: Bool { queries.count < RangeLimits.openQueriesMax / 2 }

    /// Asks the range of `key`. The answer comes with `token` in one completion.
    package func query(
        _ store: StoreKind, key: RawSpan, token: UInt64, now: Instant,
        _ write: (inout ByteWriter) -> Void
    ) -> ProposalRefusal? {
        guard !queries.isFull else { return .tooManyWaiting }
        guard let route = route(store, key) else { return .noRange }
        let query = OpenQuery(
            token: token, store: store, bounds: KeyBounds(start: key.array, end: nil), group: nil,
            bytes: Self.written(write), askedAt: now, retryAt: now + RangeLimits.retryAfter)
        route.queries.append(queries.insert(query))
        markDirty(route)
        return nil
    }

    package func query(
        _ store: StoreKind, key: [UInt8], token: UInt64, now: Instant,
        _ write: (inout ByteWriter) -> Void
    ) -> ProposalRefusal? {
        key.withRawSpan { query(store, key: $0, token: token, now: now, write) }
    }

    /// Asks every range that shares keys with `bounds`: one completion for each, the last one with
    /// `outstanding` zero.
    package func queryOverlapping(
        _ store: StoreKind, _ bounds: KeyBounds, token: UInt64, now: Instant,
        _ write: (inout ByteWriter) -> Void
    ) -> ProposalRefusal? {
        let targets = overlapping(store, bounds)
        guard !targets.isEmpty else { return .noRange }
        guard queries.count + targets.count <= RangeLimits.openQueriesMax else {
            return .tooManyWaiting
        }
        let bytes = Self.written(write)
        let group = queries.newGroup()
        for route in targets {
            let query = OpenQuery(
                token: token, store: store,
                bounds: bounds.intersection(route.descriptor.bounds), group: group, bytes: bytes,
                askedAt: now, retryAt: now + RangeLimits.retryAfter)
            route.queries.append(queries.insert(query))
            markDirty(route)
        }
        return nil
    }

    private static func written(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter(capacity: 128)
        write(&writer)
        return writer.array
    }

    func sendQueries(of route: ClientRoute, to leader: WorkerAddress, _ sendBuffer: SendBuffer) {
        for request in route.queries {
            guard let query = queries.query(request) else { continue }
            sendBuffer.send(.query, to: leader) { writer in
                Query(
                    range: route.descriptor.id,
                    boundaryVersion: route.descriptor.boundaryVersion, epoch: epoch,
                    request: request
                ).encode(into: &writer)
                writer.append(query.bytes)
            }
        }
        route.queries.removeAll(keepingCapacity: true)
    }

    func retry(_ request: UInt64, _ now: Instant, _ completions: CompletionList) {
        guard let query = queries.query(request) else { return }
        if query.askedAt + RangeLimits.queryTimeMax <= now {
            guard let closed = queries.remove(request) else { return }
            completions.append(
                token: closed.query.token, .unavailable, outstanding: closed.outstanding)
            return
        }
        queries.update(request) {
            $0.attempts += 1
            $0.retryAt = now + backoff($0.attempts, refused: false)
        }
        assign(request, doubtingAt: now)
    }

    /// Puts an open question on the route, or the routes, that its keys have now.
    func assign(_ request: UInt64, doubtingAt now: Instant = .zero) {
        guard let query = queries.query(request) else { return }
        guard let group = query.group else {
            let route = route(query.store, query.bounds.start)
            route?.doubtLeader(at: now)
            route?.queries.append(request)
            if let route { markDirty(route) }
            return
        }
        var isFirst = true
        for route in overlapping(query.store, query.bounds) {
            let part = query.bounds.intersection(route.descriptor.bounds)
            route.doubtLeader(at: now)
            if isFirst {
                queries.update(request) { $0.bounds = part }
                route.queries.append(request)
                isFirst = false
            } else {
                var other = query
                other.bounds = part
                other.group = group
                route.queries.append(queries.insert(other))
            }
            markDirty(route)
        }
    }

    /// Asks once more what the ranges of an interval have not answered yet. An answer that is still
    /// on its way does not count any more: a new leader has been told what this node knows, and
    /// would not know of it.
    package func repeatQueries(to store: StoreKind, in bounds: KeyBounds) {
        for request in queries.requests(to: store, in: bounds) {
            if let next = queries.renumber(request) { assign(next) }
        }
    }

    func askAgain(_ request: UInt64, _ now: Instant) {
        queries.update(request) {
            $0.retryAt = min($0.retryAt, now + backoff($0.refusals, refused: true))
            $0.refusals += 1
            // Whoever refuses is there: a long pause is for those who are silent.
            $0.attempts = 0
        }
    }
}
