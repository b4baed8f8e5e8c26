import Base

/// Orders the fan-outs of each retained topic, so that subscribers end with the stored message.
///
/// A worker fans a topic's messages out in the order of their commits. If another worker has
/// committed the previous one, the commit's result names that worker, which is asked to confirm:
///
/// ```
///   worker A:  commit v1 ─────────────> fan-out ──> subscribers have v1 ──> confirmation
///   range:        v1     v2                                                      │
///   worker B:  commit v2, "after A" ──> request to A ──> `RemoteWait`  <─────────┘ ──> fan-out
/// ```
/// A confirmation also covers the writers that A waits for. So only the newest message has to wait,
/// and a topic with many writers is not limited to one message for each round trip.
///
/// Two publishers can write two topics in opposite orders, and each win one. No order of fan-outs
/// then suits both the publishers and the store. A message that another worker waits for therefore
/// *yields* if it is not first in its `PublishLine`: it leaves its topic's queue, and is committed
/// again when it is first. Every other wait is for an older commit, so waits form no cycle.
///
/// Owned by one worker. It has a queue for each topic with a publish in a line or an open wait.
/// Each commit of this worker causes at most one request from each possible writer.
struct RetainedOrder: ~Copyable {
    /// What a `WaitingPublish` keeps about its topic.
    struct Place {
        /// Nil once the publish has left the queue.
        fileprivate var queue: TopicQueue?
        fileprivate var next: WaitingPublish?
        /// Nil until the commit has ended. It is 0 if the message has not changed the store.
        fileprivate(set) var version: UInt64?
        /// Whether its line waits for it.
        fileprivate var isHeld = false
        fileprivate var hasLeftLine = false
        fileprivate(set) var topicKey: UInt64 = 0
        /// Whether it has yielded, and has not been committed again.
        fileprivate(set) var hasYielded = false
    }

    /// A commit that waits for the confirmation of another worker.
    fileprivate final class RemoteWait {
        let version: UInt64
        let node: NodeID
        let deadline: Instant
        /// Nil once the wait has ended.
        var queue: TopicQueue?

        init(_ version: UInt64, _ node: NodeID, _ deadline: Instant, _ queue: TopicQueue) {
            self.version = version
            self.node = node
            self.deadline = deadline
            self.queue = queue
        }
    }

    /// One topic's publishes, in the order of their proposals. Each list is sorted by version.
    fileprivate final class TopicQueue {
        let key: UInt64
        var first: WaitingPublish?
        var last: WaitingPublish?
        var newestVersion: UInt64 = 0
        /// Older messages yield.
        var awaitedVersion: UInt64 = 0
        var waits: ArraySlice<RemoteWait> = []
        /// The requests that wait for publishes, and those that only wait for `waits`.
        var requests: ArraySlice<ConfirmationRequest> = []
        var confirmed: ArraySlice<ConfirmationRequest> = []

        init(_ key: UInt64) { self.key = key }

        var oldestWait: UInt64 { waits.first?.version ?? .max }

        func isDue(_ version: UInt64) -> Bool { version < newestVersion || version < oldestWait }
    }

    /// Never iterated in a way that depends on the order.
    private var queues: [UInt64: TopicQueue] = [:]
    /// Oldest first, and numbered from `firstWaitNumber`. The first one is open.
    private var waits: ArraySlice<RemoteWait> = []
    private var firstWaitNumber: UInt64 = 0
    private var freed: [PublishLine] = []
    private var fannedOut: [ConfirmationRequest] = []
    private var answerable: [ConfirmationRequest] = []

    /// A queue and its members refer to each other.
    deinit {
        for queue in queues.values {
            queue.first = nil
            queue.last = nil
            queue.waits = []
        }
    }

    // MARK: Publishes

    /// Adds a publish that is about to be proposed. Returns the one before it.
    mutating func add(_ publish: WaitingPublish, topicKey: UInt64) -> WaitingPublish? {
        let queue = queues[topicKey] ?? open(topicKey)
        publish.place = Place()
        publish.place.queue = queue
        publish.place.topicKey = topicKey
        let previous = exchange(&queue.last, with: publish)
        if let previous { previous.place.next = publish } else { queue.first = publish }
        return previous
    }

    private mutating func open(_ key: UInt64) -> TopicQueue {
        let queue = TopicQueue(key)
        queues[key] = queue
        return queue
    }

    /// Call this after each `wait` of the publish. A repeated commit is out of the order of the
    /// proposals, so the older messages must yield to it.
    mutating func recordCommit(
        of publish: WaitingPublish, version: UInt64, isRepeated: Bool = false
    ) {
        publish.place.version = version
        guard let queue = publish.place.queue else { return }
        queue.newestVersion = max(queue.newestVersion, version)
        if isRepeated { queue.awaitedVersion = max(queue.awaitedVersion, version) }
        review(queue)
    }

    /// Whether a later commit of the topic is known.
    func isReplaced(_ publish: WaitingPublish) -> Bool {
        guard let queue = publish.place.queue, let version = publish.place.version else {
            return true
        }
        return version < queue.newestVersion
    }

