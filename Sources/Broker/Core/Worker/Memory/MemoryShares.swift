import Policy

/// Divides the node's memory for buffered messages among its tenants, at one instant.
///
/// | a tenant | what happens to it |
/// |---|---|
/// | holds four times what is left of `budget` | reads from storage wait, slow readers lose QoS 0 |
/// | holds the most, and memory is high | also: publishers are slowed, new clients are refused |
/// | holds the most, and memory is nearly used up | also: slow readers are disconnected |
///
/// The first step also applies at its quota, and its slow readers are disconnected at 150 % of it.
/// Other tenants are spared as long as buffers explain the pressure.
package struct MemoryShares {
    /// What applies to one tenant.
    package struct Verdict: Equatable {
        package var isFull = false
        package var pressure = MemoryPressure.none
        /// Whether the tenant's own buffers cause its pressure.
        package var isCause = false
        package var isOverQuota = false
        package var shedsSlowReaders = false
    }

    /// A tenant may always hold this much.
    static var freeBytes: Int { 2 << 20 }

    private let limit: Int
    private let high: Int
    /// The buffered bytes of all tenants, and the sum of each tenant's `square`.
    package let buffered: Int
    private let squares: Int
    /// The rest of the node's memory at the last measurement.
    private let other: Int
    private let measured: MemoryPressure
    /// Buffers have just been freed, and the measurement may still include them.
    var hadCause = false

    package init(
        _ limits: NodeLimits, buffered: Int, squares: Int, other: Int, measured: MemoryPressure
    ) {
        (limit, high) = (limits.memory, limits.memory / 100 * limits.memoryHighPercent)
        (self.buffered, self.squares, self.other, self.measured) = (
            buffered, squares, other, measured
        )
    }

    /// In units of 64 KiB, so that the sum cannot overflow.
    package static func square(_ bytes: Int) -> Int { (bytes >> 16) * (bytes >> 16) }

    /// The bytes that all buffers should stay below; 0 without a memory limit.
    package var budget: Int { min(limit / 5 * 2, max(high - limit / 10 - other, limit / 16)) }

    /// What one tenant may copy into outputs in one turn of a worker, before any verdict sees it.
    var turnBytesMax: Int { limit == 0 ? .max : max((budget - buffered) / 8, 2 * Self.freeBytes) }

    /// The pressure for the tenants that do not cause it.
    package var commonPressure: MemoryPressure {
        (hasCause || hadCause) && other < limit && other + buffered < limit + limit / 20
            ? .none : measured
    }

    /// The mean of the tenants' buffers, weighted by size. The largest tenant is never below it.
    private var largeSize: Int { (squares / max(buffered >> 16, 1)) << 16 }

    var hasCause: Bool { buffered >= limit / 32 && largeSize > Self.freeBytes }

    /// `used` is the tenant's whole session memory. A `quota` of 0 is unlimited.
    package func verdict(buffered own: Int, used: Int, quota: Int) -> Verdict {
        var verdict = Verdict(pressure: commonPressure, shedsSlowReaders: commonPressure == .over)
        // Very many small tenants can exceed the budget together.
        verdict.isFull =
            limit > 0
            && own >= max(4 * (budget - buffered), min(Self.freeBytes, largeSize), 1 << 16)
            && buffered > Self.freeBytes
        guard own > Self.freeBytes else { return verdict }
        var caused = MemoryPressure.none
        if limit > 0, hasCause, own >= largeSize - largeSize / 8 {
            let total = other + buffered
            caused = max(
                measured, total >= limit - limit / 20 ? .over : total >= high ? .high : .none)
        }
        verdict.isOverQuota = quota > 0 && used >= quota
        let isFarOverQuota = verdict.isOverQuota && used - quota >= quota / 2
        if isFarOverQuota || caused == .over { verdict.shedsSlowReaders = true }
        verdict.isCause = caused != .none || isFarOverQuota
        verdict.isFull = verdict.isFull || verdict.isCause || verdict.isOverQuota
        verdict.pressure = max(verdict.pressure, caused)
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
