import Base

/// Finds the queues that get enough messages to be worth a `Shortcut`.
///
/// Owned by a `ShortcutTable`. Its size is constant, so many quiet queues displace each other. A
/// busy one reaches its count before that happens.
struct BusyQueues {
    private struct Slot {
        var key: UInt64 = 0
        var since = Instant.zero
        var count = 0
    }

    /// A power of two.
    private static var slotCount: Int { 1_024 }

    /// Allocated for the first message.
    private var slots: [Slot] = []

    /// Counts a message. Returns whether its queue is busy.
    mutating func add(_ key: UInt64, now: Instant, _ limits: DirectLimits) -> Bool {
        if slots.isEmpty { slots = Array(repeating: Slot(), count: Self.slotCount) }
        let index = Int(truncatingIfNeeded: key) & (Self.slotCount - 1)
        if slots[index].key != key || slots[index].since + limits.busyTime < now {
            slots[index] = Slot(key: key, since: now)
        }
        slots[index].count += 1
        return slots[index].count >= limits.busyCount
    }
}
