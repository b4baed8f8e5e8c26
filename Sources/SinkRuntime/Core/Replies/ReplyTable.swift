/// The requests that wait for replies from one queue, and the filters that the queue needs for
/// them. It decides when a command may be published, and which requests a message answers.
///
/// ```
///   add ──> its filter is subscribed ──> beginCheck ──> endCheck ──> takeRequests
///                                                          └─ the command is published
/// ```
/// Bounded by its caller. Invariant: a message answers only requests with its exact topic, and only
/// those that were confirmed before it was queued.
package struct ReplyTable: Sendable {
    /// A filter to add to the queue or to remove from it.
    package struct Change: Equatable, Sendable {
        package let filter: [UInt8]
        package let subscribes: Bool
    }

    private struct Request {
        let topic: [UInt8]
        let correlation: [UInt8]
        /// Messages up to this sequence number came before the command. Nil until it is confirmed.
        var floor: UInt64?
    }

    private struct Filter {
        enum State { case absent, changing, present, unknown }

        var state = State.absent
        var requestCount = 0
        /// The unconfirmed requests that wait for the state `present`.
        var joining: Set<UInt64> = []
    }

    /// If set, this filter covers all topics, and stays. Otherwise each topic is its own filter.
    private let wildcard: [UInt8]?
    private var requests: [UInt64: Request] = [:]
    /// By topic, and then by correlation data.
    private var index: [[UInt8]: [[UInt8]: Set<UInt64>]] = [:]
    private var filters: [[UInt8]: Filter] = [:]
    /// The filters that need a change, and have none in flight.
    private var due: Set<[UInt8]> = []
    /// The requests that the next check confirms, and those of the check in flight.
    private var subscribed: Set<UInt64> = []
    private var checking: Set<UInt64> = []

    package init(wildcard: [UInt8]? = nil) { self.wildcard = wildcard }

    package var needsChange: Bool { !due.isEmpty }
    package var needsCheck: Bool { !subscribed.isEmpty }
    package var unconfirmed: [UInt64] { requests.compactMap { $1.floor == nil ? $0 : nil } }

    // MARK: Requests

    package mutating func add(_ id: UInt64, topic: [UInt8], correlation: [UInt8]) {
        requests[id] = Request(topic: topic, correlation: correlation)
        index[topic, default: [:]][correlation, default: []].insert(id)
        let key = wildcard ?? topic
        filters[key, default: Filter()].requestCount += 1
        filters[key]?.joining.insert(id)
        review(key)
    }

    package mutating func remove(_ id: UInt64) {
        guard let request = requests.removeValue(forKey: id) else { return }
        let (topic, correlation) = (request.topic, request.correlation)
        index[topic]?[correlation]?.remove(id)
        if index[topic]?[correlation]?.isEmpty == true { index[topic]?[correlation] = nil }
        if index[topic]?.isEmpty == true { index[topic] = nil }
        subscribed.remove(id)
        checking.remove(id)
        let key = wildcard ?? topic
        filters[key]?.requestCount -= 1
        filters[key]?.joining.remove(id)
        review(key)
    }

    /// Removes the requests that a message answers, and returns them. An MQTT 3.x device cannot
    /// send correlation data, so a message without any answers every request on its topic.
    package mutating func takeRequests(topic: [UInt8], correlation: [UInt8]?, sequence: UInt64)
        -> [UInt64]
    {
        let candidates: [UInt64] =
            if let correlation {
                Array(index[topic]?[correlation] ?? [])
            } else {
                index[topic]?.values.flatMap { $0 } ?? []
            }
        let answered = candidates.filter { (requests[$0]?.floor ?? .max) < sequence }
        for id in answered { remove(id) }
        return answered
    }

    // MARK: The queue

    /// Returns the changes to start. Each needs a call of `finish`.
    package mutating func takeChanges(limit: Int) -> [Change] {
        var changes: [Change] = []
        for key in Array(due.prefix(limit)) {
            due.remove(key)
            filters[key]?.state = .changing
            changes.append(Change(filter: key, subscribes: isWanted(key)))
        }
        return changes
    }

    /// A change that is not done may still have taken effect.
    package mutating func finish(_ change: Change, isDone: Bool) {
        filters[change.filter]?.state = !isDone ? .unknown : change.subscribes ? .present : .absent
        review(change.filter)
    }

    /// Call it before querying whether the queue still exists.
    package mutating func beginCheck() {
        checking.formUnion(subscribed)
        subscribed = []
    }

    /// Returns the requests whose commands may now be published. `newestSequence` is nil if the
    /// query has failed.
    package mutating func endCheck(newestSequence: UInt64?) -> [UInt64] {
        defer { checking = [] }
        guard let newestSequence else {
            subscribed.formUnion(checking)
            return []
        }
        for id in checking { requests[id]?.floor = newestSequence }
        return Array(checking)
    }

    /// Starts over with a new, empty queue. Confirmed requests go on waiting.
    package mutating func restart() {
        var fresh = ReplyTable(wildcard: wildcard)
        for (id, request) in requests {
            fresh.add(id, topic: request.topic, correlation: request.correlation)
            guard request.floor != nil else { continue }
            fresh.requests[id]?.floor = 0
            fresh.filters[wildcard ?? request.topic]?.joining.remove(id)
        }
        self = fresh
    }

    private func isWanted(_ key: [UInt8]) -> Bool {
        key == wildcard || (filters[key]?.requestCount ?? 0) > 0
    }

    private mutating func review(_ key: [UInt8]) {
        guard let state = filters[key]?.state else { return }
        due.remove(key)
        switch (state, isWanted(key)) {
        case (.changing, _): break
        case (.present, true):
            subscribed.formUnion(filters[key]?.joining ?? [])
            filters[key]?.joining = []
        case (.absent, false): filters[key] = nil
        case (.present, false), (.absent, true), (.unknown, _): due.insert(key)
        }
    }
}
