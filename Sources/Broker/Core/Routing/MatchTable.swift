import Dist

/// An open question about a topic: its attempt, and who waits behind it.
struct MatchState {
    /// Answers of an earlier attempt are ignored.
    var attempt: UInt32 = 1
    var parts: QueryParts
    var parked: [ParkedPublish] = []
    /// How many of them were there when the question left.
    var askedCount = 0
}

/// A worker's open questions about topics, in the slots that its route cache has given them: each
/// is looked up a dozen times, and hashing took a sixth of a new topic's time.
///
/// Bounded by `RouteCacheLimits.openQueriesMax`.
struct MatchTable {
    private var ids: [QueryID?] = []
    private var states: [MatchState] = []
    private(set) var count = 0

    func isOpen(_ id: QueryID) -> Bool { id.slot < ids.count && ids[id.slot] == id }

    /// Whether an answer to this attempt still counts.
    func isOpen(_ topic: TopicBatch.Topic) -> Bool {
        isOpen(topic.id) && states[topic.id.slot].attempt == topic.attempt
    }

    /// Of a question that is open.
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
