import Base
import Sinks

/// Decides what one partition sends and when: batches, retries, and the search for a message that
/// the destination refuses. A source uses it too, with the local broker as the destination.
///
/// ```
///   add ──> waiting ──send──> confirmed ─────────────────────> finished
///              │                 └──> letters ──deadLetter──────> │
///              └──expire────────────────────────────────────────> │
/// ```
/// Every batch starts at the oldest waiting message, so first copies keep their order.
/// `BatchSize` and `RefusalRun` decide what a failure means.
/// Nothing is sent while a dead letter is not stored. Owned by one thread, and bounded by what it
/// is given.
package struct SinkMachine {
    /// What the caller does next.
    package enum Action {
        /// Send the batch, and call `sent` before any other method.
        case send(ArraySlice<SinkMessage>)
        /// Store the letters, and call `stored` before any other method.
        case deadLetter([SinkMessage])
        /// Call `next` again by then, or after adding messages.
        case wait(until: Instant)
    }

    /// What is kept beside a waiting message.
    private struct Note {
        let receipt: QueueReceipt
        /// The size of its properties without this sink's `apus-via`.
        let propertyBytes: Int
        let expiresAt: WallTime
        let addedAt: Instant
        /// Whether the next refusal makes it a dead letter.
        var isLastTry = false
    }

    private typealias Entry = (message: SinkMessage, note: Note)

    private let bytesMax: Int
    private let delay: Duration
    private let condition: Condition?
    private let loopGuard: LoopGuard?
    /// Both have the same count. Elements before `head` are done.
    private var waiting: [SinkMessage] = []
    private var notes: [Note] = []
    private var head = 0
    private var waitingBytes = 0
    private var letters: [(letter: SinkMessage, receipt: QueueReceipt)] = []
    private var finished: [QueueReceipt] = []
    private var size: BatchSize
    private var refusals: RefusalRun<Entry>
    private var sentAt = Instant.zero
    private var nextExpiryScan = WallTime.distantFuture
    private var counts = SinkCounts()
    package private(set) var backoff: Backoff

    /// `loopGuard` is set if messages can return from the destination.
    package init(_ sink: SinkDefinition, loopGuard: LoopGuard? = nil, seed: UInt64) {
        refusals = RefusalRun(blockAfter: sink.blockAfter)
        (bytesMax, delay) = (sink.batch.bytes, sink.batch.delay)
        (condition, self.loopGuard) = (sink.condition, loopGuard)
        (size, backoff) = (BatchSize(most: sink.batch.messages), Backoff(seed: seed))
    }

    /// The machine of a source.
    init(seed: UInt64) {
        refusals = RefusalRun(blockAfter: 0)
        (bytesMax, delay) = (SinkLimits.writeBytes, .zero)
        (condition, loopGuard) = (nil, nil)
        (size, backoff) = (BatchSize(most: SinkLimits.writeMessages), Backoff(seed: seed))
    }

    package var isEmpty: Bool { head == waiting.count && letters.isEmpty && refusals.held.isEmpty }

    // MARK: Input

    /// The message's `expiry` counts from its `id.time`.
    package mutating func add(_ message: SinkMessage, _ receipt: QueueReceipt, now: Instant) {
        var message = message
        let propertyBytes = message.properties.count
        guard condition?.matches(message) != false else {
            counts.filtered += 1
            return finished.append(receipt)
        }
        guard loopGuard?.isLooping(message) != true else {
            counts.looped += 1
            return finished.append(receipt)
        }
        loopGuard?.mark(&message)
        var end = WallTime.distantFuture
        if let seconds = message.expiry {
            end = message.id.time.advanced(bySeconds: UInt64(seconds))
            nextExpiryScan = .zero
        }
        notes.append(
            Note(receipt: receipt, propertyBytes: propertyBytes, expiresAt: end, addedAt: now))
        waiting.append(message)
        waitingBytes += receipt.byteCount
    }

    /// Adds a record that a source could not use.
    mutating func addLetter(_ message: SinkMessage, reason: String) {
        letters.append((message.asDeadLetter(reason: reason), QueueReceipt(unstored: message)))
        counts.lastRejection = reason
    }

    /// Ends the wait after a failure, because its cause has probably gone.
    package mutating func retryNow() {
        backoff.retryNow()
        refusals.restartRound()
    }

    // MARK: Decisions

    /// `isFull` says that no message will be added until some are finished.
    package mutating func next(now: Instant, wallTime: WallTime, isFull: Bool = false) -> Action {
        if wallTime >= nextExpiryScan { expire(at: wallTime) }
        guard !isEmpty else { return .wait(until: .distantFuture) }
        guard now >= backoff.retryAt else { return .wait(until: backoff.retryAt) }
        guard letters.isEmpty else {
            return .deadLetter(letters.prefix(SinkLimits.writeMessages).map(\.letter))
        }
        if !refusals.held.isEmpty {
            if let index = refusals.retried { return .send([refusals.held[index].entry.message]) }
            guard head < waiting.count, refusals.takeAttempt(now: now) else {
                backoff.fail(refusals.endRound(), now: now)
                return .wait(until: backoff.retryAt)
            }
        }
        sentAt = now
        let (limit, due) = (size.limit, refusals.held.isEmpty ? notes[head].addedAt + delay : now)
        guard now >= due || isFull || waiting.count - head >= limit || waitingBytes >= bytesMax
        else { return .wait(until: due) }
        var (end, bytes) = (head + 1, notes[head].receipt.byteCount)
        while end < min(waiting.count, head + limit) {
            bytes += notes[end].receipt.byteCount
            guard bytes <= bytesMax else { break }
            end += 1
        }
        return .send(waiting[head..<end])
    }

    /// Handles the result of a batch of `count` messages.
    package mutating func sent(_ count: Int, _ result: SendResult, now: Instant) {
        var result = result
        if count == 1, result.handled == 0, let failure = result.failure, failure.kind == .message {
            result = SendResult(
                handled: 1, rejections: [.init(offset: 0, reason: failure.reason, .refused)])
        }
        let stall = ConnectorFailure(.temporary, "nothing was confirmed")
        if let index = refusals.retried {
            if let rejection = result.rejections.first {
                return refusals.recordRefusal(of: index, rejection.reason, now: now)
            }
            guard result.handled > 0 else {
                refusals.restartRound()
                return backoff.fail(result.failure ?? stall, now: now)
            }
            let held = refusals.end()
            for (entry, reason) in held[..<index] { setAside(entry, reason) }
            restore(held[index...].map(\.entry))
        }
        let handled = min(max(result.handled, 0), count)
        remove(handled, rejecting: result.rejections)
        if handled > 0, refusals.held.isEmpty { backoff.succeed() }
        if handled < count, let failure = result.failure ?? (handled == 0 ? stall : nil) {
            fail(count - handled, failure, now: now)
        } else if !refusals.isOngoing {
            size.recordSuccess(of: count, after: now - sentAt)
        }
    }

    private mutating func fail(_ count: Int, _ cause: ConnectorFailure, now: Instant) {
        let isSmaller = size.recordFailure(cause, of: count, after: now - sentAt)
        guard cause.kind != .message else { return }
        counts.retried += count
        var failure = cause
        if cause.suspect != nil, count == 1, size.failuresInRow > 1 {
            let topic = String(decoding: waiting[head].topic.prefix(100), as: UTF8.self)
            failure.reason +=
                " (for message \(waiting[head].id) on \(topic) alone; `sinks skip` sets it aside)"
        }
        // A retry that changes something need not wait longer.
        if isSmaller, cause.suspect != nil { backoff.retryNow() }
        backoff.fail(failure, now: now)
        // After a pause, a success may only mean that the destination has recovered.
        if !refusals.held.isEmpty { _ = refusals.endRound() }
    }

    private mutating func restore(_ held: [Entry]) {
        waiting.insert(contentsOf: held.map(\.message), at: head)
        notes.insert(contentsOf: held.map(\.note), at: head)
        waitingBytes += held.reduce(0) { $0 + $1.note.receipt.byteCount }
        nextExpiryScan = .zero
    }

    /// Handles the result of `deadLetter`. `failure` says why not all letters are stored.
    package mutating func stored(_ isStored: [Bool], failure: ConnectorFailure?, now: Instant) {
        for index in isStored.indices.reversed() where isStored[index] {
            finished.append(letters.remove(at: index).receipt)
            counts.deadLettered += 1
        }
        if let failure {
            backoff.fail(failure, now: now)
        } else if refusals.held.isEmpty {
            backoff.succeed()
        }
    }

    // MARK: Output

    /// The entries that may be removed from the queue.
    package mutating func takeFinished() -> [QueueReceipt] { exchange(&finished, with: []) }

    /// What has happened since the last call.
    package mutating func takeCounts() -> SinkCounts { exchange(&counts, with: SinkCounts()) }

    private mutating func remove(_ count: Int, rejecting rejections: [SendResult.Rejection]) {
        var rejections = rejections[...]
        var (released, accepted) = ([(entry: Entry, reason: String)](), Set<[UInt8]>())
        for offset in 0..<count {
            let note = notes[head + offset]
            waitingBytes -= note.receipt.byteCount
            while let stale = rejections.first, stale.offset < offset { rejections.removeFirst() }
            guard let rejection = rejections.first, rejection.offset == offset else {
                if refusals.isOngoing { released += refusals.end() }
                if !released.isEmpty { accepted.insert(waiting[head + offset].topic) }
                counts.delivered += 1
                finished.append(note.receipt)
                continue
            }
            let entry = (waiting[head + offset], note)
            if note.isLastTry || !refusals.hold(entry, rejection) {
                setAside(entry, rejection.reason)
            }
        }
        head += count
        size.recordDone(count)
        if !released.isEmpty { release(released, overtakenOn: accepted) }
        guard head * 2 >= waiting.count else { return }
        (waiting, notes, head) = (Array(waiting[head...]), Array(notes[head...]), 0)
    }

    /// The destination may have recovered just now, so the held messages get a last try wherever
    /// that keeps their topic in order.
    private mutating func release(
        _ held: [(entry: Entry, reason: String)], overtakenOn topics: Set<[UInt8]>
    ) {
        var again: [Entry] = []
        for (var entry, reason) in held {
            entry.note.isLastTry = true
            if refusals.held.isEmpty, !topics.contains(entry.message.topic) {
                again.append(entry)
            } else {
                setAside(entry, reason)
            }
        }
        restore(again)
    }

    private mutating func setAside(_ entry: Entry, _ reason: String) {
        var message = entry.message
        message.properties.removeSubrange(entry.note.propertyBytes...)
        letters.append((message.asDeadLetter(reason: reason), entry.note.receipt))
        counts.lastRejection = reason
    }

    /// Drops the expired messages, and sets the remaining seconds of the others.
    private mutating func expire(at now: WallTime) {
        nextExpiryScan = .distantFuture
        for note in refusals.held.map(\.entry.note) {
            if note.expiresAt > now {
                nextExpiryScan = min(nextExpiryScan, note.expiresAt)
            } else {
                counts.expired += 1
                finished.append(note.receipt)
            }
        }
        refusals.remove { $0.note.expiresAt <= now }
        var kept = head
        for index in head..<waiting.count {
            let note = notes[index]
            guard note.expiresAt > now else {
                counts.expired += 1
                waitingBytes -= note.receipt.byteCount
                finished.append(note.receipt)
                continue
            }
            if let seconds = waiting[index].expiry {
                let left = (note.expiresAt.milliseconds - now.milliseconds + 999) / 1_000
                waiting[index].expiry = min(seconds, UInt32(clamping: left))
                nextExpiryScan = min(nextExpiryScan, note.expiresAt, now.advanced(bySeconds: 1))
            }
            waiting.swapAt(kept, index)
            notes[kept] = note
            kept += 1
        }
        waiting.removeSubrange(kept...)
        notes.removeSubrange(kept...)
    }
}
