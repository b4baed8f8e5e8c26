/// What a leader derives from the pending outbox entries and intents of its range. Not replicated,
/// and reset when leadership changes.
struct WorkSummary {
    /// When they are next checked for a retry, in range time.
    var nextRetry = UInt64.max
    var wills = PendingWills()
    /// The check in progress has covered the list of work from this position on. It goes backwards,
    /// because a removal moves the last record forwards.
    private var checkedFrom = Int.max

    /// Returns the positions to check next. The check is complete if they start at 0.
    mutating func nextRetrySlice(of count: Int) -> Range<Int> {
        let slice = (0..<min(count, checkedFrom)).suffix(InboxLimits.retriedPerApply)
        checkedFrom = slice.lowerBound > 0 ? slice.lowerBound : .max
        return slice
    }
}
