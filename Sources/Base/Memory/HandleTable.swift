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

    /// An unfinished resize. It is behind a pointer, because hot code copies the table's fields.
    @usableFromInline
    struct Resize {
        /// The previous slots, and their mask.
        let slots: UnsafeMutablePointer<Slot>
        let mask: Int
        /// The positions, before masking, that have not been moved.
        var unmoved: Range<Int>
    }

    @usableFromInline var slots: UnsafeMutablePointer<Slot>
    @usableFromInline var resize: UnsafeMutablePointer<Resize>?
    @usableFromInline var storedMask: UInt32 = 15
    @usableFromInline var liveCount: UInt32 = 0
    /// The number of slots, which is a power of two, minus one.
    @inlinable @inline(__always)
    var mask: Int { Int(storedMask) }
    /// The number of handles in the table.
    @inlinable
    package var count: Int { Int(liveCount) }

    package init() { slots = Self.emptySlots(16) }

    deinit {
        free(slots)
        let unfinished = resize
        free(unfinished?.pointee.slots)
        unfinished?.deallocate()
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
    package var slotCount: Int {
        guard let resize else { return mask + 1 }
        return mask + resize.pointee.mask + 2
    }

    /// The handle in a slot, 0 if empty. Positions change with every insertion and removal.
    package func handle(at position: Int) -> UInt32 {
        guard position > mask, let resize else { return slots[position & mask].handle }
        return resize.pointee.slots[position & resize.pointee.mask].handle
    }

    /// Returns the next handle with a matching tag, or 0 if there is none. Initialize `position` to
    /// the tag. This form of lookup takes no closure, because capturing the caller's tables would
    /// copy them.
    @inlinable @inline(__always)
    package func candidate(_ tag: UInt32, _ position: inout Int) -> UInt32 {
        while true {
            let slot = slots[position & mask]
            if slot.handle == 0 { break }
            position = (position & mask) &+ 1
            if slot.tag == tag { return slot.handle }
        }
        guard _slowPath(resize != nil) else { return 0 }
        let found = Self.unmovedCandidate(tag, position, resize.unsafelyUnwrapped)
        position = found.position
        return found.handle
    }

    /// Continues a lookup in the previous slots. The lower half of `position` stays at the empty
    /// slot that led here, and the upper half counts the previous slots that have been probed.
    @usableFromInline @inline(never)
    static func unmovedCandidate(
        _ tag: UInt32, _ position: Int, _ resize: UnsafeMutablePointer<Resize>
    ) -> (handle: UInt32, position: Int) {
        var position = position
        while true {
            let slot = resize.pointee.slots[(Int(tag) + (position >> 32)) & resize.pointee.mask]
            position += 1 << 32
            if slot.handle == 0 || slot.tag == tag { return (slot.handle, position) }
        }
    }

    /// Adds a handle that is not in the table.
    package mutating func insert(_ tag: UInt32, _ handle: UInt32) {
        if resize != nil {
            move(Self.slotsMovedPerChange)
        } else if (count + 1) * 8 > (mask + 1) * 7 {
            beginResize(to: (mask + 1) * 2)
        }
        insertEntry(Slot(tag: tag, handle: handle))
        liveCount += 1
    }

    /// Replaces the handle `old` with `new`, keeping its tag.
    package mutating func replace(_ tag: UInt32, _ old: UInt32, with new: UInt32) {
        if let position = Self.position(tag, old, slots, mask) {
            slots[position].handle = new
        } else if let previous = resize?.pointee,
            let position = Self.position(tag, old, previous.slots, previous.mask)
        {
            previous.slots[position].handle = new
        }
    }

    /// Removes a handle. Returns false if it was not in the table.
    @discardableResult
    package mutating func remove(_ tag: UInt32, _ handle: UInt32) -> Bool {
        if !Self.remove(tag, handle, slots, mask) {
            guard let previous = resize?.pointee,
                Self.remove(tag, handle, previous.slots, previous.mask)
            else { return false }
        }
        liveCount -= 1
        if resize != nil {
            move(Self.slotsMovedPerChange)
        } else if mask > 63, count * 8 < mask + 1 {
            beginResize(to: (mask + 1) / 2)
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

    @inline(never)
    private mutating func beginResize(to size: Int) {
        var empty = 0
        while slots[empty].handle != 0 { empty += 1 }
        let state = UnsafeMutablePointer<Resize>.allocate(capacity: 1)
        state.initialize(to: Resize(slots: slots, mask: mask, unmoved: empty..<empty + mask + 1))
        resize = state
        slots = Self.emptySlots(size)
        storedMask = UInt32(size - 1)
        move(Self.slotsMovedAtOnce)
    }

    @inline(never)
    private mutating func move(_ count: Int) {
        guard let state = resize else { return }
        let old = state.pointee
        for position in old.unmoved.suffix(count) where old.slots[position & old.mask].handle != 0 {
            insertEntry(old.slots[position & old.mask])
            old.slots[position & old.mask].handle = 0
        }
        state.pointee.unmoved = old.unmoved.dropLast(count)
        guard state.pointee.unmoved.isEmpty else { return }
        free(old.slots)
        state.deallocate()
        resize = nil
    }
}
