import Base
import Policy

/// The circuit breakers of one callback: one for each tenant, and one for all. Not thread-safe.
///
/// Failures of several clients open their tenant's circuit. Failures of several tenants, or
/// failures to connect, open the common one.
package struct CallbackCircuits: Sendable {
    /// The most tenants whose failures are remembered. Beyond it, all are forgotten.
    private static let tenantsMax = 4_096

    private let subject: String
    private var common = CircuitBreaker()
    /// Only the tenants whose last request has failed.
    private var tenants: [TenantName: CircuitBreaker] = [:]

    /// `subject` names the server in the lines for the log.
    package init(subject: String = "the callback") { self.subject = subject }

    /// Returns the last failure if no request of the tenant may be sent now.
    package func refusal(for tenant: TenantName, now: Instant) -> String? {
        common.refusal(now: now) ?? tenants[tenant]?.refusal(now: now)
    }

    /// Like `refusal`, for a request that is then sent. It is the trial of an open circuit.
    package mutating func admit(_ tenant: TenantName, now: Instant, timeout: Duration) -> String? {
        if let refusal = refusal(for: tenant, now: now) { return refusal }
        common.recordRequest(now: now, timeout: timeout)
        tenants[tenant]?.recordRequest(now: now, timeout: timeout)
        return nil
    }

    /// Returns a line for the log if a circuit has closed.
    package mutating func recordResponse(for tenant: TenantName) -> String? {
        defer { common = CircuitBreaker() }
        let wasOpen = tenants.removeValue(forKey: tenant)?.isOpen == true
        if common.isOpen { return "\(subject) responds again" }
        return wasOpen ? "\(subject) responds again for tenant '\(tenant.text)'" : nil
    }

    /// Returns a line for the log if a circuit has opened.
    package mutating func record(_ outage: Outage, of client: CallbackClient, now: Instant)
        -> String?
    {
        let (tenant, wasCommonOpen) = (client.tenant, common.isOpen)
        common.record(outage, of: outage.kind == .unreachable ? nil : [tenant.text], now: now)
        if tenants[tenant] == nil, tenants.count >= Self.tenantsMax { tenants = [:] }
        var own = tenants[tenant] ?? CircuitBreaker()
        let wasOpen = own.isOpen
        own.record(outage, of: [client.address, client.clientID], now: now)
        tenants[tenant] = own
        guard !wasCommonOpen, common.isOpen || (own.isOpen && !wasOpen) else { return nil }
        let scope = common.isOpen ? "" : " of tenant '\(tenant.text)'"
        return "suspending requests\(scope) until \(subject) responds again: \(outage.reason)"
    }
}
