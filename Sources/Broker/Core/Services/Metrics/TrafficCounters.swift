import Policy

/// Counters that are indexed by a small number. They start at 0.
///
/// Owned by one worker. Bounded by the highest index used.
struct CounterRow: ~Copyable {
    private var cells = UnsafeMutablePointer<UInt64>.allocate(capacity: 1)
    private var count = 0

    deinit { cells.deallocate() }

    subscript(index: Int) -> UInt64 { index < count ? cells[index] : 0 }

    /// `amount` may be negative, for a gauge.
    @inline(__always)
    mutating func add(_ amount: Int, at index: Int) {
        if index >= count { grow(to: 2 &* index &+ 2) }
        cells[index] &+= UInt64(truncatingIfNeeded: amount)
    }

    @inline(never)
    private mutating func grow(to larger: Int) {
        let fresh = UnsafeMutablePointer<UInt64>.allocate(capacity: larger)
        fresh.initialize(repeating: 0, count: larger)
        fresh.update(from: cells, count: count)
        cells.deallocate()
        cells = fresh
        count = larger
    }
}

/// The bytes of MQTT packets in one direction, by tenant slot and by listener.
///
/// Owned by one worker, which adds to it once for each read or write, not for each packet.
struct TrafficCounters: ~Copyable {
    private(set) var byTenant = CounterRow()
    private(set) var byListener = CounterRow()

    @inline(__always)
    mutating func count(_ bytes: Int, _ session: SessionHandle) {
        byTenant.add(bytes, at: Int(session.pointee.tenant.index))
        byListener.add(bytes, at: Int(session.pointee.listener))
    }
}
