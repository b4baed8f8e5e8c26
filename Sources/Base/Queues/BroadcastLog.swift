import CLinux

/// A list of messages to which each of a fixed set of threads may append, and which each of them
/// reads completely, in one order. Nothing locks, waits or wakes a thread.
///
/// ```
///   entry -> entry -> entry -> entry -> nil      entry: | next | readers | sizes | message |
///   ^ member 2        ^ members 0 and 1
/// ```
/// A message is visible to every member as soon as `append` returns. Each member points at the
/// entry that it has read last, and the last member to leave an entry frees it.
///
/// The memory is bounded only if the members read. `append` therefore tells its caller to wake them
/// once for every `unreadBytesMax` bytes.
@usableFromInline
package final class BroadcastLog: @unchecked Sendable {
    @usableFromInline
    struct Entry {
        /// The address of the next entry, or 0. Atomic, and the first field.
        var next: UInt64 = 0
        /// The members that have not left the entry. Atomic.
        var readers: UInt32
        var count = 0
        /// The size of the allocation.
        var capacity: Int
        /// The sum of `capacity` over all entries up to this one.
        var end = 0
    }

    /// What only one member's thread touches.
    @usableFromInline
    struct Cursor {
        @usableFromInline var entry: UnsafeMutableRawPointer
        /// A free entry of `smallCapacity` bytes, which saves the next `append` an allocation.
        var spare: UnsafeMutableRawPointer?
        /// The member's newest entry, until it leaves that. `append` searches for the end from
        /// here, so that a burst does not walk over its own entries again and again.
        var appended: UnsafeMutableRawPointer?
    }

    /// One thread's access to the log. Copies share their position, and must stay on that thread.
    @usableFromInline
    package struct Member: @unchecked Sendable {
        private let log: BroadcastLog
        private let memberCount: UInt32
        @usableFromInline let cursor: UnsafeMutablePointer<Cursor>

        fileprivate init(_ log: BroadcastLog, _ cursor: UnsafeMutablePointer<Cursor>) {
            self.log = log
            memberCount = UInt32(log.memberCount)
            self.cursor = cursor
        }

        @inlinable
        package var hasUnread: Bool {
            let link = cursor.pointee.entry.assumingMemoryBound(to: UInt64.self)
            return apus_atomic_load_acquire_u64(link) != 0
        }

        /// Returns the oldest unread message. It is valid until the next call.
        package func next() -> UnsafeRawBufferPointer? {
            guard let entry = BroadcastLog.advance(cursor) else { return nil }
            return UnsafeRawBufferPointer(
                start: entry + BroadcastLog.headerSize, count: fields(entry).pointee.count)
        }

        /// Returns true if the caller must wake all members, so that they read.
        package func append(_ message: UnsafeRawBufferPointer) -> Bool {
            let capacity = max(BroadcastLog.headerSize + message.count, BroadcastLog.smallCapacity)
            let spare = capacity == BroadcastLog.smallCapacity ? cursor.pointee.spare.take() : nil
            let entry = spare ?? .allocate(byteCount: capacity, alignment: 8)
            entry.initializeMemory(
                as: Entry.self,
                to: Entry(readers: memberCount, count: message.count, capacity: capacity))
            let body = entry + BroadcastLog.headerSize
            UnsafeMutableRawBufferPointer(start: body, count: message.count).copyMemory(
                from: message)
            // No entry from this member's position on can be freed.
            var last = cursor.pointee.appended ?? cursor.pointee.entry
            while true {
                while let next = successor(of: last) { last = next }
                let start = fields(last).pointee.end
                fields(entry).pointee.end = start + capacity
                let link = last.assumingMemoryBound(to: UInt64.self)
                guard apus_atomic_link_u64(link, UInt64(UInt(bitPattern: entry))) else { continue }
                cursor.pointee.appended = entry
                let step = BroadcastLog.unreadBytesMax
                return start / step != (start + capacity) / step
            }
        }
    }

    /// About a thousand small messages, which a member reads in well under a millisecond.
    package static var unreadBytesMax: Int { 256 << 10 }
    private static var smallCapacity: Int { 256 }
    private static var headerSize: Int { MemoryLayout<Entry>.stride }
    /// Keeps the cursors at least two cache lines apart.
    private static var cursorSpacing: Int { 128 / MemoryLayout<Cursor>.stride + 1 }

    private let memberCount: Int
    private let cursors: UnsafeMutablePointer<Cursor>

    package init(members: Int) {
        invariant(members > 0, "a broadcast log needs a member")
        memberCount = members
        let first = UnsafeMutableRawPointer.allocate(byteCount: Self.smallCapacity, alignment: 8)
        first.initializeMemory(
            as: Entry.self, to: Entry(readers: UInt32(members), capacity: Self.smallCapacity))
        cursors = .allocate(capacity: members * Self.cursorSpacing)
        cursors.initialize(repeating: Cursor(entry: first), count: members * Self.cursorSpacing)
    }

    deinit {
        for index in 0..<memberCount {
            let cursor = cursors + index * Self.cursorSpacing
            while Self.advance(cursor) != nil {}
            cursor.pointee.spare?.deallocate()
        }
        cursors.pointee.entry.deallocate()
        cursors.deallocate()
    }

    package func member(_ index: Int) -> Member {
        invariant(index < memberCount, "member \(index) of a broadcast log for \(memberCount)")
        return Member(self, cursors + index * Self.cursorSpacing)
    }

    /// Moves a cursor to the next entry, if there is one, and returns that entry.
    private static func advance(_ cursor: UnsafeMutablePointer<Cursor>) -> UnsafeMutableRawPointer?
    {
        let left = cursor.pointee.entry
        guard let entry = successor(of: left) else { return nil }
        cursor.pointee.entry = entry
        if cursor.pointee.appended == left { cursor.pointee.appended = nil }
        let readers = (left + MemoryLayout<UInt64>.size).assumingMemoryBound(to: UInt32.self)
        guard apus_atomic_sub_u32(readers, 1) == 1 else { return entry }
        if cursor.pointee.spare == nil, fields(left).pointee.capacity == smallCapacity {
            cursor.pointee.spare = left
        } else {
            left.deallocate()
        }
        return entry
    }
}

private func fields(_ entry: UnsafeMutableRawPointer) -> UnsafeMutablePointer<BroadcastLog.Entry> {
    entry.assumingMemoryBound(to: BroadcastLog.Entry.self)
}

private func successor(of entry: UnsafeMutableRawPointer) -> UnsafeMutableRawPointer? {
    let address = apus_atomic_load_acquire_u64(entry.assumingMemoryBound(to: UInt64.self))
    return UnsafeMutableRawPointer(bitPattern: UInt(address))
}
