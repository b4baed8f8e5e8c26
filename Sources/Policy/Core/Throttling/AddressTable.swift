import Base

/// The limits for one client address.
package struct AddressLimits: Equatable, Sendable {
    /// The maximum number of concurrent connections. 0 means unlimited.
    package var connectionsMax: Int
    /// The maximum rate of new connections.
    package var connectRate: TokenRate

    package init(connectionsMax: Int, connectRate: TokenRate) {
        self.connectionsMax = connectionsMax
        self.connectRate = connectRate
    }
}

/// Tracks the connection count and the connection rate of each client address.
///
/// A hash table with open addressing and linear probing. An IPv6 client is keyed by its /64,
/// because it controls the whole prefix. The table holds at most `entriesMax` addresses. When it is
/// full, idle addresses are evicted (at most every 100 ms). If that frees no room, new addresses
/// share one token bucket and their connections are not counted. Not thread-safe; see
/// `SharedAddressTable`.
package struct AddressTable: ~Copyable {
    /// The maximum number of addresses. A slot takes 32 bytes, and there are two slots per address.
    package static let entriesMax = 65_536
    private static let sweepInterval = Duration.milliseconds(100)

    /// The admission decision for a new connection.
    package enum Verdict: Sendable {
        case accepted
        case tooManyConnections
        case tooFast
    }

    private struct Entry {
        var address: IPAddress
        var bucket: TokenBucket
        /// The number of open connections. The entry can be evicted if this is 0 and the bucket is
        /// full.
        var connections: Int32
        var isUsed: Bool
    }

    private let hash: TableHash
    private var slots: UnsafeMutablePointer<Entry>
    private var slotCount: Int
    package private(set) var count = 0
    /// The bucket shared by addresses that did not fit into the table.
    private var overflowBucket = TokenBucket()
    private var nextSweep = Instant.zero

    package init(seed: UInt64) {
        hash = TableHash(seed: seed)
        slotCount = 64
        slots = Self.allocate(slotCount)
    }

    deinit { slots.deallocate() }

    /// Checks a new connection against the address's limits, and counts it. A connection that
    /// exceeds the rate is counted too, because it stays open until the caller closes it.
    package mutating func connect(
        _ peer: IPAddress, _ limits: AddressLimits, now: Instant
    ) -> Verdict {
        let address = Self.key(peer)
        guard let slot = slot(of: address) ?? insert(address, now: now) else {
            return overflowBucket.take(1, limits.connectRate, now: now) ? .accepted : .tooFast
        }
        if limits.connectionsMax > 0, Int(slots[slot].connections) >= limits.connectionsMax {
            return .tooManyConnections
        }
        slots[slot].connections += 1
        return slots[slot].bucket.take(1, limits.connectRate, now: now) ? .accepted : .tooFast
    }

    /// Removes a connection from the count. Call this for the verdicts `accepted` and `tooFast`.
    package mutating func disconnect(_ peer: IPAddress) {
        guard let slot = slot(of: Self.key(peer)), slots[slot].connections > 0 else { return }
        slots[slot].connections -= 1
    }

    package func connections(of peer: IPAddress) -> Int {
        slot(of: Self.key(peer)).map { Int(slots[$0].connections) } ?? 0
    }

    private static func key(_ peer: IPAddress) -> IPAddress { peer.isV4 ? peer : peer.prefix(64) }

    private static func allocate(_ count: Int) -> UnsafeMutablePointer<Entry> {
        let slots = UnsafeMutablePointer<Entry>.allocate(capacity: count)
        slots.initialize(
            repeating: Entry(
                address: IPAddress(high: 0, low: 0), bucket: TokenBucket(), connections: 0,
                isUsed: false), count: count)
        return slots
    }

    private func home(of address: IPAddress) -> Int {
        Int(truncatingIfNeeded: hash.hash(hash.hash(address.high) ^ address.low))
            & (slotCount - 1)
    }

    private func slot(of address: IPAddress) -> Int? {
        var slot = home(of: address)
        while slots[slot].isUsed {
            if slots[slot].address == address { return slot }
            slot = (slot + 1) & (slotCount - 1)
        }
        return nil
    }

    private mutating func insert(_ address: IPAddress, now: Instant) -> Int? {
        if count * 2 >= slotCount || count >= Self.entriesMax {
            guard makeRoom(now: now) else { return nil }
        }
        return insertEntry(
            Entry(address: address, bucket: TokenBucket(), connections: 0, isUsed: true))
    }

    private mutating func insertEntry(_ entry: Entry) -> Int {
        var slot = home(of: entry.address)
        while slots[slot].isUsed { slot = (slot + 1) & (slotCount - 1) }
        slots[slot] = entry
        count += 1
        return slot
    }

    /// Evicts idle addresses, and grows the table if too few were idle. Returns false if the table
    /// is still at `entriesMax`.
    private mutating func makeRoom(now: Instant) -> Bool {
        if count >= Self.entriesMax, now < nextSweep { return false }
        nextSweep = now + Self.sweepInterval
        let old = slots
        let oldCount = slotCount
        let kept = (0..<oldCount).filter {
            old[$0].isUsed && (old[$0].connections > 0 || !old[$0].bucket.isFull(now: now))
        }
        while kept.count * 4 > slotCount, slotCount < Self.entriesMax * 2 { slotCount *= 2 }
        slots = Self.allocate(slotCount)
        count = 0
        for index in kept { _ = insertEntry(old[index]) }
        old.deallocate()
        return count < Self.entriesMax
    }
}
