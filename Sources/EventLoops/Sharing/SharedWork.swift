import Base

/// The state of the work that a loop shares with other loops: borrowed turns, their file writes,
/// and connections that move. Owned by the loop.
struct SharedWork {
    /// Whether `EventLoop.finishSharedWork` has anything to do.
    var isDue = false

    var lendsTurns = false
    /// The worker that is running this loop's turn.
    var borrower: EventLoop?
    /// Whether the lender has new mail, or a completed write, and has not been woken for it.
    var hasMailedLender = false
    var hasWrittenForLender = false

    /// Set from `WriteRing.start` until the write completes on one of this loop's pollers.
    var writing: WriteRing?
    var unsubmitted: DirectWrite?
    /// See `WriteRing.shareWakeUp`.
    var sharesWakeUp = false

    /// The connections that leave for the cluster loop once their I/O has completed.
    var leaving: [ConnectionID] = []
    /// The listener under which this loop keeps the connections that have moved to it.
    var adoptingListener: Int?
}
