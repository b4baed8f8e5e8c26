import Base

/// The resource usage of every tenant on this node, shared by all loops.
///
/// A loop looks up each tenant's account once and keeps it. Updating an account takes no lock.
package final class TenantAccountTable: Sendable {
    private let accounts: Guarded<[TenantName: TenantAccount]>

    package init() { accounts = Guarded([:]) }

    package var all: [TenantName: TenantAccount] { accounts.withLock { $0 } }

    /// Returns the tenant's account, creating it on the first call.
    package func account(of tenant: TenantName) -> TenantAccount {
        accounts.withLock { accounts in
            if let known = accounts[tenant] { return known }
            let account = TenantAccount()
            accounts[tenant] = account
            return account
        }
    }
}
