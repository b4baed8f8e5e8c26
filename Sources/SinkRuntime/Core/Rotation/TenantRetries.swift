import Base
import Policy
import Sinks

/// The tenants whose own part of the destination has failed, and when to try each again. The other
/// tenants of the partition go on meanwhile. It has at most one record for each tenant.
struct TenantRetries {
    /// A tenant that is not tried for this long after its pause has no messages left.
    private static let memoryTime = SinkLimits.retryDelayMax

    private var backoffs: [TenantName: Backoff] = [:]
    /// The tenant that the partition's status names. It stays the same for as long as it fails.
    private var shown: TenantName?

    var isEmpty: Bool { backoffs.isEmpty }
    var failure: ConnectorFailure? { shown.flatMap { backoffs[$0]?.failure } }

    func isWaiting(_ tenant: TenantName, now: Instant) -> Bool {
        backoffs[tenant].map { now < $0.retryAt } == true
    }

    mutating func fail(
        _ tenant: TenantName, _ failure: ConnectorFailure, now: Instant, seed: UInt64
    ) {
        backoffs[tenant, default: Backoff(seed: seed)].fail(failure, now: now)
        shown = shown ?? tenant
    }

    mutating func succeed(_ tenant: TenantName) {
        backoffs[tenant] = nil
        if shown == tenant { shown = backoffs.keys.min() }
    }

    mutating func forgetOld(now: Instant) {
        backoffs = backoffs.filter { now < $0.value.retryAt + Self.memoryTime }
        if failure == nil { shown = backoffs.keys.min() }
    }
}
