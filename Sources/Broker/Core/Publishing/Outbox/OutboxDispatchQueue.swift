import Inbox

/// The queue of one outbox's messages, which this worker fans out one at a time.
///
/// ```
///   add ──> queue ──start──> in flight ──fannedOut──> unfinished ──> completed or abandoned
///             ^                  │                        │
///             └───── putBack ────┴────────────────────────┘  rejected by a range
/// ```
/// A rejected message returns to its position in the queue, and no other message starts until it
/// has been retried. A message that started in the meantime carries on. Receivers that already have
/// the message drop the duplicate.
package struct OutboxDispatchQueue {
    /// Identifies this incarnation of the outbox. A new incarnation starts over.
    let origin: UInt64
    /// The highest sequence that was added.
    private(set) var lastSequence: UInt64 = 0
    /// Sequences that were added and have not completed.
    var unfinished: Set<UInt64> = []
    /// Sequences that were abandoned, or that completed without confirmation from every receiver.
    var unknown: Set<UInt64> = []
    /// Sequences that a full queue rejected. They are kept until the inbox has recorded that
    /// outcome.
    var queueFull: Set<UInt64> = []
    /// Sorted by sequence; bounded by the inbox's window.
    private(set) var queue: [OutboxReadyMessage] = []
    /// For delayed messages that are queued or have just started, by sequence.
    var checks: [UInt64: DueCheck] = [:]
    /// The sequence of the message that has started but whose commands are not all proposed yet.
    private var inFlight: UInt64?
    /// Whether a message was rejected and its retry is not due yet.
    private var isPaused = false

    package init(origin: UInt64) { self.origin = origin }

    /// The message that may start now.
    package var next: OutboxReadyMessage? {
        inFlight == nil && !isPaused ? queue.first : nil
    }

    package mutating func add(_ ready: OutboxReadyMessage) {
        lastSequence = max(lastSequence, ready.source.sequence)
        unfinished.insert(ready.source.sequence)
        enqueue(ready)
    }

    private mutating func enqueue(_ ready: OutboxReadyMessage) {
        let before = queue.lastIndex { $0.source.sequence < ready.source.sequence }
        queue.insert(ready, at: before.map { $0 + 1 } ?? 0)
    }

    /// Starts the fan-out of `next`.
    package mutating func start() { inFlight = queue.removeFirst().source.sequence }

    /// Records that all commands for a message have been proposed.
    package mutating func fannedOut(_ sequence: UInt64) {
        if inFlight == sequence { inFlight = nil }
    }

    /// Requeues a message that a range has rejected. Returns true if the caller must schedule
    /// `resume`, and false if that is already scheduled.
    package mutating func putBack(_ ready: OutboxReadyMessage) -> Bool {
        fannedOut(ready.source.sequence)
        enqueue(ready)
        defer { isPaused = true }
        return !isPaused
    }

    package mutating func resume() { isPaused = false }

    /// Abandons a message. The leader of the outbox's range may request its fan-out again.
    mutating func giveUp(_ sequence: UInt64) {
        unfinished.remove(sequence)
        unknown.insert(sequence)
    }

    mutating func giveUpQueue() {
        for ready in queue { giveUp(ready.source.sequence) }
        queue = []
        checks = [:]
    }
}

/// The dispatch queues of all outboxes that one worker fans out, keyed by outbox identity.
///
/// Idle queues are evicted when there are too many. A message of an evicted outbox may be fanned
/// out again, and its receivers then drop it.
package struct OutboxDispatchQueues {
    /// The wills of a dead node fill the table. Each part grows and evicts by itself, so that no
    /// turn has to visit all queues.
    private struct Part {
        var lanes: [UInt64: OutboxDispatchQueue] = [:]
        /// The count at which idle queues are next evicted. It is twice the number left by the last
        /// eviction, so that busy queues are not scanned for every message.
        var evictionThreshold: Int
    }

    private static var keptPerPartMax: Int { 4_096 }

    private var parts: [Part]
    /// Up to this many queues are kept in each part, whether they are idle or not.
    private let keptMax: Int
    /// The outboxes whose queues resume when the outbox timer fires.
    var retries = DelayedList<UInt64>(delay: WorkerLimits.outboxRetryAfter, kind: .outbox)
    var postponed = PostponedMessages()

    package init(keptMax: Int) {
        let count = max(1, keptMax / Self.keptPerPartMax)
        self.keptMax = keptMax / count
        parts = Array(repeating: Part(evictionThreshold: keptMax / count), count: count)
    }

    private func part(_ identity: UInt64) -> Int { Int(identity % UInt64(parts.count)) }

    package subscript(identity: UInt64) -> OutboxDispatchQueue? {
        get { parts[part(identity)].lanes[identity] }
        _modify {
            let index = part(identity)
            yield &parts[index].lanes[identity]
        }
    }

    /// Makes room for the queue of an outbox.
    package mutating func evictIdle(for identity: UInt64 = 0) {
        let index = part(identity)
        guard parts[index].lanes.count >= parts[index].evictionThreshold else { return }
        let busy = parts[index].lanes.filter {
            !$0.value.unfinished.isEmpty || !$0.value.unknown.isEmpty
        }
        parts[index] = Part(lanes: busy, evictionThreshold: max(keptMax, busy.count * 2))
    }
}
