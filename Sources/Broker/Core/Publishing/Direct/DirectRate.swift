import Base

/// How many messages take a `Shortcut`. The queue's leader adds that to the consumer's rate.
struct DirectRate {
    private var count: UInt64 = 0
    private var since: Instant
    /// In the units of `ShortcutQuery.rate`.
    private(set) var value: UInt64 = 0

    init(now: Instant) { since = now }

    /// Whether the last period and the current one have had no message.
    var isZero: Bool { count == 0 && value == 0 }

    mutating func add(_ messages: Int) { count += UInt64(messages) }

    /// Ends the current period if it has lasted for `span`. Returns whether it did.
    mutating func measure(over span: Duration, now: Instant) -> Bool {
        guard since + span <= now else { return false }
        let milliseconds = max(now.nanoseconds(since: since) / 1_000_000, 1)
        value = exchange(&count, with: 0) * 1_000_000 / UInt64(milliseconds)
        since = now
        return true
    }
}
