import Base
import Policy
import Queues
import Sinks

/// Decides what one partition sends and when: batches, retries, and the search for a message that
/// the destination refuses. A source uses it too, with the local broker as the destination.
///
/// ```
///   add ──> waiting ──send──> confirmed ─────────────────────> finished
///              │                 └──> letters ──deadLetter──────> │
///              └──expire────────────────────────────────────────> │
/// ```
/// `Blame` decides what a failure means, and `BatchSize` and `RefusalRun` apply that. Owned by one
/// thread, and bounded by what it is given. Invariants:
///
/// - No message is sent after a later one of its tenant and topic was confirmed.
/// - Nothing is sent while a dead letter or a drop by `OutageCutoff` is not stored. The next owner
///   knows nothing of the outage, and would send the dropped messages after later ones.
/// - A destination with a progress mark is sent only the oldest waiting messages, because it takes
///   everything before its mark for written.
package struct SinkMachine {
    /// What the caller does next.
    package enum Action {
        /// Send the batch, and call `sent` before any other method.
        case send(ArraySlice<SinkMessage>)
        /// Like `send`, but the destination must keep nothing: see `SinkConnector.dryRun`.
        case dryRun(ArraySlice<SinkMessage>)
        /// Store the letters, and call `stored` before any other method.
        case deadLetter([SinkMessage])
        /// Remove the finished entries from the queue, and go on only when that is committed.
        case storeDrops
        /// Call `next` again by then, or after adding messages.
        case wait(until: Instant)
    }

    private let bytesMax: Int
    private let delay: Duration
    /// See `SinkDefinition.conditions`.
    private let conditions: [Condition?]
    private let loopGuard: LoopGuard?
    private let hasProgressMark: Bool
    private var waiting = WaitingMessages()
    private var letters: [(letter: SinkMessage, receipt: QueueReceipt)] = []
    private var finished: [QueueReceipt] = []
    private var size: BatchSize
    private var refusals: RefusalRun
    /// The offset and the time of the latest batch.
    private var sentOffset = 0
    private var sentAt = Instant.zero
    private var nextExpiryScan = WallTime.distantFuture
    private var cutoff: OutageCutoff?
    /// Whether `cutoff` has dropped a message since the last `storeDrops`.
    private var hasUnstoredDrops = false
    private var counts = SinkCounts()
    private var refusedTenants: [TenantName] = []
    package private(set) var backoff: Backoff
    /// Set while a handover withholds all later messages until the waiting ones are finished.
    var isFinishingSource = false

    /// `loopGuard` is set if messages can return from the destination.
    /// `batch` replaces the definition's limits.
    package init(
        _ sink: SinkDefinition, batch: ReaderCredit.Amount? = nil, loopGuard: LoopGuard? = nil,
        seed: UInt64
    ) {
        let isBridge = if case .mqtt = sink.destination { true } else { false }
        refusals = RefusalRun(blockAfter: sink.blockAfter, isBridge: isBridge)
        bytesMax = batch?.bytes ?? sink.batch.bytes
        delay = sink.tenant == nil ? ListingPace.remainder(of: sink.batch.delay) : sink.batch.delay
        conditions = sink.conditions
        self.loopGuard = loopGuard
        hasProgressMark = sink.hasProgressMark
        cutoff = OutageCutoff(sink)
        size = BatchSize(most: batch?.messages ?? sink.batch.messages)
        backoff = Backoff(seed: seed)
    }

    /// The machine of a source.
    init(seed: UInt64) {
        refusals = RefusalRun(blockAfter: 0)
        bytesMax = ManagementLimits.writeBytes
        delay = .zero
        conditions = []
        loopGuard = nil
        hasProgressMark = false
        size = BatchSize(most: ManagementLimits.writeMessages)
        backoff = Backoff(seed: seed)
    }

    package var isEmpty: Bool { waiting.isEmpty && letters.isEmpty }

    /// Whether the caller should read further ahead than usual, to get past refused messages.
    package var isSearching: Bool { refusals.hasPaused }

    package var waitingBytes: Int { waiting.byteCount }

    /// The receipts of the letters that are not stored yet, in the order of `deadLetter`.
    var letterReceipts: [QueueReceipt] { letters.map(\.receipt) }

    // MARK: Input

    /// The message's `expiry` counts from its `id.time`.
    package mutating func add(_ message: SinkMessage, _ receipt: QueueReceipt, now: Instant) {
        var message = message
        let propertyBytes = message.properties.count
        guard conditions.isEmpty || conditions[Int(message.selection)]?.matches(message) != false
        else {
            counts.filtered += 1
            return finished.append(receipt)
        }
        guard loopGuard?.isLooping(message) != true else {
            counts.recordLooped(message)
            return finished.append(receipt)
        }
        guard cutoff?.drops(message) != true else {
            hasUnstoredDrops = true
            counts.recordExpired(message)
            return finished.append(receipt)
        }
        cutoff?.recordWaiting(message)
        loopGuard?.mark(&message)
        refusals.recordSender(of: message)
        var end = WallTime.distantFuture
        if let seconds = message.expiry {
            end = message.id.time.advanced(bySeconds: UInt64(seconds))
            nextExpiryScan = .zero
        }
        waiting.append(
            message,
            .init(receipt: receipt, propertyBytes: propertyBytes, expiresAt: end, addedAt: now))
    }

    /// Notes a message that is queued beyond all that can be read.
    mutating func recordSender(ofUnread message: SinkMessage) { refusals.recordSender(of: message) }

    /// Adds a record that a source could not use.
    mutating func addLetter(_ message: SinkMessage, reason: String) {
        letters.append((message.asDeadLetter(reason: reason), QueueReceipt(unstored: message)))
        counts.lastRejection = reason
    }

    /// Forgets the messages and letters with these receipts, without finishing or counting them.
    package mutating func withdraw(_ sequences: Set<UInt64>) {
        guard !sequences.isEmpty else { return }
        letters.removeAll { sequences.contains($0.receipt.sequence) }
        remove((0..<waiting.count).filter { sequences.contains(waiting.sequence(at: $0)) })
    }

    /// Notes that the connector has failed to connect between two batches.
    mutating func recordUnreachable(now: Instant) { cutoff?.extendOutage(until: now) }

    /// Ends the wait after a failure, because its cause has probably gone.
    package mutating func retryNow() {
        backoff.retryNow()
        refusals.abandonRound()
    }

    // MARK: Decisions

    /// `isFull` says that no message will be added until some are finished.
    package mutating func next(now: Instant, wallTime: WallTime, isFull: Bool = false) -> Action {
        if cutoff?.advance(now: now, wallTime: wallTime) == true { nextExpiryScan = .zero }
        if let due = cutoff?.nextAttempt, letters.isEmpty { backoff.retry(by: due) }
        if wallTime >= nextExpiryScan { expire(at: wallTime) }
        guard !isEmpty else { return .wait(until: .distantFuture) }
        if exchange(&hasUnstoredDrops, with: false) { return .storeDrops }
        if letters.isEmpty, refusals.isHolding { return probe(now: now, isFull: isFull) }
        guard now >= backoff.retryAt else { return .wait(until: backoff.retryAt) }
        guard letters.isEmpty else {
            return .deadLetter(letters.prefix(ManagementLimits.writeMessages).map(\.letter))
        }
        // The cutoff follows the attempts, so the batch's delay must not postpone them.
        let isDropping = cutoff != nil && backoff.failure != nil
        let due = isDropping ? now : waiting[note: 0].addedAt + delay
        guard now >= due || isFull || waiting.count >= size.limit || waitingBytes >= bytesMax else {
            return .wait(until: due)
        }
        return send(from: 0, messagesMax: size.limit, now: now)
    }

    private mutating func probe(now: Instant, isFull: Bool) -> Action {
        let isDue = now >= backoff.retryAt
        switch refusals.nextProbe(in: waiting, isDue: isDue, now: now) {
        case .single(let offset): return send(from: offset, messagesMax: 1, now: now)
        case .batch(let offset): return send(from: offset, messagesMax: size.limit, now: now)
        case nil where !refusals.isHolding:
            backoff.succeed()
            return send(from: 0, messagesMax: 1, now: now)
        case nil:
            if isFinishingSource
                ? refusals.blameRest(waiting) : isFull && refusals.blameOlderHalf(of: waiting)
            {
                backoff.retryNow()
                return send(from: 0, messagesMax: 1, now: now)
            }
            if isDue {
                let failure = refusals.failure(oldestRefusal)
                backoff.fail(failure.isHandlerError ? namingOldest(failure) : failure, now: now)
            }
            return .wait(until: backoff.retryAt)
        }
    }

    private var isDryRun: Bool { hasProgressMark && sentOffset > 0 }

    private mutating func send(from offset: Int, messagesMax: Int, now: Instant) -> Action {
        sentOffset = offset
        sentAt = now
        let batch = waiting.batch(
            from: offset, messagesMax: isDryRun ? 1 : messagesMax, bytesMax: bytesMax)
        return isDryRun ? .dryRun(batch) : .send(batch)
    }

    /// Handles the result of a batch of `count` messages.
    package mutating func sent(_ count: Int, _ reported: SendResult, now: Instant) {
        let result = refusals.interpret(reported, of: count)
        // A handler error may be an outage, which ages messages.
        let isHandlerError = reported.failure?.isHandlerError == true
        cutoff?.record(isHandlerError ? reported : result, sentAt: sentAt, now: now)
        if isHandlerError, result.failure == nil { counts.retried += count }
        let handled = min(max(result.handled, 0), count)
        if isDryRun, handled > 0, result.rejections.isEmpty, !result.wroteNothing {
            refusals.recordAcceptance(of: [sentOffset], in: waiting)
            return backoff.succeed()
        }
        settle(sentOffset..<sentOffset + handled, result, now: now)
        size.recordDone(handled)
        if handled > 0, !refusals.isHolding { backoff.succeed() }
        let stall = handled == 0 ? ConnectorFailure(.temporary, "nothing was confirmed") : nil
        if handled < count, let failure = result.failure ?? stall {
            fail(count - handled, failure, now: now)
        } else if !refusals.isOngoing {
            size.recordSuccess(of: count, after: result.longestWait ?? now - sentAt)
        }
    }

    private mutating func fail(_ count: Int, _ cause: ConnectorFailure, now: Instant) {
        let isSmaller = size.recordFailure(cause, of: count, after: now - sentAt)
        guard cause.kind != .message else { return }
        counts.retried += count
        let isAlone = count == 1 && sentOffset == 0 && size.failuresInRow > 1
        let failure = cause.suspect != nil && isAlone ? namingOldest(cause) : cause
        // A retry that changes something need not wait longer.
        if isSmaller, cause.suspect != nil { backoff.retryNow() }
        if !isSmaller, size.limit < count, cause.kind == .temporary, cause.retryAfter == nil {
            // A `SizeTrial` follows at once. A limit of rate then still applies, so that the pauses
            // earn only full batches.
            backoff.failWithoutPause(failure)
        } else {
            backoff.fail(failure, now: now)
        }
        // This destination is known to fail on some messages, and the others wait for the verdict.
        if cause.isHandlerError, refusals.refusesSelectively, isSmaller || refusals.isRepeating {
            backoff.retryNow()
        }
        refusals.abandonRound()
    }

    private var oldestRefusal: String {
        waiting[0].naming(tenantIn: waiting[note: 0].refusal ?? "")
    }

    private func namingOldest(_ cause: ConnectorFailure) -> ConnectorFailure {
        let topic = String(decoding: waiting[0].topic.prefix(100), as: UTF8.self)
        var failure = cause
        let skip = "sinks skip" + (waiting[0].id.tenant.map { " --tenant \($0)" } ?? "")
        failure.reason +=
            " (for message \(waiting[0].id) on \(topic) alone; `\(skip)` sets it aside)"
        return failure
    }

    /// Handles the result of `deadLetter`. `failure` says why not all letters are stored.
    package mutating func stored(_ isStored: [Bool], failure: ConnectorFailure?, now: Instant) {
        for index in isStored.indices.reversed() where isStored[index] {
            finished.append(letters.remove(at: index).receipt)
            counts.deadLettered += 1
        }
        if let failure {
            backoff.fail(failure, now: now)
        } else if !refusals.isHolding {
            backoff.succeed()
        }
    }

    // MARK: Output

    /// The entries that may be removed from the queue.
    package mutating func takeFinished() -> [QueueReceipt] { exchange(&finished, with: []) }

    /// What has happened since the last call.
    package mutating func takeCounts() -> SinkCounts { exchange(&counts, with: SinkCounts()) }

    /// In a sink for all tenants, the tenant of each refusal. It returns none while letters are
    /// not stored, because withdrawing those would send their messages again.
    package mutating func takeRefusedTenants() -> [TenantName] {
        letters.isEmpty ? exchange(&refusedTenants, with: []) : []
    }

    /// Finishes, sets aside or holds each message that the destination has handled.
    private mutating func settle(_ offsets: Range<Int>, _ result: SendResult, now: Instant) {
        let rejections = Dictionary(result.rejections.map { (sentOffset + $0.offset, $0) }) {
            first, _ in first
        }
        let accepted = offsets.lazy.filter { rejections[$0] == nil }
        var done: [Int] = []
        var held: [UInt64] = []
        if !result.wroteNothing, !accepted.isEmpty {
            refusals.recordAcceptance(of: accepted, in: waiting)
            if sentOffset > 0 {
                done = setAside(overtakenOn: Set(Array(accepted).map { waiting[$0].scopedTopic }))
            }
        }
        for offset in offsets {
            guard let rejection = rejections[offset] else {
                counts.delivered += 1
                finished.append(waiting[note: offset].receipt)
                done.append(offset)
                continue
            }
            if let tenant = waiting[offset].id.tenant { refusedTenants.append(tenant) }
            if refusals.holds(rejection, at: offset, in: waiting, now: now) {
                waiting.setRefusal(rejection.reason, at: offset)
                held.append(waiting.sequence(at: offset))
            } else {
                setAside(offset, rejection.reason)
                done.append(offset)
            }
        }
        remove(done)
        for sequence in held {
            refusals.recordHeld(at: waiting.count(before: sequence), in: waiting)
        }
    }

    /// Returns the offsets of the messages before the latest batch that have one of these topics.
    private mutating func setAside(overtakenOn topics: Set<TenantScoped>) -> [Int] {
        let overtaken = (0..<sentOffset).filter { topics.contains(waiting[$0].scopedTopic) }
        for offset in overtaken {
            let reason = waiting[note: offset].refusal
            invariant(reason != nil, "a sink has overtaken a message that was never refused")
            setAside(offset, reason ?? "")
            refusals.recordSelectiveRefusal()
        }
        return overtaken
    }

    private mutating func setAside(_ offset: Int, _ reason: String) {
        var message = waiting[offset]
        message.properties.removeSubrange(waiting[note: offset].propertyBytes...)
        letters.append((message.asDeadLetter(reason: reason), waiting[note: offset].receipt))
        counts.lastRejection = message.naming(tenantIn: reason)
    }

    private mutating func remove(_ offsets: [Int]) {
        waiting.remove(at: offsets)
        if waiting.isEmpty { refusals.stopHolding() }
    }

    /// Drops the expired messages, and sets the remaining seconds of the others.
    private mutating func expire(at now: WallTime) {
        nextExpiryScan = .distantFuture
        var expired: [Int] = []
        for offset in 0..<waiting.count {
            let note = waiting[note: offset]
            if note.expiresAt <= now || cutoff?.drops(waiting[offset]) == true {
                if note.expiresAt > now { hasUnstoredDrops = true }
                counts.recordExpired(waiting[offset])
                finished.append(note.receipt)
                expired.append(offset)
            } else if let seconds = waiting[offset].expiry {
                let left = (note.expiresAt.milliseconds - now.milliseconds + 999) / 1_000
                waiting.setExpiry(min(seconds, UInt32(clamping: left)), at: offset)
                nextExpiryScan = min(nextExpiryScan, note.expiresAt, now.advanced(bySeconds: 1))
            }
        }
        remove(expired)
    }
}
