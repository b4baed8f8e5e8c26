import Inbox

/// A publisher whose retained messages are ordered: a session, or the session's outbox.
struct RetainQueueKey: Hashable {
    var publisherHash: UInt64
    var isOutbox: Bool
}

/// Keeps a publisher's later messages on a topic behind its retained message, until that is
/// committed. Messages on other topics are not delayed.
///
/// Owned by one worker. A publisher has an entry only while it has a commit in flight or a waiting
/// message. It is paused at `WorkerLimits.retainingMax` or `WorkerLimits.retainWaitersMax`.
struct RetainOrdering {
    private struct Queue {
        /// Hashes of the topics whose retained message is being committed.
        var committing: Set<UInt64> = []
        /// Waiting publishes, in publish order.
        var waiters: [(topicHash: UInt64, publish: ParkedPublish)] = []
        /// Connections that are paused until there is room. Each is listed once.
        var paused: [SessionRef] = []
        /// The closed connection, if any, that keeps its client ID until the queue is empty.
        var owners: [OwnerAnnounceMessage] = []

        var hasRoom: Bool {
            committing.count < WorkerLimits.retainingMax
                && waiters.count < WorkerLimits.retainWaitersMax
        }
    }

    private var queues: [RetainQueueKey: Queue] = [:]

    var isEmpty: Bool { queues.isEmpty }

    func contains(_ key: RetainQueueKey) -> Bool { !queues.isEmpty && queues[key] != nil }

    func isCommitting(_ topicHash: UInt64, _ key: RetainQueueKey) -> Bool {
        queues[key]?.committing.contains(topicHash) ?? false
    }

    /// Whether the worker may continue to read from the publisher.
    func hasRoom(_ key: RetainQueueKey) -> Bool { queues[key]?.hasRoom ?? true }

    mutating func beginCommit(_ topicHash: UInt64, _ key: RetainQueueKey) {
        queues[key, default: Queue()].committing.insert(topicHash)
    }

    mutating func endCommit(_ topicHash: UInt64, _ key: RetainQueueKey) {
        queues[key]?.committing.remove(topicHash)
    }

    /// The topic must have a commit in flight.
    mutating func addWaiter(_ publish: ParkedPublish, _ topicHash: UInt64, _ key: RetainQueueKey) {
        queues[key]?.waiters.append((topicHash, publish))
    }

    /// Removes and returns the oldest message that waits on the topic.
    mutating func nextWaiter(_ topicHash: UInt64, _ key: RetainQueueKey) -> ParkedPublish? {
        guard let position = queues[key]?.waiters.firstIndex(where: { $0.topicHash == topicHash })
        else { return nil }
        return queues[key]?.waiters.remove(at: position).publish
    }

    mutating func recordPaused(_ session: SessionRef, _ key: RetainQueueKey) {
        // An acknowledgement may have resumed the connection since it was last listed.
        if queues[key]?.paused.contains(session) == false { queues[key]?.paused.append(session) }
    }

    /// Returns the connections to resume; none while the queue is still full.
    mutating func takeResumable(_ key: RetainQueueKey) -> [SessionRef] {
        guard let queue = queues[key], queue.hasRoom, !queue.paused.isEmpty else { return [] }
        queues[key]?.paused = []
        return queue.paused
    }

    /// Defers the release of a client ID until the queue is empty. Returns false if it is empty.
    mutating func deferRelease(_ owner: OwnerAnnounceMessage, _ key: RetainQueueKey) -> Bool {
        contains(key) && queues[key]?.owners.append(owner) != nil
    }

    /// Removes a queue that has become empty, and returns the client IDs to release.
    mutating func removeIfEmpty(_ key: RetainQueueKey) -> [OwnerAnnounceMessage] {
        guard let queue = queues[key], queue.committing.isEmpty, queue.waiters.isEmpty else {
            return []
        }
        queues[key] = nil
        return queue.owners
    }
}
