import Base

/// The requests whose retained messages have been fanned out, but may still be on their way.
///
/// ```
///   slices for persistent sessions ──> inserts committed ──> round of `Departures` ──> confirmed
/// ```
/// Fan-outs are not tracked for this purpose, because a topic with one writer would pay for that.
/// A request waits for all that its worker has sent before instead. It never waits for a subscriber
/// to consume a message. Owned by one worker, and bounded as `RetainedOrder` says.
struct PendingConfirmations {
    private var slicing: [(request: ConfirmationRequest, since: Instant)] = []
    /// Oldest first, like `delivering`.
    private var inserting: ArraySlice<(request: ConfirmationRequest, since: Instant)> = []
    private var delivering: ArraySlice<(request: ConfirmationRequest, round: UInt64)> = []
    private(set) var count = 0

    var awaitsInserts: Bool { !inserting.isEmpty }

    mutating func add(_ request: ConfirmationRequest, now: Instant) {
        slicing.append((request, now))
        count += 1
    }

    /// No insert that was proposed before `oldestInsert` is pending.
    mutating func advance(
        _ stored: borrowing StoredFanOuts, oldestInsert: Instant, _ departures: inout Departures,
        now: Instant
    ) {
        for one in exchange(&slicing, with: []) {
            let isQueued = stored.retained.contains(one.request.topicKey)
            if isQueued, stored.hasMessages(queuedBy: one.since) {
                slicing.append(one)
            } else {
                inserting.append((one.request, now))
            }
        }
        while let first = inserting.first,
            first.since < oldestInsert || first.since + RetainedWriters.waitMax <= now
        {
            inserting.removeFirst()
            delivering.append((first.request, departures.requestRound()))
        }
    }

    mutating func takeConfirmed(endedRounds: UInt64) -> ConfirmationRequest? {
        guard let first = delivering.first, first.round <= endedRounds else { return nil }
        delivering.removeFirst()
        count -= 1
        return first.request
    }
}
