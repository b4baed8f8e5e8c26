import Policy

/// Divides the node's memory among its tenants, at one instant.
///
/// | a tenant | what happens to it |
/// |---|---|
/// | holds four times what is left below the high mark | it creates no more state |
/// | buffers four times the rest of `budget` | reads from storage wait, slow readers lose QoS 0 |
/// | holds the most, and memory is high | also: publishers are slowed, new clients are refused |
/// | holds the most, and memory is nearly used up | also: slow readers are disconnected |
///
/// The second step also applies at its quota, and its slow readers are disconnected at 150 % of it.
/// Other tenants are spared as long as the accounts explain the pressure.
package struct MemoryShares {
    /// What applies to one tenant.
    package struct Verdict: Equatable {
        package var isFull = false
        package var pressure = MemoryPressure.none
        /// Whether the tenant's own memory causes its pressure.
        package var isCause = false
        package var isOverQuota = false
        package var shedsSlowReaders = false
    }

    /// A tenant may always hold this much.
    static var freeBytes: Int { 2 << 20 }
    /// A tenant may hold this multiple of what is still free, which is 80 % of what the other
    /// tenants leave. No tenant can then take everything, and the largest one stops first.
    private static var shareFactor: Int { 4 }
    /// Sizes are squared in units of 64 KiB, so that the sum of the squares cannot overflow.
    private static var unitShift: Int { 16 }
    /// A tenant that buffers less than this has not used up its share of `budget`.
    private static var fullBytesMin: Int { 64 << 10 }
    /// One turn may copy this much even if `budget` is used up.
    private static var turnBytesMin: Int { 2 * freeBytes }

    private let limit: Int
    private let high: Int
    /// The buffered bytes of all tenants.
    package let buffered: Int
    /// All memory of all tenants, and the sum of each tenant's `square`.
    let charged: Int
    private let squares: Int
    /// The node's memory apart from buffers.
    private let other: Int
    private let measured: MemoryPressure
    /// Buffers have just been freed, and the measurement may still include them.
    var hadCause = false
    /// The part of `other` that the pools of `UploadBudget` hold.
    package var uploads = 0

    package init(
        _ limits: NodeLimits, buffered: Int, charged: Int, squares: Int, other: Int,
        measured: MemoryPressure
    ) {
        limit = limits.memory
        high = limits.memory / 100 * limits.memoryHighPercent
        self.buffered = buffered
        self.charged = charged
        self.squares = squares
        self.other = other
        self.measured = measured
    }

    /// The square of a size, in the units of `unitShift`.
    package static func square(_ bytes: Int) -> Int {
        let units = bytes >> unitShift
        return units * units
    }

    /// The bytes that all buffers should stay below; 0 without a memory limit.
    package var budget: Int {
        let available = high - headroom - other
        return min(bufferBytesMax, max(available, bufferBytesMin))
    }

    /// The budget while the node's other memory is small: 40 % of the limit.
    private var bufferBytesMax: Int { limit / 5 * 2 }

    /// The budget that remains for deliveries, however large the node's other memory is.
    private var bufferBytesMin: Int { limit / 16 }

    /// The budget ends this far below the high mark, so that a tenant becomes full before its
    /// publishers are slowed.
    private var headroom: Int { limit / 10 }

    /// The largest tenants are over the limit this far below it, and the others are spared until
    /// this far above it. The tenants that cause the pressure therefore bear it first.
    private var limitMargin: Int { limit / 20 }

    /// Accounts that total less than this are too small to explain the pressure.
    private var causeBytesMin: Int { limit / 32 }

    /// What is left below the high mark.
    private var left: Int { high - other - buffered }

    /// Whether a tenant that holds `own` bytes may create state.
    package func mayGrow(_ own: Int) -> Bool {
        limit == 0 || own < max(Self.shareFactor * left, Self.freeBytes)
    }

    /// What the pools of `UploadBudget` have free while they hold `used`; nil without a limit.
    /// Packets are copied when they are complete, so they get half of what all else leaves.
    func room(besideUploads used: UploadBudget.Bytes) -> UploadBudget.Bytes? {
        guard limit != 0 else { return nil }
        let main = max(min((left + used.main) / 2, bufferBytesMax), uploadBytesMin)
        return UploadBudget.Bytes(main: main - used.main, bypass: bypassBytes - used.bypass)
    }

    /// Whether a tenant may hold `bytes` more, or fewer if negative, only to save reads. Such
    /// copies must go well before any tenant is full or stops growing, and so need a `budget`.
    func hasRoom(forCache bytes: Int, used: Int, quota: Int) -> Bool {
        limit > 0 && buffered + bytes <= budget / 3 * 2
            && charged + bytes <= (Self.shareFactor - 1) * (left - bytes)
            && (quota == 0 || used + bytes <= quota / 2)
    }

    /// Whether a backlog of QoS 0 may grow further. It cannot be taken back from a reader that
    /// stops, so most of `budget` must remain for the usual backlogs.
    func hasRoom(forBurst unsent: Int) -> Bool { buffered + unsent <= budget / 3 }

    /// The main pool that remains for the uploads of all tenants, however little memory is left.
    private var uploadBytesMin: Int { max(limit / 32, Self.freeBytes) }

    /// It is constant, so that small packets still pass when the main pool has shrunk.
    private var bypassBytes: Int { limit / 16 }

    /// What one tenant may copy into outputs in one turn of a worker, before any verdict sees it.
    var turnBytesMax: Int {
        guard limit != 0 else { return .max }
        let turnShare = (budget - buffered) / 8
        return max(turnShare, Self.turnBytesMin)
    }

    /// The pressure for the tenants that do not cause it.
    package var commonPressure: MemoryPressure {
        // The pools shrink by themselves, and refusing other clients would free none of them.
        if measured == .high, uploads > 0, other + buffered - uploads < high - limitMargin {
            return .none
        }
        let isExplained = (hasCause || hadCause) && other < limit
        return isExplained && other + buffered < limit + limitMargin ? .none : measured
    }

    /// The mean of the tenants' memory, weighted by size. The largest tenant is never below it.
    private var largeSize: Int { (squares / max(charged >> Self.unitShift, 1)) << Self.unitShift }

    /// A tenant of at least this size counts as one of those that hold the most.
    private var largeSizeMin: Int { largeSize - largeSize / 8 }

    /// The buffered bytes at which a tenant has used up its share of `budget`.
    private var fullBytes: Int {
        let share = Self.shareFactor * (budget - buffered)
        // Very many small tenants can exceed the budget together.
        let allowance = min(Self.freeBytes, largeSize)
        return max(share, allowance, Self.fullBytesMin)
    }

    /// The pressure according to the accounts, which can be ahead of the measurement.
    var accountedPressure: MemoryPressure {
        let total = other + buffered
        if total >= limit - limitMargin { return .over }
        return total >= high ? .high : .none
    }

    var hasCause: Bool { charged >= causeBytesMin && largeSize > Self.freeBytes }

    /// `all` is the tenant's memory, and `used` what counts for `quota`. A quota of 0 is unlimited.
    package func verdict(buffered own: Int, of all: Int, used: Int, quota: Int) -> Verdict {
        var verdict = Verdict(pressure: commonPressure, shedsSlowReaders: commonPressure == .over)
        verdict.isFull = limit > 0 && own >= fullBytes && buffered > Self.freeBytes
        guard all > Self.freeBytes else { return verdict }
        var caused = MemoryPressure.none
        if limit > 0, hasCause, all >= largeSizeMin {
            caused = max(measured, accountedPressure)
        }
        verdict.pressure = max(verdict.pressure, caused)
        // Without buffers, stopping the tenant's readers would free nothing.
        guard own > Self.freeBytes else { return verdict }
        verdict.isOverQuota = quota > 0 && used >= quota
        let toleratedExcess = quota / 2
        let isFarOverQuota = verdict.isOverQuota && used - quota >= toleratedExcess
        if isFarOverQuota || caused == .over { verdict.shedsSlowReaders = true }
        verdict.isCause = caused != .none || isFarOverQuota
        verdict.isFull = verdict.isFull || verdict.isCause || verdict.isOverQuota
        return verdict
    }
}

extension MemoryShares.Verdict {
    var cause: EventCause {
        if isOverQuota {
            return EventCause(
                "the tenant's sessions use too much memory", "TotalSessionMemoryBytes")
        }
        return isFull
            ? EventCause(
                "the tenant's unsent messages exceed its share of the memory", "limits.memory")
            : .shortOfMemory
    }
}

extension EventCause {
    static var memoryShare: EventCause {
        EventCause("the tenant has used up its share of a node's memory", "limits.memory")
    }

    static var diskShare: EventCause {
        EventCause("the tenant has used up its share of the disk", "limits.diskReserve")
    }
}

extension ResourceType {
    /// Stands for the tenant's share of the memory where a subscription is refused. The quota of
    /// that name does not apply to subscriptions.
    static var memoryShare: ResourceType { .totalSessionMemoryBytes }

    /// Stands for `DiskReserve` in the same way.
    static var diskReserve: ResourceType { .totalPersistentSessionSpaceBytes }

    /// Why a subscription was refused, if that was not a quota.
    var sharedCause: EventCause? {
        self == .memoryShare ? .memoryShare : self == .diskReserve ? DropReason.diskFull.cause : nil
    }

    var growthCause: EventCause { sharedCause ?? cause }
}
