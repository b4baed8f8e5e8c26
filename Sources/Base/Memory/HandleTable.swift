import CLinux

/// An open-addressing hash table from a 32-bit hash to a 32-bit handle. It indexes tables whose
/// keys are stored in separate blocks.
///
/// ```
///   slot: tag u32 (the hash) | handle u32 (0: empty)          home of a slot: tag & mask
/// ```
/// The table uses linear probing. It is at most seven eighths full and shrinks below one eighth.
/// Removal shifts entries back, so there are no tombstones. The caller compares keys, and only
/// where the tags match. If keys are untrusted input, the tag must come from a keyed hash
/// (`TableHash`). The owner bounds the size.
///
/// A large table is resized incrementally: each insertion and removal moves a few entries out of
/// the previous slots, and lookups search both. The move starts at an empty slot and goes
/// backwards, so it takes only the last entry of a probe sequence, and breaks none.
@usableFromInline
package struct HandleTable: ~Copyable {
    /// A handle and its hash.
    @usableFromInline
    package struct Slot: BitwiseCopyable {
        @usableFromInline var tag: UInt32
        @usableFromInline var handle: UInt32
        @inlinable
        init(tag: UInt32, handle: UInt32) {
            self.tag = tag
            self.handle = handle
        }
    }

    /// The slots that are moved when a resize begins, and with each later change. A resize thus
    /// ends before the next one is due, which is after a sixteenth as many changes as it has slots.
    private static var slotsMovedAtOnce: Int { 8_192 }
    private static var slotsMovedPerChange: Int { 32 }

    @usableFromInline var slots: UnsafeMutablePointer<Slot>
    /// The number of slots, which is a power of two, minus one.
    @usableFromInline var mask: Int
    @usableFromInline var liveCount = 0
    /// The slots from before an unfinished resize. Without one, the mask is -1.
    @usableFromInline var previous: UnsafeMutablePointer<Slot>?
    @usableFromInline var previousMask = -1
    /// The positions in `previous`, before masking, that have not been moved.
    private var unmoved = 0..<0
    /// The number of handles in the table.
    @inlinable
    package var count: Int { liveCount }

    package init() {
        mask = 15
        slots = Self.emptySlots(16)
    }

    deinit {
        free(slots)
        free(previous)
    }

    /// `calloc` leaves the zeroing of a large block to the kernel, which does it page by page.
    private static func emptySlots(_ count: Int) -> UnsafeMutablePointer<Slot> {
        guard let memory = calloc(count, MemoryLayout<Slot>.stride) else {
            invariantFailed("out of memory for a table of \(count) slots")
        }
        return memory.bindMemory(to: Slot.self, capacity: count)
    }

    package var byteCount: Int { slotCount * MemoryLayout<Slot>.stride }
    /// The number of slots, including empty ones. This bounds the positions for `handle(at:)`.
    package var slotCount: Int { mask &+ previousMask &+ 2 }

    /// The handle in a slot, 0 if empty. Positions change with every insertion and removal.
    @inlinable
    package func handle(at position: Int) -> UInt32 {
        guard position > mask, let previous else { return slots[position & mask].handle }
        return previous[position & previousMask].handle
    }

    /// Returns the next handle with a matching tag, or 0 if there is none. Initialize `position` to
    /// the tag. This form of lookup takes no closure, because capturing the caller's tables would
    /// copy them.
    @inlinable @inline(__always)
    package func candidate(_ tag: UInt32, _ position: inout Int) -> UInt32 {
        if position >= 0 {
            while true {
                let slot = slots[position & mask]
                position = (position & mask) &+ 1
                if slot.handle == 0 { break }
                if slot.tag == tag { return slot.handle }
            }
            // The sign bit marks a position in `previous`.
            position = Int(tag) | Int.min
        }
        guard _slowPath(previous != nil) else { return 0 }
        while true {
            let slot = previous.unsafelyUnwrapped[position & previousMask]
            position &+= 1
            if slot.handle == 0 || slot.tag == tag { return slot.handle }
        }
    }

    /// Adds a handle that is not in the table.
    package mutating func insert(_ tag: UInt32, _ handle: UInt32) {
        if previous != nil {
            move(Self.slotsMovedPerChange)
        } else if (liveCount + 1) * 8 > (mask + 1) * 7 {
            resize(to: (mask + 1) * 2)
        }
        insertEntry(Slot(tag: tag, handle: handle))
        liveCount += 1
    }

    /// Replaces the handle `old` with `new`, keeping its tag.
    package mutating func replace(_ tag: UInt32, _ old: UInt32, with new: UInt32) {
        if let position = Self.position(tag, old, slots, mask) {
            slots[position].handle = new
        } else if let previous, let position = Self.position(tag, old, previous, previousMask) {
            previous[position].handle = new
        }
    }

    /// Removes a handle. Returns false if it was not in the table.
    @discardableResult
    package mutating func remove(_ tag: UInt32, _ handle: UInt32) -> Bool {
        if !Self.remove(tag, handle, slots, mask) {
            guard let previous, Self.remove(tag, handle, previous, previousMask) else {
                return false
            }
        }
        liveCount -= 1
        if previous != nil {
            move(Self.slotsMovedPerChange)
        } else if mask > 63, liveCount * 8 < mask + 1 {
            resize(to: (mask + 1) / 2)
        }
        return true
    }

    package mutating func removeAll() { self = HandleTable() }

    private static func remove(
        _ tag: UInt32, _ handle: UInt32, _ slots: UnsafeMutablePointer<Slot>, _ mask: Int
    ) -> Bool {
        guard var hole = position(tag, handle, slots, mask) else { return false }
        var next = (hole + 1) & mask
        while slots[next].handle != 0 {
            let home = Int(slots[next].tag) & mask
            // An entry may move back into the hole unless its home position is after the hole.
            if (next &- home) & mask >= (next &- hole) & mask {
                slots[hole] = slots[next]
                hole = next
            }
            next = (next + 1) & mask
        }
        slots[hole] = Slot(tag: 0, handle: 0)
        return true
    }

    private static func position(
        _ tag: UInt32, _ handle: UInt32, _ slots: UnsafeMutablePointer<Slot>, _ mask: Int
    ) -> Int? {
        var position = Int(tag) & mask
        while slots[position].handle != 0 {
            if slots[position].handle == handle { return position }
            position = (position + 1) & mask
        }
        return nil
    }

    private func insertEntry(_ slot: Slot) {
        var position = Int(slot.tag) & mask
        while slots[position].handle != 0 { position = (position + 1) & mask }
        slots[position] = slot
    }

    private mutating func resize(to size: Int) {
        var empty = 0
        while slots[empty].handle != 0 { empty += 1 }
        unmoved = empty..<empty + mask + 1
        previous = slots
        previousMask = mask
        slots = Self.emptySlots(size)
        mask = size - 1
        move(Self.slotsMovedAtOnce)
    }

    private mutating func move(_ count: Int) {
        guard let old = previous else { return }
        for position in unmoved.suffix(count) where old[position & previousMask].handle != 0 {
            insertEntry(old[position & previousMask])
            old[position & previousMask].handle = 0
        }
        unmoved = unmoved.dropLast(count)
        guard unmoved.isEmpty else { return }
        free(old)
        previous = nil
        previousMask = -1
    }
}
