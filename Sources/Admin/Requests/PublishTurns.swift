import Base
import Policy

/// Bounds the commands of requests that are being published. Further ones wait, in order within
/// each tenant, and the tenant with the fewest in flight goes first.
///
/// Shared by threads, and bounded by `RequestTable`. Invariant: a tenant has more in flight only
/// while it has fewer than are free.
final class PublishTurns: Sendable {
    /// Starts a publish, which then needs a call of `end`. Returns false if it is no longer wanted.
    typealias Start = @Sendable () -> Bool

    private struct State {
        var total = 0
        var inFlight: [TenantName: Int] = [:]
        var waiting: [TenantName: ArraySlice<Start>] = [:]

        mutating func count(_ amount: Int, for tenant: TenantName) {
            total += amount
            let held = inFlight[tenant, default: 0] + amount
            inFlight[tenant] = held > 0 ? held : nil
        }

        mutating func takeNext(_ limits: RequestLimits) -> (tenant: TenantName, start: Start)? {
            let held = inFlight
            guard
                let tenant = waiting.keys.min(by: { held[$0, default: 0] < held[$1, default: 0] }),
                held[tenant, default: 0]
                    < min(limits.tenantPublishesMax, limits.publishesMax - total),
                let start = waiting[tenant]?.popFirst()
            else { return nil }
            if waiting[tenant]?.isEmpty == true { waiting[tenant] = nil }
            count(1, for: tenant)
            return (tenant, start)
        }
    }

    private let limits: RequestLimits
    private let state = Guarded(State())

    init(_ limits: RequestLimits) { self.limits = limits }

    func wait(in tenant: TenantName, _ start: @escaping Start) {
        state.withLock { $0.waiting[tenant, default: []].append(start) }
        startWaiting()
    }

    func end(in tenant: TenantName) {
        state.withLock { $0.count(-1, for: tenant) }
        startWaiting()
    }

    private func startWaiting() {
        while let next = state.withLock({ $0.takeNext(limits) }) {
            if !next.start() { state.withLock { $0.count(-1, for: next.tenant) } }
        }
    }
}
