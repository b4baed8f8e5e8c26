import Base

/// The turns in which one client has sent in quick succession. When the series ends, the next
/// client starts its own, so a quick client stays.
///
/// Each turn extends the series by `WakeUpPolicy.quickGapMax`. A client that works between its
/// bursts is therefore quick if its gaps are short on average.
struct QuickSeries {
    /// A device that sends a few messages and falls silent stays below this.
    private static var lengthMin: Int { 16 }

    private var index: Int32 = -1
    private var lastTurn = Instant.zero
    private var end = Instant.zero
    private var length = 0

    /// Returns whether this client has a long series.
    mutating func add(_ client: Int32, at now: Instant) -> Bool {
        if now > end {
            index = client
            length = 0
            end = now
        }
        guard client == index else { return false }
        if now > lastTurn {
            length &+= 1
            let gap = WakeUpPolicy.quickGapMax
            let latest = now.nanoseconds &+ gap &* UInt64(Self.lengthMin)
            end = Instant(nanoseconds: min(end.nanoseconds &+ gap, latest))
        }
        lastTurn = now
        return length >= Self.lengthMin
    }
}

/// Compares what one quick publisher sends under an interval with its rate without one.
///
/// It sums the deviations (CUSUM) instead of comparing windows. So it finds a client that has lost
/// much of its rate quickly, and tolerates one that sends at random times.
private struct PublishRate {
    /// Publishes that followed others quickly, and the sum of their gaps.
    private struct Sample {
        var publishes = 0.0
        var nanoseconds = 0.0
    }

    /// Fewer reads in a window give no rate.
    private static var readsMin: Int { 8 }
    /// The rate is an average over about this many reads.
    private static var rememberedReads: Double { 512 }
    private static var ratioMin: Double { 0.8 }
    /// A much higher rate means that the client does something else now, which may be slowed.
    private static var ratioMax: Double { 1.5 }
    /// Random arrivals hardly ever leave those ratios by this many publishes.
    private static var deviationMax: Double { 32 }

    private var reads = 0
    private var window = Sample()
    private var withoutInterval = Sample()
    /// The publishes below `ratioMin`, and those above `ratioMax`.
    private var deficit = 0.0
    private var surplus = 0.0

    /// Records a read that came `gap` nanoseconds after the last. Returns whether the rate differs.
    /// The earlier rate is then forgotten, so that it cannot spoil the next measurement.
    mutating func record(_ count: Double, after gap: Double) -> Bool {
        reads &+= 1
        window.publishes += count
        window.nanoseconds += gap
        let rate = withoutInterval.publishes / max(1, withoutInterval.nanoseconds)
        deficit = max(0, deficit + Self.ratioMin * rate * gap - count)
        surplus = max(0, surplus + count - Self.ratioMax * rate * gap)
        // The publishes of one gap may take several reads.
        let allowed = Self.deviationMax + rate * Double(WakeUpPolicy.quickGapMax)
        guard max(deficit, surplus) > allowed else { return false }
        withoutInterval = Sample()
        return true
    }

    mutating func endWindow(wasFree: Bool) {
        let hasRate = reads >= Self.readsMin && window.nanoseconds > 0
        if wasFree, hasRate {
            let kept = max(0, 1 - Double(reads) / Self.rememberedReads)
            withoutInterval.publishes = kept * withoutInterval.publishes + window.publishes
            withoutInterval.nanoseconds = kept * withoutInterval.nanoseconds + window.nanoseconds
        }
        if wasFree || !hasRate {
            deficit = 0
            surplus = 0
        }
        reads = 0
        window = Sample()
    }
}

/// Finds out whether an interval between reads or writes slows a quick publisher, by comparing its
/// rates with and without one. The pattern of its packets cannot show what a client waits for.
///
/// A client that may be slowed is *exempt* for a `GrowingHold`: its writes wait for no others, and
/// its rate is measured again. So are the sessions that share its slot, because two quick clients
/// would take the slot from each other.
///
/// Owned by a `WakeUpPolicy`. Its size is constant.
struct QuickPublishers {
    /// One watched client, and the search for the next.
    private struct Slot {
        var search = QuickSeries()
        var index: Int32 = -1
        var lastRead = Instant.zero
        var rate = PublishRate()
        var hold = GrowingHold()
        /// Whether the hold was on when this window began.
        var isExempt = false
    }

    /// What delays the publishes of a worker's clients during a window.
    enum Delay {
        case none
        /// The writes of those that are not exempt.
        case writes
        case reads

        fileprivate func applies(isExempt: Bool) -> Bool {
            self == .reads || self == .writes && !isExempt
        }
    }

    /// The publishers that are watched at a time. A power of two.
    private static var slotCount: Int { 64 }

    /// By session index modulo `slotCount`.
    private var slots = [Slot](repeating: Slot(), count: slotCount)

    /// Records a read with `count` publishes. Returns true if `delay` applies to a quick client
    /// that is new, or whose rate differs from the one that it had without a delay. The window must
    /// then end, and the client is exempt from the next one on.
    @inline(never)
    mutating func record(_ count: Int, from index: Int32, under delay: Delay, at now: Instant)
        -> Bool
    {
        let slot = Int(index) & (Self.slotCount - 1)
        guard Self.record(count, from: index, at: now, in: &slots[slot]),
            delay.applies(isExempt: slots[slot].isExempt)
        else { return false }
        slots[slot].hold.recordSign(at: now)
        return true
    }

    func isExempt(_ index: Int32) -> Bool { slots[Int(index) & (Self.slotCount - 1)].isExempt }

    private static func record(
        _ count: Int, from index: Int32, at now: Instant, in slot: inout Slot
    ) -> Bool {
        guard slot.index == index else {
            guard slot.search.add(index, at: now) else { return false }
            slot = Slot(index: index, lastRead: now, hold: slot.hold, isExempt: slot.isExempt)
            return true
        }
        let gap = now.nanoseconds(since: slot.lastRead)
        slot.lastRead = now
        guard gap <= WakeUpPolicy.quickGapMax else { return false }
        return slot.rate.record(Double(count), after: Double(gap))
    }

    /// The next session with this index must not be compared with this one's rate.
    mutating func forget(_ index: Int32) {
        let slot = Int(index) & (Self.slotCount - 1)
        if slots[slot].index == index { slots[slot].index = -1 }
    }

    mutating func endWindow(under delay: Delay, at now: Instant) {
        for at in slots.indices {
            slots[at].rate.endWindow(wasFree: !delay.applies(isExempt: slots[at].isExempt))
            slots[at].isExempt = slots[at].hold.isOn(at: now)
        }
    }
}
