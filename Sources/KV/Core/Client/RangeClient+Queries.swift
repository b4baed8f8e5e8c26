import Base

/// Queries to the range that holds a key, or to all ranges that overlap an interval. A query is
/// retried until it gets a response or times out.
extension RangeClient {
    /// Whether a timed-out query may be submitted again. Half of the capacity is reserved for new
    /// queries.
    package var canRetryQuery: Bool { queries.count < RangeLimits.openQueriesMax / 2 }

    /// Queries the range that holds `key`. The response arrives as one completion with `token`.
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

    /// Queries every range that overlaps `bounds`. Each range produces one completion, and the last
    /// one has `outstanding` zero.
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
            // After silence the search for the leader starts anew, and follows hints without delay.
            if $0.attempts > 0 { $0.refusals = 0 }
            $0.attempts += 1
            $0.retryAt = now + backoff($0.attempts, refused: false)
        }
        assign(request, doubtingAt: now)
    }

    /// Queues a pending query on the route or routes that currently serve its keys.
    func assign(_ request: UInt64, doubtingAt now: Instant = .zero) {
        guard let query = queries.query(request) else { return }
        guard let group = query.group else {
            let route = route(query.store, query.bounds.start)
            route?.suspectLeader(at: now)
            route?.queries.append(request)
            if let route { markDirty(route) }
            return
        }
        var isFirst = true
        for route in overlapping(query.store, query.bounds) {
            let part = query.bounds.intersection(route.descriptor.bounds)
            route.suspectLeader(at: now)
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

    /// Resends the pending queries to the ranges of an interval. Responses still in flight are
    /// ignored: this node has sent its state to a new leader, which would not know about those
    /// responses.
    package func repeatQueries(to store: StoreKind, in bounds: KeyBounds) {
        for request in queries.requests(to: store, in: bounds) {
            if let next = queries.renumber(request) { assign(next) }
        }
    }

    func scheduleQueryRetry(_ request: UInt64, _ now: Instant) {
        queries.update(request) {
            $0.retryAt = min($0.retryAt, now + backoff($0.refusals, refused: true))
            $0.refusals += 1
            // A rejection shows that the target is reachable. The long backoff is only for silent
            // targets.
            $0.attempts = 0
        }
    }
}
