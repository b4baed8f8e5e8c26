import Base

/// One session's subscription to one filter: eight bytes.
@usableFromInline
package struct Subscriber: Equatable, Sendable {
    /// The session's slot on its worker.
    @usableFromInline package var session: Int32
    /// The upper four bits hold QoS (two bits), No Local and Retain As Published. The lower 28 bits
    /// hold the subscription identifier, or 0 for none.
    @usableFromInline var packed: UInt32

    /// `options` is the options byte of SUBSCRIBE. Retain Handling is not kept.
    @inlinable
    package init(session: Int32, options: UInt8, subscriptionID: UInt32) {
        self.session = session
        packed = UInt32(options & 0xF) &<< 28 | subscriptionID & 0x0FFF_FFFF
    }

    /// The lower four bits of the options byte of SUBSCRIBE.
    @inlinable @inline(__always)
    package var options: UInt8 { UInt8(truncatingIfNeeded: packed &>> 28) }
    @inlinable @inline(__always)
    package var subscriptionID: UInt32 { packed & 0x0FFF_FFFF }
    @inlinable @inline(__always)
    package var qos: UInt8 { options & 3 }
}

/// Identifies a filter of one worker's table in routes. A token consists of a slot and a
/// generation, and is never 0.
@usableFromInline
package struct FilterToken: Hashable, Sendable {
    @usableFromInline package var rawValue: UInt64
    @inlinable
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }

    @inlinable
    init(slot: UInt32, generation: UInt32) {
        rawValue = UInt64(generation) &<< 32 | UInt64(slot)
    }

    /// The index in the table. A session keeps this value in its list of filters.
    @inlinable
    package var slot: UInt32 { UInt32(truncatingIfNeeded: rawValue) }
    @inlinable
    package var generation: UInt32 { UInt32(truncatingIfNeeded: rawValue &>> 32) }

    /// The two highest bits of the generation are flags. The other 30 bits are the counter.
    @inlinable static var smallWindowBit: UInt32 { 1 << 31 }
    @inlinable static var otherGroupsBit: UInt32 { 1 << 30 }

    /// Whether the token belongs to a group member that was in another group when it joined.
    package var hasOtherGroups: Bool { generation & Self.otherGroupsBit != 0 }

    /// Whether the token belongs to a group member that accepts only a few messages in flight.
    @inlinable
    package var hasSmallWindow: Bool { generation & Self.smallWindowBit != 0 }
}

