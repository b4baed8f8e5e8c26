/// What a leader derives from the pending outbox entries and intents of its range. Not replicated,
/// and reset when leadership changes.
struct WorkSummary {
    /// When they are next checked for a retry, in range time.
    var nextRetry = UInt64.max
    var wills = PendingWills()
}
