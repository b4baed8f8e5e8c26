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
extension WorkerServices {
    // MARK: Acquiring quota

    /// Acquires `amount` of a tenant's resource. Returns false if the tenant's limit does not allow
    /// it.
    func take(_ resource: ResourceType, _ amount: Int, _ tenant: TenantSlot) -> Bool {
        tenants.take(resource, amount, tenant, now: now)
    }

    /// Reports a rejection caused by an exhausted resource. The caller must respond to the packet.
    func reportExhausted(_ resource: ResourceType, _ session: SessionHandle) {
        report(.outOfTenantResource, session, because: resource.sharedCause) {
            .session(.outOfTenantResource(resource: resource))
        }
    }

    @inline(__always)
    func backlogAllowance(_ tenant: TenantSlot?) -> BacklogAllowance {
        tenants.backlogAllowance(tenant, nodeLoad.queueSpace(limits))
    }
}
