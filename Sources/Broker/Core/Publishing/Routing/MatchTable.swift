import Dist

/// The state of a pending route query for one topic: its attempt number and the publishes that wait
/// for its result.
struct MatchState {
    /// Responses to an earlier attempt are ignored.
    var attempt: UInt32 = 1
    var parts: QueryParts
    /// `RouteResolver.cacheGeneration` when the query was opened.
    var cacheGeneration: UInt64
    var parked: [WaitingPublish] = []
    /// The number of publishes that were in `parked` when the query was sent.
    var parkedCountAtSend = 0
}

/// A worker's pending route queries, indexed by the slots that its route cache assigned to them.
/// Slots replace a hash table because each query is looked up about a dozen times, and hashing
/// would cost a sixth of the time spent on a new topic.
///
/// Bounded by `RouteCacheLimits.openQueriesMax`.
struct MatchTable {
    private var ids: [QueryID?] = []
    private var states: [MatchState] = []
    private(set) var count = 0

    func isOpen(_ id: QueryID) -> Bool { id.slot < ids.count && ids[id.slot] == id }

    /// Whether the query is still pending and this is its current attempt. Otherwise a response to
    /// the attempt is ignored.
    func isOpen(_ topic: TopicBatch.Topic) -> Bool {
        isOpen(topic.id) && states[topic.id.slot].attempt == topic.attempt
    }

    /// The state of a query, which must be pending.
    subscript(id: QueryID) -> MatchState {
        _read { yield states[id.slot] }
        _modify { yield &states[id.slot] }
    }

    mutating func open(_ id: QueryID, _ state: MatchState) {
        while ids.count <= id.slot {
            ids.append(nil)
            states.append(state)
        }
        (ids[id.slot], states[id.slot]) = (id, state)
        count += 1
    }

    mutating func close(_ id: QueryID) -> MatchState? {
        guard isOpen(id) else { return nil }
        defer { states[id.slot].parked = [] }
        ids[id.slot] = nil
        count -= 1
        return states[id.slot]
    }
}
