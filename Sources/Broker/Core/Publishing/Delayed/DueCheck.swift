import Base
import Policy

/// A request to the authorizer about a delayed message in an `OutboxDispatchQueue`. The requests of
/// a queue overlap, although its messages are published one at a time.
final class DueCheck {
    /// After this, the verdict is too old to act on.
    let expiresAt: Instant
    /// Nil until the authorizer has responded.
    var verdict: AccessVerdict?
    /// Set once the message is the next of its queue.
    var waiter: (task: OutboxTask, tenant: TenantSlot)?

    init(now: Instant) { expiresAt = now + AccessVerdict.callbackWaitMax * 2 }
}
