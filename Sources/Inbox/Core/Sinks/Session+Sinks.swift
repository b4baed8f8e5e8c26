import MQTT

/// How the queue of a sink differs from a client's persistent session. It keeps its own limits, its
/// reader is never disconnected, and it delays publishers only while it is full.
extension Session {
    /// The outcome for a message that does not fit, or nil if the queue takes it anyway.
    ///
    /// A message from an outbox may already be acknowledged, so a sink must take it. That only
    /// moves stored bytes, and the outbox then waits until the queue has room.
    @inline(never)
    func refusal(whenFull outcome: InsertOutcome, _ head: InsertMessageHead) -> InsertOutcome? {
        guard role.delaysOnlyWhenFull, limits.policy == .backpressure else { return outcome }
        return head.source != nil && head.terms?.holdsWhenFull == true ? nil : .rejected
    }
}
