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

    /// In units of 64 KiB, so that the sum cannot overflow.
    package static func square(_ bytes: Int) -> Int { (bytes >> 16) * (bytes >> 16) }

    /// The bytes that all buffers should stay below; 0 without a memory limit.
    package var budget: Int { min(limit / 5 * 2, max(high - limit / 10 - other, limit / 16)) }

    /// What is left below the high mark.
    private var left: Int { high - other - buffered }

    /// Whether a tenant that holds `own` bytes may create state.
    package func mayGrow(_ own: Int) -> Bool { limit == 0 || own < max(4 * left, Self.freeBytes) }

    /// Whether a tenant's incomplete packets may take this much. They are copied when they are
    /// complete, so they get no more than remains.
    func hasRoom(forUploads bytes: Int) -> Bool {
        limit == 0 || bytes <= max(min(left, budget), Self.freeBytes)
    }

    /// What one tenant may copy into outputs in one turn of a worker, before any verdict sees it.
    var turnBytesMax: Int { limit == 0 ? .max : max((budget - buffered) / 8, 2 * Self.freeBytes) }

    /// The pressure for the tenants that do not cause it.
    package var commonPressure: MemoryPressure {
        (hasCause || hadCause) && other < limit && other + buffered < limit + limit / 20
            ? .none : measured
    }

    /// The mean of the tenants' memory, weighted by size. The largest tenant is never below it.
    private var largeSize: Int { (squares / max(charged >> 16, 1)) << 16 }

    var hasCause: Bool { charged >= limit / 32 && largeSize > Self.freeBytes }

    /// `all` is the tenant's memory, and `used` what counts for `quota`. A quota of 0 is unlimited.
    package func verdict(buffered own: Int, of all: Int, used: Int, quota: Int) -> Verdict {
        var verdict = Verdict(pressure: commonPressure, shedsSlowReaders: commonPressure == .over)
        // Very many small tenants can exceed the budget together.
        verdict.isFull =
            limit > 0
            && own >= max(4 * (budget - buffered), min(Self.freeBytes, largeSize), 1 << 16)
            && buffered > Self.freeBytes
        guard all > Self.freeBytes else { return verdict }
        var caused = MemoryPressure.none
        if limit > 0, hasCause, all >= largeSize - largeSize / 8 {
            let total = other + buffered
            caused = max(
                measured, total >= limit - limit / 20 ? .over : total >= high ? .high : .none)
        }
        verdict.pressure = max(verdict.pressure, caused)
        // Without buffers, stopping the tenant's readers would free nothing.
        guard own > Self.freeBytes else { return verdict }
        verdict.isOverQuota = quota > 0 && used >= quota
        let isFarOverQuota = verdict.isOverQuota && used - quota >= quota / 2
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

    var growthCause: EventCause { self == .memoryShare ? .memoryShare : cause }
}