    /// Whether the first publish of a line may be fanned out. If not, `takeFreed` will return the
    /// line.
    func admits(_ publish: WaitingPublish) -> Bool {
        guard let queue = publish.place.queue, let version = publish.place.version else {
            return true
        }
        // A newer message may be waiting for this repeated will; see `queryReplacedWill`.
        if version == 0, publish.origin.isWill { return true }
        publish.place.isHeld = queue.first !== publish || !queue.isDue(version)
        return !publish.place.isHeld
    }

    /// Removes a publish that has left its line.
    mutating func remove(_ publish: WaitingPublish) {
        publish.place.hasLeftLine = true
        if let queue = publish.place.queue { review(queue) }
    }

    private mutating func review(_ queue: TopicQueue) {
        while let first = queue.first, leaves(first, queue) {
            first.place.queue = nil
            queue.first = first.place.next.take()
        }
        let oldest = queue.first.map { $0.place.version ?? 0 } ?? .max
        while let request = queue.requests.first, request.version <= oldest {
            fannedOut.append(queue.requests.removeFirst())
        }
        while let request = queue.confirmed.first, request.version <= queue.oldestWait {
            answerable.append(queue.confirmed.removeFirst())
        }
        guard let first = queue.first else {
            queue.last = nil
            if queue.waits.isEmpty { queues[queue.key] = nil }
            return
        }
        if first.place.isHeld, queue.isDue(oldest) {
            first.place.isHeld = false
            freed.append(first.line)
        }
    }

    /// Whether the first publish of a queue is done or yields.
    private func leaves(_ publish: WaitingPublish, _ queue: TopicQueue) -> Bool {
        if publish.place.hasLeftLine { return true }
        guard let version = publish.place.version, version < queue.awaitedVersion,
            publish.line.first !== publish
        else { return false }
        publish.place.hasYielded = version != 0
        return true
    }

    // MARK: Waiting for other workers

    /// Makes the commit of a publish wait for a worker of `node`. Returns the number of the wait.
    mutating func wait(
        _ publish: WaitingPublish, version: UInt64, for node: NodeID, until deadline: Instant
    )
        -> UInt64
    {
        guard let queue = publish.place.queue else {
            invariantFailed("a retained message left its topic's queue before its commit")
        }
        let wait = RemoteWait(version, node, deadline, queue)
        queue.waits.insertSorted(wait, by: \.version)
        waits.append(wait)
        return firstWaitNumber + UInt64(waits.count - 1)
    }

    /// `version` tells a confirmation for this node's previous process from the right one.
    mutating func endWait(number: UInt64, version: UInt64) {
        guard number >= firstWaitNumber, number - firstWaitNumber < UInt64(waits.count) else {
            return
        }
        let wait = waits[waits.startIndex + Int(number - firstWaitNumber)]
        if wait.version == version { end(wait) }
    }

    mutating func endWaits(for node: NodeID) {
        for wait in waits where wait.node == node { end(wait) }
    }

    mutating func endOverdueWaits(now: Instant) {
        while let wait = waits.first, wait.deadline <= now { end(wait) }
    }

    var nextDeadline: Instant { waits.first?.deadline ?? .distantFuture }

    private mutating func end(_ wait: RemoteWait) {
        guard let queue = wait.queue.take() else { return }
        while let first = queue.waits.first, first.queue == nil { queue.waits.removeFirst() }
        while let first = waits.first, first.queue == nil {
            waits.removeFirst()
            firstWaitNumber += 1
        }
        review(queue)
    }

    // MARK: Requests of other workers

    /// `takeFannedOut` will return the request when no older message of its topic is queued.
    mutating func add(_ request: ConfirmationRequest) {
        guard let queue = queues[request.topicKey] else { return fannedOut.append(request) }
        queue.newestVersion = max(queue.newestVersion, request.version)
        queue.awaitedVersion = max(queue.awaitedVersion, request.version)
        queue.requests.insertSorted(request, by: \.version)
        review(queue)
    }

    /// Takes a request back whose messages have reached their subscribers. `takeAnswerable` will
    /// return it when the messages of earlier writers have too.
    mutating func addConfirmed(_ request: ConfirmationRequest) {
        guard let queue = queues[request.topicKey] else { return answerable.append(request) }
        queue.confirmed.insertSorted(request, by: \.version)
        review(queue)
    }

    // MARK: Results

    var hasTopics: Bool { !queues.isEmpty }
    var hasResults: Bool { !freed.isEmpty || !fannedOut.isEmpty || !answerable.isEmpty }
    var hasWork: Bool { hasResults || !waits.isEmpty }

    mutating func takeFreed() -> PublishLine? { freed.popLast() }
    mutating func takeFannedOut() -> [ConfirmationRequest] { exchange(&fannedOut, with: []) }
    mutating func takeAnswerable() -> [ConfirmationRequest] { exchange(&answerable, with: []) }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(queues.count, "topics with a waiting retained message")
        findings.expectNone(waits.count, "waits for other writers of retained topics")
    }
}

extension ArraySlice {
    /// Searches from the end, where nearly every element belongs.
    fileprivate mutating func insertSorted(_ element: Element, by key: (Element) -> UInt64) {
        let position = lastIndex { key($0) <= key(element) }.map { $0 + 1 } ?? startIndex
        insert(element, at: position)
    }
}
