import Base
import NodeAPI
import Policy

/// Says since when one worker counts each tenant's traffic: since the worker started, or since the
/// tenant was purged. The counters themselves never fall, so a period keeps their values at its
/// start.
///
/// Owned by one worker, and bounded by its tenant slots. Invariant: a tenant's period starts later
/// than its previous one, also if the clock has stepped back.
struct UsagePeriods {
    let workerStart: WallTime
    /// The revision of the last change of a purge that the periods reflect.
    private var purgeRevision: UInt64 = 0
    private var renewed: [TenantSlot: (start: WallTime, counts: MetricsSnapshot.Tenant)] = [:]

    init(workerStart: WallTime) { self.workerStart = workerStart }

    /// Returns the previous revision, or nil if it is the same.
    mutating func advance(toPurgeRevision revision: UInt64) -> UInt64? {
        revision == purgeRevision ? nil : exchange(&purgeRevision, with: revision)
    }

    mutating func renew(_ slot: TenantSlot, at now: WallTime, from counts: MetricsSnapshot.Tenant) {
        let earliest = (renewal(of: slot) ?? workerStart).shifted(byMilliseconds: 1)
        renewed[slot] = (max(now, earliest), counts)
    }

    /// Nil if the tenant has not been purged since the worker started.
    @inline(__always)
    func renewal(of slot: TenantSlot) -> WallTime? { renewed.isEmpty ? nil : renewed[slot]?.start }

    /// The part of a tenant's counts that belongs to its present period.
    func present(_ counts: MetricsSnapshot.Tenant, of slot: TenantSlot) -> MetricsSnapshot.Tenant {
        guard let earlier = renewed[slot]?.counts else { return counts }
        var present = counts
        present.bytesIn &-= earlier.bytesIn
        present.bytesOut &-= earlier.bytesOut
        present.events = counts.events.merging(earlier.events, uniquingKeysWith: &-)
            .filter { $0.value > 0 }
        present.drops = counts.drops.merging(earlier.drops, uniquingKeysWith: &-)
            .filter { $0.value > 0 }
        return present
    }
}