/// The subscriptions of one worker's transient sessions.
///
/// ```
///   slot:   handle of the entry, or freeBit and the next free slot  (token: generation, slot)
///   entry:  generation u32 | tenant u32 | count u32 | a subscriber, or address of a list (8)
///           | filter length u16 | flags u8 | filter
///   list:   see SubscriberList; used for two or more subscribers
/// ```
/// Filters are identified by slot, so a delivery finds its subscribers without comparing bytes, and
/// a session needs only four bytes per subscription to unsubscribe. Each member of a shared
/// subscription has its own entry. That entry's filter is the full `$share/group/filter`, and its
/// token identifies only that member.
///
/// The table is owned by its worker's loop. The Broker limits the subscriptions per session and per
/// tenant.
@usableFromInline
package struct FilterTable: ~Copyable {
    @usableFromInline
    enum Entry {
        @usableFromInline static var generation: Int { 0 }
        static var tenant: Int { 4 }
        @usableFromInline static var count: Int { 8 }
        @usableFromInline static var subscribers: Int { 12 }
        static var filterCount: Int { 20 }
        static var flags: Int { 22 }
        static var filter: Int { 23 }
        /// A flag that marks the entry of one group member.
        static var member: UInt8 { 1 }
    }

    @usableFromInline static var freeBit: UInt32 { 1 << 31 }

    @usableFromInline var arena = BlockArena()
    /// Maps (tenant, filter) to the slot number plus one.
    var index = HandleTable()
    @usableFromInline var slots: UnsafeMutablePointer<UInt32>
    @usableFromInline var slotCount = 0
    var slotCapacity = 64
    var freeSlot = freeBit - 1
    var generation: UInt32
    let hasher: TableHash
    /// Bytes of subscriber lists.
    var listBytes = 0
    /// The total number of subscriptions across all filters.
    package private(set) var subscriptionCount = 0

    package init(seed: UInt64) {
        hasher = TableHash(seed: seed)
        // Start at a random generation, so that tokens from an earlier epoch of the node are not
        // mistaken for current ones.
        generation = UInt32(truncatingIfNeeded: hasher.hash(seed))
        slots = .allocate(capacity: slotCapacity)
    }

    deinit {
        for slot in 0..<slotCount where slots[slot] & Self.freeBit == 0 {
            let entry = arena[slots[slot]]
            if count(entry) > 1 { list(entry).deallocate() }
        }
        slots.deallocate()
    }

    /// Filters in the table.
    package var filterCount: Int { index.count }

    package var byteCount: Int {
        arena.touchedBytes + index.byteCount + slotCapacity * 4 + listBytes
    }

    /// The bytes used by filters and subscribers, excluding capacity reserved for new ones.
    package var liveBytes: Int { arena.liveBytes + listBytes }

    // MARK: Subscribing

    /// The result of subscribing.
    package struct Change: Equatable, Sendable {
        package var token: FilterToken
        /// The filter is new on this worker, so its route must be added.
        package var isFirst: Bool
        /// The session was already subscribed to this filter, and its options were replaced.
        package var wasReplaced: Bool
    }

    /// Subscribes a session to a filter.
    package mutating func subscribe(
        tenant: UInt32, filter: UnsafeRawBufferPointer, subscriber: Subscriber
    ) -> Change {
        add(tenant, filter, subscriber, isMember: false)
    }

    /// Makes a session a member of a group. `filter` is the full `$share/group/filter`. Each member
    /// has its own route, so `isFirst` is always true for a new member.
    package mutating func subscribeMember(
        tenant: UInt32, filter: UnsafeRawBufferPointer, subscriber: Subscriber,
        hasSmallWindow: Bool = false, hasOtherGroups: Bool = false
    ) -> Change {
        var change = add(tenant, filter, subscriber, isMember: true)
        let flags =
            (hasSmallWindow ? FilterToken.smallWindowBit : 0)
            | (hasOtherGroups ? FilterToken.otherGroupsBit : 0)
        guard change.isFirst, flags != 0 else { return change }
        let slot = Int(change.token.slot)
        arena[slots[slot]].storeBytes(
            of: change.token.generation | flags,
            toByteOffset: Entry.generation, as: UInt32.self)
        change.token = token(slot)
        return change
    }

    private mutating func add(
        _ tenant: UInt32, _ filter: UnsafeRawBufferPointer, _ subscriber: Subscriber,
        isMember: Bool
    ) -> Change {
        let member = isMember ? subscriber.session : nil
        let tag = tag(tenant, filter, member: member)
        let known = find(tag, tenant, filter, member: member)
        let slot: Int
        if let known {
            slot = known
        } else {
            slot = insert(tag, tenant, filter, flags: isMember ? Entry.member : 0)
        }
        let wasReplaced = addSubscriber(arena[slots[slot]], subscriber)
        return Change(token: token(slot), isFirst: known == nil, wasReplaced: wasReplaced)
    }

    /// Describes a filter whose last subscriber has left. Its route must be removed.
    package struct Vacated: Equatable, Sendable {
        package var tenant: UInt32
        package var filter: [UInt8]
        package var token: FilterToken
        package var isMember: Bool
    }

    /// The result of unsubscribing.
    package enum Removal: Equatable, Sendable {
        case notSubscribed
        /// Other sessions are still subscribed to the filter.
        case left(slot: UInt32)
        case last(Vacated)
    }

    /// Unsubscribes a session from a filter.
    package mutating func unsubscribe(
        tenant: UInt32, filter: UnsafeRawBufferPointer, session: Int32, isMember: Bool
    ) -> Removal {
        let member = isMember ? session : nil
        let tag = tag(tenant, filter, member: member)
        guard let slot = find(tag, tenant, filter, member: member) else {
            return .notSubscribed
        }
        return remove(session: session, slot: UInt32(slot))
    }

    /// Whether a session is subscribed to a filter.
    package func isSubscribed(
        tenant: UInt32, filter: UnsafeRawBufferPointer, session: Int32, isMember: Bool
    ) -> Bool {
        let member = isMember ? session : nil
        let tag = tag(tenant, filter, member: member)
        guard let slot = find(tag, tenant, filter, member: member) else { return false }
        return subscriber(session: session, slot: UInt32(slot)) != nil
    }

    /// Unsubscribes a session from the filter in a slot. A session that ends calls this for each of
    /// its filters.
    package mutating func remove(session: Int32, slot: UInt32) -> Removal {
        guard Int(slot) < slotCount, slots[Int(slot)] & Self.freeBit == 0 else {
            return .notSubscribed
        }
        let entry = arena[slots[Int(slot)]]
        guard removeSubscriber(entry, session) else { return .notSubscribed }
        if count(entry) > 0 { return .left(slot: slot) }
        let vacated = Vacated(
            tenant: tenant(entry), filter: [UInt8](filter(entry)), token: token(Int(slot)),
            isMember: flags(entry) == Entry.member)
        free(Int(slot), session)
        return .last(vacated)
    }

    // MARK: Delivery

    /// Returns the subscribers of a token, or an empty buffer if the token is stale. The buffer is
    /// valid until the table changes.
    @inlinable @inline(__always)
    package func subscribers(_ token: FilterToken) -> UnsafeBufferPointer<Subscriber> {
        let slot = Int(token.slot)
        guard slot < slotCount else { return UnsafeBufferPointer(start: nil, count: 0) }
        let handle = slots[slot]
        guard handle & Self.freeBit == 0 else {
            return UnsafeBufferPointer(start: nil, count: 0)
        }
        let entry = arena[handle]
        guard entry.load(fromByteOffset: Entry.generation, as: UInt32.self) == token.generation
        else {
            return UnsafeBufferPointer(start: nil, count: 0)
        }
        let count = Int(entry.load(fromByteOffset: Entry.count, as: UInt32.self))
        if count == 1 {
            return UnsafeBufferPointer(
                start: (entry + Entry.subscribers).assumingMemoryBound(to: Subscriber.self),
                count: 1)
        }
        let address = entry.loadUnaligned(fromByteOffset: Entry.subscribers, as: UInt64.self)
        let list = UnsafeRawPointer(bitPattern: UInt(address))
        return UnsafeBufferPointer(
            start: list.unsafelyUnwrapped.advanced(by: SubscriberList.header)
                .assumingMemoryBound(to: Subscriber.self), count: count)
    }

    /// The tenant of a token's filter; nil if the token is stale.
    package func tenant(of token: FilterToken) -> UInt32? {
        let slot = Int(token.slot)
        guard slot < slotCount, slots[slot] & Self.freeBit == 0 else { return nil }
        let entry = arena[slots[slot]]
        let generation = entry.load(fromByteOffset: Entry.generation, as: UInt32.self)
        return generation == token.generation ? tenant(entry) : nil
    }

    /// Returns the filter in a slot, or nil if the slot is free. Used to list a session's
    /// subscriptions.
    package func filter(slot: UInt32) -> (tenant: UInt32, filter: UnsafeRawBufferPointer)? {
        guard Int(slot) < slotCount, slots[Int(slot)] & Self.freeBit == 0 else { return nil }
        let entry = arena[slots[Int(slot)]]
        return (tenant(entry), filter(entry))
    }

    /// A session's subscription to the filter in a slot.
    package func subscriber(session: Int32, slot: UInt32) -> Subscriber? {
        guard Int(slot) < slotCount, slots[Int(slot)] & Self.freeBit == 0 else { return nil }
        let entry = arena[slots[Int(slot)]]
        if count(entry) == 1 {
            let only = loadSubscriber(entry)
            return only.session == session ? only : nil
        }
        let list = list(entry)
        return list.position(of: session, count(entry), hasher).map { list.entries[$0] }
    }

    /// The token of the filter in a slot, which must be in use.
    package func token(slot: UInt32) -> FilterToken { token(Int(slot)) }

    // MARK: Entries

    private func token(_ slot: Int) -> FilterToken {
        FilterToken(
            slot: UInt32(slot),
            generation: arena[slots[slot]].load(
                fromByteOffset: Entry.generation, as: UInt32.self))
    }

    private func count(_ entry: UnsafeMutableRawPointer) -> Int {
        Int(entry.load(fromByteOffset: Entry.count, as: UInt32.self))
    }

    private func tenant(_ entry: UnsafeMutableRawPointer) -> UInt32 {
        entry.load(fromByteOffset: Entry.tenant, as: UInt32.self)
    }

    private func flags(_ entry: UnsafeMutableRawPointer) -> UInt8 {
        entry.load(fromByteOffset: Entry.flags, as: UInt8.self)
    }

    private func filter(_ entry: UnsafeMutableRawPointer) -> UnsafeRawBufferPointer {
        let count = entry.load(fromByteOffset: Entry.filterCount, as: UInt16.self)
        return UnsafeRawBufferPointer(start: entry + Entry.filter, count: Int(count))
    }

    private func list(_ entry: UnsafeMutableRawPointer) -> SubscriberList {
        let address = entry.loadUnaligned(fromByteOffset: Entry.subscribers, as: UInt64.self)
        return SubscriberList(
            base: UnsafeMutableRawPointer(bitPattern: UInt(address)).unsafelyUnwrapped)
    }

    private func setList(_ entry: UnsafeMutableRawPointer, _ list: SubscriberList) {
        entry.storeBytes(
            of: UInt64(UInt(bitPattern: list.base)), toByteOffset: Entry.subscribers,
            as: UInt64.self)
    }

    private func loadSubscriber(_ entry: UnsafeMutableRawPointer) -> Subscriber {
        (entry + Entry.subscribers).loadUnaligned(as: Subscriber.self)
    }

    private func setCount(_ entry: UnsafeMutableRawPointer, _ count: Int) {
        entry.storeBytes(of: UInt32(count), toByteOffset: Entry.count, as: UInt32.self)
    }

    private func tag(
        _ tenant: UInt32, _ filter: UnsafeRawBufferPointer, member: Int32?
    ) -> UInt32 {
        let salt = UInt64(tenant) | (member.map { UInt64(UInt32(bitPattern: $0)) + 1 } ?? 0) << 32
        return UInt32(truncatingIfNeeded: hasher.hash(filter, salt: salt))
    }

    private func find(
        _ tag: UInt32, _ tenant: UInt32, _ filter: UnsafeRawBufferPointer, member: Int32?
    ) -> Int? {
        var position = Int(tag)
        while true {
            let value = index.candidate(tag, &position)
            if value == 0 { return nil }
            let entry = arena[slots[Int(value) - 1]]
            guard self.tenant(entry) == tenant, same(self.filter(entry), filter),
                (flags(entry) == Entry.member) == (member != nil)
            else { continue }
            if member == nil || loadSubscriber(entry).session == member { return Int(value) - 1 }
        }
    }

    private mutating func insert(
        _ tag: UInt32, _ tenant: UInt32, _ filter: UnsafeRawBufferPointer, flags: UInt8
    ) -> Int {
        generation = (generation &+ 1) & (FilterToken.otherGroupsBit - 1)
        // Token 0 is never issued, even when the generation wraps after about a billion filters.
        if generation == 0 { generation = 1 }
        let handle = arena.allocate(Entry.filter + filter.count)
        let entry = arena[handle]
        entry.storeBytes(of: generation, toByteOffset: Entry.generation, as: UInt32.self)
        entry.storeBytes(of: tenant, toByteOffset: Entry.tenant, as: UInt32.self)
        setCount(entry, 0)
        entry.storeBytes(
            of: UInt16(truncatingIfNeeded: filter.count), toByteOffset: Entry.filterCount,
            as: UInt16.self)
        entry.storeBytes(of: flags, toByteOffset: Entry.flags, as: UInt8.self)
        copy(filter, to: entry + Entry.filter)
        let slot = takeSlot(handle)
        index.insert(tag, UInt32(slot + 1))
        return slot
    }

    private mutating func takeSlot(_ handle: UInt32) -> Int {
        if freeSlot != Self.freeBit - 1 {
            let slot = Int(freeSlot)
            freeSlot = slots[slot] & ~Self.freeBit
            slots[slot] = handle
            return slot
        }
        if slotCount == slotCapacity {
            let larger = UnsafeMutablePointer<UInt32>.allocate(capacity: slotCapacity * 2)
            larger.moveInitialize(from: slots, count: slotCount)
            slots.deallocate()
            slots = larger
            slotCapacity *= 2
        }
        slots[slotCount] = handle
        slotCount += 1
        return slotCount - 1
    }

    private mutating func free(_ slot: Int, _ session: Int32) {
        let handle = slots[slot]
        let entry = arena[handle]
        let filter = filter(entry)
        let member = flags(entry) == Entry.member ? session : nil
        index.remove(tag(tenant(entry), filter, member: member), UInt32(slot + 1))
        arena.free(handle, Entry.filter + filter.count)
        slots[slot] = freeSlot | Self.freeBit
        freeSlot = UInt32(slot)
    }

    // MARK: Subscribers of an entry

    /// Adds a subscriber. Returns true if the session was already subscribed and its options were
    /// replaced.
    private mutating func addSubscriber(
        _ entry: UnsafeMutableRawPointer, _ subscriber: Subscriber
    ) -> Bool {
        let count = count(entry)
        if count <= 1 {
            if count == 0 || loadSubscriber(entry).session == subscriber.session {
                entry.storeBytes(
                    of: subscriber, toByteOffset: Entry.subscribers, as: Subscriber.self)
                setCount(entry, 1)
                subscriptionCount += 1 - count
                return count == 1
            }
            let list = SubscriberList(capacity: 4)
            list.entries[0] = loadSubscriber(entry)
            listBytes += list.byteCount
            setList(entry, list)
        }
        var list = list(entry)
        if let position = list.position(of: subscriber.session, count, hasher) {
            list.entries[position] = subscriber
            return true
        }
        let before = list.byteCount
        list.append(subscriber, count, hasher)
        listBytes += list.byteCount - before
        setList(entry, list)
        setCount(entry, count + 1)
        subscriptionCount += 1
        return false
    }

    private mutating func removeSubscriber(
        _ entry: UnsafeMutableRawPointer, _ session: Int32
    ) -> Bool {
        let count = count(entry)
        if count == 1 {
            guard loadSubscriber(entry).session == session else { return false }
            setCount(entry, 0)
            subscriptionCount -= 1
            return true
        }
        var list = list(entry)
        guard let position = list.position(of: session, count, hasher) else { return false }
        let before = list.byteCount
        list.remove(at: position, count, hasher)
        listBytes += list.byteCount - before
        setCount(entry, count - 1)
        subscriptionCount -= 1
        if count - 1 == 1 {
            listBytes -= list.byteCount
            let last = list.entries[0]
            list.deallocate()
            entry.storeBytes(of: last, toByteOffset: Entry.subscribers, as: Subscriber.self)
        } else {
            setList(entry, list)
        }
        return true
    }
}
