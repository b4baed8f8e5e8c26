import Base
import KV
import MQTT
import Policy

/// Tenant quotas: totals that are acquired and released, and rate limits.
///
/// Connections, memory and the subscriptions of transient sessions are counted here as they change.
/// Stored data is counted by the state machines of its ranges (`UsageLedger`) and published here
/// once per turn. A command that would add stored data reserves its amount until the response
/// arrives, so that commands in flight cannot exceed the limit together.
extension Worker {

    // MARK: Acquiring quota

    /// Acquires `amount` of a tenant's resource. Returns false if the tenant's limit does not allow
    /// it.
    func take(_ resource: ResourceType, _ amount: Int, _ tenant: TenantSlot) -> Bool {
        tenants.take(resource, amount, tenant, now: now)
    }

    /// Reports a rejection caused by an exhausted resource. The caller must respond to the packet.
    func reportExhausted(
        _ resource: ResourceType, _ session: UnsafeMutablePointer<Session>
    ) {
        report(.outOfTenantResource, session) {
            .session(.outOfTenantResource(resource: resource))
        }
    }

    // MARK: Persistent sessions

    /// Reserves quota for one more persistent session. If this returns false, the client can only
    /// resume an existing session.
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

    /// Releases the reservation once the attach has a response. By then the session is either
    /// counted by its range or does not exist.
    func releaseReservedSession(_ session: UnsafeMutablePointer<Session>) {
        guard let cold = session.pointee.cold, cold.hasReservedSession else { return }
        cold.hasReservedSession = false
        tenants.giveBack(.totalPersistentSessions, 1, session.pointee.tenant)
    }

}
