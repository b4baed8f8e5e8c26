/// A node's budget for large records. A record is charged before its bytes arrive, and until its
/// last reference ends.
///
/// Any thread may use it, and none blocks: a caller that gets no record waits at its source, and
/// asks again. A pool admits a record of any size while it is below its limit, so small records
/// cannot starve a large one. It therefore holds at most its limit and one record.
package final class LargeMemory: @unchecked Sendable {
    /// Pools never lend to each other. No client can stall one: what a client keeps counts for
    /// its tenant instead.
    package enum Pool: Int, CaseIterable, Sendable {
        /// Messages from clients, until they are stored or passed on.
        case uploads
        /// Stored messages, from their read until a worker has passed them to their client.
        case deliveries
        /// Messages that a worker fetches from another node. If they shared the pool above, two
        /// nodes could each wait for the other's read.
        case arrivals
        /// Log entries of the ranges that this node leads.
        case proposals
        /// Log entries from other nodes.
        case replicas
        /// Committed entries that are read back from the log. Later entries wait for them while
        /// they hold the two pools above.
        case rereads
        /// Stored messages that a worker stores again: those of outboxes, and those that it feeds
        /// from a stream to a queue. An upload may wait for an outbox while it holds its pool.
        case forwards
        /// Records of any kind that arrive over a slow link, and would otherwise fill their pool.
        case slowArrivals
        /// The same for records that another node fetches slowly. If they shared the pool above,
        /// two nodes could each wait for the other to fetch.
        case slowOffers

        /// The pool's limit is this fraction of the node's.
        fileprivate var divisor: Int {
            switch self {
            case .uploads, .deliveries: 16
            case .arrivals, .proposals, .replicas, .slowArrivals: 32
            case .rereads, .forwards, .slowOffers: 64
            }
        }
    }

    /// A charge without a record, which ends with this object. It keeps the place of a record whose
    /// exact size is not known yet.
    package final class Admission {
        private let meter: MemoryMeter
        private let count: Int

        fileprivate init(_ count: Int, paidIn meter: MemoryMeter) {
            self.meter = meter
            self.count = count
        }

        deinit { meter.subtract(count) }
    }

    /// How soon a caller that waits must ask again.
    package static var pollInterval: Duration { .milliseconds(2) }
    /// A caller that has not asked for this long has stopped waiting.
    private static var lapseTime: Duration { .milliseconds(50) }
    /// The pools stop growing with the node's limit here, and have this size without one.
    private static var countedBytesMax: Int { 8 << 30 }
    /// Each pool may exceed its limit by one record, and the state store needs a few as well.
    private static var recordDivisor: Int { 8 }
    /// A limit that allowed less would not hold the process itself.
    private static var recordBytesMin: Int { 2 << 20 }
    private static var ticketCount: Int { 4_096 }

    /// Fewer bytes are not large.
    package let bytesMin: Int
    private let poolBytesMax: Int
    private let meters = Pool.allCases.map { _ in MemoryMeter() }
    private let nodeLimit = AtomicCells(count: 1)
    /// For each pool, since when its oldest caller has waited, and when that one last asked.
    private let oldestWait = AtomicCells(count: Pool.allCases.count)
    private let lastRequest = AtomicCells(count: Pool.allCases.count)
    /// Each is 0 or the address of a retained `LargeRecord`.
    private let slots = AtomicCells(count: ticketCount)
    private let nextSlot = AtomicCells(count: 1)

    package init(bytesMin: Int = 256 << 10, poolBytesMax: Int = .max) {
        self.bytesMin = bytesMin
        self.poolBytesMax = poolBytesMax
    }

    deinit {
        for slot in 0..<Self.ticketCount where slots.load(slot) != 0 { _ = take(UInt32(slot)) }
        for meter in meters { meter.close() }
    }

    // MARK: Limits

    /// Sets the node's memory limit in bytes, or 0 for none.
    package func setLimit(_ bytes: Int) { nodeLimit.publish(0, UInt64(bytes)) }

    package func limit(of pool: Pool) -> Int {
        let bytes = Int(nodeLimit.load(0))
        let counted = bytes == 0 ? Self.countedBytesMax : min(bytes, Self.countedBytesMax)
        return max(min(counted / pool.divisor, poolBytesMax), 1)
    }

    /// A client's message above this size can never fit. `allocate` does not check it, because a
    /// replica must store whatever a node with more memory has accepted.
    package var recordBytesMax: Int {
        let bytes = Int(nodeLimit.load(0))
        return bytes == 0 ? .max : max(bytes / Self.recordDivisor, Self.recordBytesMin)
    }

    package func byteCount(of pool: Pool) -> Int { meters[pool.rawValue].byteCount }

    package func isFull(_ pool: Pool) -> Bool { byteCount(of: pool) >= limit(of: pool) }

    /// Whether log entries should leave memory, and state machines release theirs.
    package var isShortForEntries: Bool {
        isFull(.proposals) || isFull(.replicas) || isFull(.rereads) || isFull(.slowArrivals)
            || isFull(.slowOffers)
    }

    // MARK: Charging

    /// Returns a charged record of `count` undefined bytes, or nil if the caller must wait.
    package func allocate(_ count: Int, in pool: Pool, waitingSince: Instant, now: Instant)
        -> LargeRecord?
    {
        guard admit(count, to: pool, waitingSince, now) else { return nil }
        return LargeRecord(taking: .allocate(count: count, paidIn: meters[pool.rawValue]))
    }

    /// Like `allocate`, without a record.
    package func reserve(_ count: Int, in pool: Pool, waitingSince: Instant, now: Instant)
        -> Admission?
    {
        admit(count, to: pool, waitingSince, now)
            ? Admission(count, paidIn: meters[pool.rawValue]) : nil
    }

    /// Like `reserve`, for a caller that does not ask again within `pollInterval`.
    package func reserve(_ count: Int, in pool: Pool) -> Admission? {
        let meter = meters[pool.rawValue]
        return meter.add(count, ifBelow: limit(of: pool)) ? Admission(count, paidIn: meter) : nil
    }

    /// Like `allocate`, for bytes that have an `Admission` or are in memory already. The pool's
    /// other callers wait for them.
    package func allocateAdmitted(_ count: Int, in pool: Pool) -> LargeRecord {
        meters[pool.rawValue].add(count)
        return LargeRecord(taking: .allocate(count: count, paidIn: meters[pool.rawValue]))
    }

    /// Charges a record's whole block to another pool. Returns false if that has no room.
    package func move(_ record: LargeRecord, to pool: Pool, now: Instant) -> Bool {
        let (block, meter) = (record.block, meters[pool.rawValue])
        guard block.isInPool(besides: meter) else { return true }
        guard admit(block.count, to: pool, now, now) else { return false }
        withExtendedLifetime(record) { block.changePool(to: meter) }
        return true
    }

    /// Charges the bytes if the pool has room and nobody has waited longer. The order is not
    /// exact, because the loops update it without a lock. The limit does not depend on it.
    private func admit(_ count: Int, to pool: Pool, _ since: Instant, _ now: Instant) -> Bool {
        let index = pool.rawValue
        let place = since.nanoseconds + 1
        let oldest = oldestWait.load(index)
        let hasLapsed = now >= Instant(nanoseconds: lastRequest.load(index)) + Self.lapseTime
        guard oldest == 0 || place <= oldest || hasLapsed else { return false }
        let isAdmitted = meters[index].add(count, ifBelow: limit(of: pool))
        lastRequest.publish(index, now.nanoseconds)
        oldestWait.publish(index, isAdmitted ? 0 : place)
        return isAdmitted
    }

    // MARK: Passing records between loops

    /// Returns a ticket for the mail to another loop of this node, which must `take` it. Returns
    /// nil if all tickets are in use.
    package func deposit(_ record: LargeRecord) -> UInt32? {
        let reference = Unmanaged.passRetained(record)
        let address = UInt64(UInt(bitPattern: reference.toOpaque()))
        for _ in 0..<Self.ticketCount {
            let slot = Int(nextSlot.add(0, 1) % UInt64(Self.ticketCount))
            var free: UInt64 = 0
            // The mail that carries the ticket orders these writes before the receiver's reads.
            if slots.exchange(slot, expected: &free, desired: address) { return UInt32(slot) }
        }
        reference.release()
        return nil
    }

    /// Returns nil if no record has this ticket.
    package func take(_ ticket: UInt32) -> LargeRecord? {
        guard ticket < Self.ticketCount else { return nil }
        var address = slots.load(Int(ticket))
        guard let pointer = UnsafeRawPointer(bitPattern: UInt(address)),
            slots.exchange(Int(ticket), expected: &address, desired: 0)
        else { return nil }
        return Unmanaged<LargeRecord>.fromOpaque(pointer).takeRetainedValue()
    }
}
