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
/// Every batch starts at the oldest waiting message, so first copies keep their order. Nothing is
/// sent while a dead letter is not stored. Owned by one thread, and bounded by what it is given.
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
    }

    private let messagesMax: Int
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
    /// The size of the next batch, which halves when the destination refuses a message.
    private var limit: Int
    /// One of this many oldest messages was refused. `limit` does not grow until they are done.
    private var suspects = 0
    private var nextExpiryScan = WallTime.distantFuture
    private var counts = SinkCounts()
    package private(set) var backoff: Backoff

    /// `loopGuard` is set if messages can return from the destination.
    package init(_ sink: SinkDefinition, loopGuard: LoopGuard? = nil, seed: UInt64) {
        (messagesMax, bytesMax, delay) = (sink.batch.messages, sink.batch.bytes, sink.batch.delay)
        (condition, self.loopGuard) = (sink.condition, loopGuard)
        (limit, backoff) = (sink.batch.messages, Backoff(seed: seed))
    }

    /// The machine of a source.
    init(seed: UInt64) {
        (messagesMax, bytesMax, delay) = (SinkLimits.writeMessages, SinkLimits.writeBytes, .zero)
        (condition, loopGuard) = (nil, nil)
        (limit, backoff) = (SinkLimits.writeMessages, Backoff(seed: seed))
    }

    package var isEmpty: Bool { head == waiting.count && letters.isEmpty }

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
    package mutating func retryNow() { backoff.retryNow() }

    // MARK: Decisions

    /// `isFull` says that no message will be added until some are finished.
    package mutating func next(now: Instant, wallTime: WallTime, isFull: Bool = false) -> Action {
        if wallTime >= nextExpiryScan { expire(at: wallTime) }
        guard !isEmpty else { return .wait(until: .distantFuture) }
        guard now >= backoff.retryAt else { return .wait(until: backoff.retryAt) }
        guard letters.isEmpty else {
            return .deadLetter(letters.prefix(SinkLimits.writeMessages).map(\.letter))
        }
        let due = notes[head].addedAt + delay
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
        let handled = min(max(result.handled, 0), count)
        remove(handled, rejecting: result.rejections)
        let rest = count - handled
        if handled > 0 { backoff.succeed() }
        let stall = handled == 0 ? ConnectorFailure(.temporary, "nothing was confirmed") : nil
        guard rest > 0, let failure = result.failure ?? stall else {
            if suspects == 0 { limit = min(limit * 2, messagesMax) }
            return
        }
        guard failure.kind == .message else {
            counts.retried += rest
            return backoff.fail(failure, now: now)
        }
        backoff.succeed()
        if count == 1 {
            remove(1, rejecting: [.init(offset: 0, reason: failure.reason)])
            suspects = 0
        } else {
            (limit, suspects) = (max(rest / 2, 1), rest)
        }
    }

    /// Handles the result of `deadLetter`. `failure` says why not all letters are stored.
    package mutating func stored(_ isStored: [Bool], failure: ConnectorFailure?, now: Instant) {
        for index in isStored.indices.reversed() where isStored[index] {
            finished.append(letters.remove(at: index).receipt)
            counts.deadLettered += 1
        }
        if let failure { backoff.fail(failure, now: now) } else { backoff.succeed() }
    }

    // MARK: Output

    /// The entries that may be removed from the queue.
    package mutating func takeFinished() -> [QueueReceipt] { exchange(&finished, with: []) }

    /// What has happened since the last call.
    package mutating func takeCounts() -> SinkCounts { exchange(&counts, with: SinkCounts()) }

    private mutating func remove(_ count: Int, rejecting rejections: [SendResult.Rejection]) {
        var rejections = rejections[...]
        for offset in 0..<count {
            let note = notes[head + offset]
            waitingBytes -= note.receipt.byteCount
            while let stale = rejections.first, stale.offset < offset { rejections.removeFirst() }
            guard let rejection = rejections.first, rejection.offset == offset else {
                counts.delivered += 1
                finished.append(note.receipt)
                continue
            }
            var message = waiting[head + offset]
            message.properties.removeSubrange(note.propertyBytes...)
            letters.append((message.asDeadLetter(reason: rejection.reason), note.receipt))
            counts.lastRejection = rejection.reason
        }
        head += count
        suspects = max(suspects - count, 0)
        guard head * 2 >= waiting.count else { return }
        (waiting, notes, head) = (Array(waiting[head...]), Array(notes[head...]), 0)
    }

    /// Drops the expired messages, and sets the remaining seconds of the others.
    private mutating func expire(at now: WallTime) {
        nextExpiryScan = .distantFuture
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
