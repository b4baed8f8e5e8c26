import Base

/// Finds a subscriber whose PUBACKs meet the deadline, but are too slow for direct delivery to pay.
///
/// A PUBACK is late only if a poll that began after `DirectLimits.quickTime` has not found it. So a
/// busy or gathering loop blames nobody. Owned by a `DirectFlights`.
struct SubscriberPace {
    /// Whether the last PUBACK was read after that time. Only then does an idle loop wake up for
    /// such a poll.
    private(set) var isSuspect = false
    /// The late PUBACKs in a row, and when the first of them came.
    private var lateCount = 0
    private var lateSince = Instant.zero

    /// Records a PUBACK. `polledAt` is a time before which the last poll without it did not begin.
    /// Returns whether the subscriber is slow.
    mutating func record(
        sentAt: Instant, polledAt: Instant, now: Instant, _ limits: DirectLimits
    ) -> Bool {
        let limit = sentAt + limits.quickTime
        isSuspect = limit < now
        guard limit <= polledAt else {
            lateCount = 0
            return false
        }
        if lateCount == 0 { lateSince = now }
        lateCount += 1
        return lateCount >= DirectLimits.slowCount && lateSince + limits.slowTime <= now
    }
}
