import Base

/// Spaces out small log writes while many clients write independently of each other, so that more
/// of their messages share a sync.
///
/// ```
///   not pacing   write write write write write       two messages in each
///   pacing       write . . . . . . . write . . .     all messages of one `interval` in each
/// ```
/// A pause is useless if the clients wait for each acknowledgement before they send again: it only
/// slows them down. The pacer tells the two cases apart by counting *overlaps*, which are writes
/// during which the next batch arrived. Independent clients cause overlaps with or without pauses.
/// Clients that wait have all sent during the pause, so their overlaps end as soon as pacing
/// starts. The pacer then stops, and does not try again for `retryWrites` writes.
///
/// Owned by the cluster loop. It affects only when a batch is written, never its order.
package struct SyncPacer {
    /// The time between the starts of two paced writes.
    package static let interval = Duration.milliseconds(1)
    /// The number of writes after which the pacer decides again.
    package static let windowWrites = 16
    /// The overlaps in a window that start pacing, and the fewest that keep it going.
    private static let startOverlaps = 8
    private static let keepOverlaps = 4
    package static let retryWrites = 2_048

    package private(set) var isPacing = false
    /// The writes and overlaps of this window. `writes` is negative until the pacer may try again.
    private var writes = 0
    private var overlaps = 0
    /// The batches that were submitted and have not completed.
    package private(set) var batchesInFlight = 0
    /// The earliest start of the next paced write.
    private var nextStart = Instant.zero

    package init() {}

    /// Whether batches may go to the log now. A paced write also waits for the one before it.
    package func maySubmit(at now: Instant) -> Bool {
        !isPacing || now >= nextStart && batchesInFlight == 0
    }

    /// The end of the current pause, if there is one.
    package func pauseEnd(at now: Instant) -> Instant? {
        isPacing && now < nextStart ? nextStart : nil
    }

    /// Records that batches went to the log. A large write, which already serves many messages,
    /// stops the pacing until the next decision. So does a write that needs no sync.
    package mutating func noteSubmitted(
        batches: Int, bytes: Int, isDurable: Bool, at now: Instant
    ) {
        batchesInFlight += batches
        let isPauseUseful = isDurable && bytes <= LogLimits.smallGroupBytesMax
        nextStart = isPauseUseful ? now + Self.interval : now
        if !isPauseUseful { stop() }
    }

    /// Records that a write has completed. `hasWaiting` tells whether unsubmitted batches exist.
    package mutating func noteCompleted(batches: Int, hasWaiting: Bool) {
        batchesInFlight -= batches
        writes += 1
        guard writes > 0 else { return }
        if hasWaiting || batchesInFlight > 0 { overlaps += 1 }
        guard writes == Self.windowWrites else { return }
        let wasPacing = isPacing
        isPacing = overlaps >= (wasPacing ? Self.keepOverlaps : Self.startOverlaps)
        writes = wasPacing && !isPacing ? -Self.retryWrites : 0
        overlaps = 0
    }

    /// Stops the pacing until the next decision.
    package mutating func stop() { isPacing = false }
}
