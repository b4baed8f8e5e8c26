import Base
import Policy

/// Removes the drops and refusals of a purged tenant, which its successor must not see.
extension WorkerServices {
    /// Called when access has been restricted for `changed`, or with nil for any tenant.
    func watchPurges(of changed: [TenantName]?) {
        guard let stored = options.configurationStore?.snapshot, stored.count(of: .purge) > 0
        else { return }
        let names =
            changed ?? (0..<Int32(tenants.count)).map { tenants[TenantSlot($0)].pointee.name }
        for tenant in names where stored.isPurging(tenant) {
            if events.purgedTenants.insert(tenant).inserted { forgetHistory(of: tenant) }
        }
    }

    /// Repeats itself until the purge has ended, because the purge causes drops and refusals too.
    private func forgetHistory(of tenant: TenantName) {
        events.history.forget(tenant)
        events.refusals.forget(tenant)
        if options.configurationStore?.snapshot.isPurging(tenant) == true {
            retryLater { [unowned self] in forgetHistory(of: tenant) }
        } else {
            events.purgedTenants.remove(tenant)
        }
    }
}
