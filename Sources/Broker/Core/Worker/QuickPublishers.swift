import Base

/// The turns in which one client has sent in quick succession. When the series ends, the next
/// client starts its own, so a quick client stays.
struct QuickSeries {
    /// A device that sends a few messages and falls silent stays below this.
    private static var lengthMin: Int { 16 }

    private var index: Int32 = -1
    private var lastTurn = Instant.zero
    private var length = 0

    /// Returns whether this client has a long series.
    mutating func add(_ client: Int32, at now: Instant) -> Bool {
        if now.nanoseconds(since: lastTurn) > WakeUpPolicy.quickGapMax {
            index = client
            length = 0
        }
        guard client == index else { return false }
        if now > lastTurn { length &+= 1 }
        lastTurn = now
        return length >= Self.lengthMin
    }
}

/// Finds out whether the automatic interval slows a quick publisher, by comparing its rates with
/// and without the interval. The pattern of its packets cannot show what a client waits for.
///
/// Owned by a `WakeUpPolicy`. Its size is constant.
struct QuickPublishers {
    /// One watched client, and the search for the next.
    private struct Slot {
        var search = QuickSeries()
        var index: Int32 = -1
        var lastRead = Instant.zero
        /// The reads of this window that followed another quickly, their publishes, and their gaps.
        var reads = 0
        var publishes = 0
        var nanoseconds: UInt64 = 0
        /// Publishes per nanosecond without an interval, or 0 if that is unknown.
        var freeRate = 0.0
    }

    /// The publishers that are watched at a time. A power of two.
    private static var slotCount: Int { 64 }
    /// Fewer reads in a window give no rate.
    private static var readsMin: Int { 8 }
    /// A much higher rate means that the client does something else now, which may be slowed.
    private static var unchangedRatios: ClosedRange<Double> { 0.85...1.5 }

    /// By session index modulo `slotCount`.
    private var slots = [Slot](repeating: Slot(), count: slotCount)

    /// Records a read with `count` publishes. Returns true for a quick client that was not watched.
    @inline(never)
    mutating func record(_ count: Int, from index: Int32, at now: Instant) -> Bool {
        Self.record(count, from: index, at: now, in: &slots[Int(index) & (Self.slotCount - 1)])
    }

    private static func record(
        _ count: Int, from index: Int32, at now: Instant, in slot: inout Slot
    ) -> Bool {
        guard slot.index == index else {
            guard slot.search.add(index, at: now) else { return false }
            slot = Slot(index: index, lastRead: now)
            return true
        }
        let gap = now.nanoseconds(since: slot.lastRead)
        slot.lastRead = now
        if gap <= WakeUpPolicy.quickGapMax {
            slot.reads &+= 1
            slot.publishes &+= count
            slot.nanoseconds &+= gap
        }
        return false
    }

    /// Returns whether every client has kept its rate. `wasFree` means that no worker had an
    /// interval in this window.
    mutating func endWindow(wasFree: Bool) -> Bool {
        var areUnchanged = true
        for at in slots.indices where slots[at].reads > 0 {
            let slot = slots[at]
            slots[at].reads = 0
            slots[at].publishes = 0
            slots[at].nanoseconds = 0
            guard slot.reads >= Self.readsMin, slot.nanoseconds > 0 else { continue }
            let rate = Double(slot.publishes) / Double(slot.nanoseconds)
            if wasFree {
                slots[at].freeRate = rate
            } else if !Self.unchangedRatios.contains(rate / slot.freeRate) {
                areUnchanged = false
            }
        }
        return areUnchanged
    }
}
