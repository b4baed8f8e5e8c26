import Base
import KV
import MQTT
import Policy

/// What a tenant may use in all: totals that are taken and given back, and rates.
///
/// Connections, memory and subscriptions of transient sessions are counted here, as they come and
/// go. What is stored is counted by the machines of its ranges (`UsageLedger`) and published here
/// once per turn; a command that would add to it reserves its part until the answer comes, so that
/// commands under way cannot pass the limit together.
extension Worker {

    // MARK: Taking

    /// Takes some of a tenant's resource, if its settings leave any.
    func take(_ resource: ResourceType, _ amount: Int, _ tenant: TenantSlot) -> Bool {
        tenants.take(resource, amount, tenant, now: now)
    }

    /// Tells of a refusal for want of a resource; the packet's answer is the caller's.
    func reportExhausted(
        _ resource: ResourceType, _ session: UnsafeMutablePointer<Session>
    ) {
        report(.outOfTenantResource, session) {
            .session(.outOfTenantResource(resource: resource))
        }
    }

    // MARK: Stored sessions

    /// Whether one more stored session may come into being; a reservation for it is made. If not,
    /// only a session that is there already can be taken up.
    func reserveStoredSession(_ session: UnsafeMutablePointer<Session>) -> Bool {
        let tenant = session.pointee.tenant
        let settings = tenants[tenant]
        guard let cold = session.pointee.cold, cold.expirySeconds > 0 else { return true }
        if tenants.isUsedUp(.totalPersistentSessionSpaceBytes, tenant) {
            cold.exhausted = .totalPersistentSessionSpaceBytes
            return false
        }
        if settings.pointee.settings.totalPersistentSessions == 0 { return true }
        guard take(.totalPersistentSessions, 1, tenant) else {
            cold.exhausted = .totalPersistentSessions
            return false
        }
        cold.hasReservedSession = true
        return true
    }

    /// The answer has come: the session is counted by its range, or is not there.
    func giveBackReservedSession(_ session: UnsafeMutablePointer<Session>) {
        guard let cold = session.pointee.cold, cold.hasReservedSession else { return }
        cold.hasReservedSession = false
        tenants.giveBack(.totalPersistentSessions, 1, session.pointee.tenant)
    }

}
