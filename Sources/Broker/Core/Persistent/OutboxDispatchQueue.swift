import Inbox

/// One source whose messages are fanned out here, one after the other.
///
/// ```
///  add ──> queue ──start──> under way ──fannedOut──> unfinished ──> ended, or given up
///            ^                  │                        │
///            └───── putBack ────┴────────────────────────┘  refused by a range
/// ```
/// A message that was refused goes back to its place, and nothing begins before it is tried again.
/// What began meanwhile keeps its turn. Receivers that have had the message drop the repeat.
package struct OutboxDispatchQueue {
    /// Life of the outbox; another one begins anew.
    let origin: UInt64
    /// Highest sequence that was taken in.
    private(set) var lastSequence: UInt64 = 0
    /// Taken in and not ended.
    var unfinished: Set<UInt64> = []
    /// Ended, but not all of its receivers have said that they have it; or given up.
    var unknown: Set<UInt64> = []
    /// Ended because a full queue refused them, until the inbox has recorded that.
    var queueFull: Set<UInt64> = []
    /// In the order of their sequences; at most the inbox's window.
    private var queue: [OutboxReadyMessage] = []
    /// Sequence of the message that is on its way to its proposals.
    private var inFlight: UInt64?
    /// A message was refused, and its time to be tried again has not come.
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

    /// `next` goes on its way.
    package mutating func start() { inFlight = queue.removeFirst().source.sequence }

    /// Everything about a message is proposed.
    package mutating func fannedOut(_ sequence: UInt64) {
        if inFlight == sequence { inFlight = nil }
    }

    /// A range has refused a message. True if the lane is to be resumed after a while; false if it
    /// will be anyway.
    package mutating func putBack(_ ready: OutboxReadyMessage) -> Bool {
        fannedOut(ready.source.sequence)
        enqueue(ready)
        defer { isPaused = true }
        return !isPaused
    }

    package mutating func resume() { isPaused = false }

    /// Whoever leads the outbox's range may ask for it again.
    mutating func giveUp(_ sequence: UInt64) {
        unfinished.remove(sequence)
        unknown.insert(sequence)
    }

    mutating func giveUpQueue() {
        for ready in queue { giveUp(ready.source.sequence) }
        queue = []
    }
}

/// The lanes of all sources whose outboxes are fanned out by one worker, by their identities.
///
/// Sources with nothing under way are forgotten when there are too many: a repeat of theirs would
/// then reach online sessions twice, which QoS 2 towards them filters by packet id only within a
/// connection. The limit makes that a matter of millions of publishers.
package struct OutboxDispatchQueues {
    private var lanes: [UInt64: OutboxDispatchQueue] = [:]
    /// So many are kept, whether they are idle or not.
    private let keptMax: Int
    /// With how many the idle ones go next: twice what was left, so that busy ones are not looked
    /// through for each message.
    private var forgetsAt: Int

    package init(keptMax: Int) {
        self.keptMax = keptMax
        forgetsAt = keptMax
    }

    package subscript(identity: UInt64) -> OutboxDispatchQueue? {
        get { lanes[identity] }
        _modify { yield &lanes[identity] }
    }

    package mutating func forgetIdle() {
        guard lanes.count >= forgetsAt else { return }
        lanes = lanes.filter { !$0.value.unfinished.isEmpty || !$0.value.unknown.isEmpty }
        forgetsAt = max(keptMax, lanes.count * 2)
    }
}
