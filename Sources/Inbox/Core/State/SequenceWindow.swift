/// Tracks which entries of a publisher's outbox a receiver has already received, for deduplication.
///
/// Entries can arrive out of order, because each is routed by its topic and one may be resent after
/// later ones. An outbox never sends an entry that is `InboxLimits.outboxWindow` or more ahead of
/// its oldest pending entry. That window is smaller than the 64 bits tracked here, so any entry
/// older than those bits is complete.
package struct SequenceWindow: Equatable, Sendable {
    package private(set) var highest: UInt64
    /// Bit n is set if sequence `highest - 1 - n` has been received.
    package private(set) var earlier: UInt64
    /// Bit n is set if sequence `highest - n` has been received and a full queue has dropped it.
    package private(set) var dropped: UInt64

    package init(highest: UInt64, earlier: UInt64 = 0, dropped: UInt64 = 0) {
        self.highest = highest
        self.earlier = earlier
        self.dropped = dropped
    }

    package func wasDropped(_ sequence: UInt64) -> Bool {
        sequence <= highest && dropped & 1 << (highest - sequence) != 0
    }

    /// Records that a full queue has dropped an entry that was added.
    package mutating func markDropped(_ sequence: UInt64) { dropped |= 1 << (highest - sequence) }

    package func has(_ sequence: UInt64) -> Bool {
        if sequence >= highest { return sequence == highest }
        let back = highest - sequence - 1
        return back >= 64 || earlier & 1 << back != 0
    }

    /// Records an entry that has not been received before.
    package mutating func add(_ sequence: UInt64) {
        if sequence > highest {
            let step = sequence - highest
            earlier = earlier << step | 1 << (step - 1)
            dropped <<= step
            highest = sequence
        } else if sequence < highest {
            earlier |= 1 << (highest - sequence - 1)
        }
    }
}
