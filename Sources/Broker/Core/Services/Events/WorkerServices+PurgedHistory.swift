import Base
import Policy

/// Removes the drops, refusals and traffic of a purged tenant, which its successor must not see.
extension WorkerServices {
    /// Acts when a purge has begun, and again when it has ended, because the purge causes drops and
    /// refusals too. Returns the configuration with which the worker is now up to date.
    func forgetPurgedTenants() -> StoredConfiguration {
        let stored = options.configurationStore?.snapshot ?? StoredConfiguration()
        guard let seen = events.usage.advance(toPurgeRevision: stored.revision(of: .purge)) else {
            return stored
        }
        let names =
            stored.tenantsPurged(after: seen)
            ?? tenants.slots.map { tenants[$0].pointee.name }.filter(stored.isGone)
        for tenant in names { forgetHistory(of: tenant) }
        return stored
    }

    private func forgetHistory(of tenant: TenantName) {
        events.history.forget(tenant)
        events.refusals.forget(tenant)
        // The first worker serves the node's history of traffic, so it must know of the purge.
        let needsSlot = address.worker == WorkerIndex(0) && tenants.hasRoom(for: tenant)
        guard let slot = needsSlot ? tenants.register(tenant) : tenants.slot(of: tenant) else {
            return
        }
        events.recentClients.forget(slot)
        tenants.topics.resetCounters(of: slot)
        let (counts, now) = (lifetimeCounts(of: slot), wallTime)
        events.usage.renew(slot, at: now, from: counts)
    }
}
