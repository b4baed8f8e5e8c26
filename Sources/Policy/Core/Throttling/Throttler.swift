import Base

/// A custom check of whether a tenant may use a resource, applied in addition to the limits in its
/// settings.
///
/// Called on event loops, possibly for every packet. It must return from memory in well under a
/// microsecond.
public protocol Throttler: Sendable {
    func hasResource(_ resource: ResourceType, amount: Int, tenant: TenantName) -> Bool
}

/// Allows everything. This is the default unless an embedding program supplies its own throttler.
public struct OpenThrottler: Throttler {
    public init() {}

    public func hasResource(_ resource: ResourceType, amount: Int, tenant: TenantName) -> Bool {
        true
    }
}

/// The check that a loop makes before a tenant uses a resource: first the limits in the settings,
/// then the throttler. A rejected request takes nothing from a total.
package struct ResourceGate: Sendable {
    /// Nil for `OpenThrottler`, which avoids a needless protocol call per packet.
    private let throttler: (any Throttler)?

    package init(_ throttler: any Throttler) {
        self.throttler = throttler is OpenThrottler ? nil : throttler
    }

    /// True if a custom throttler is installed.
    package var isGuarded: Bool { throttler != nil }

    /// Consults only the throttler, about an amount that has already been used.
    package func refuses(
        _ resource: ResourceType, _ amount: Int, _ tenant: UnsafeMutablePointer<TenantRecord>
    ) -> Bool {
        guard let throttler else { return false }
        return !throttler.hasResource(resource, amount: amount, tenant: tenant.pointee.name)
    }

    /// Takes `amount` if the tenant's limit and the throttler allow it. Release totals with
    /// `giveBack`.
    package func take(
        _ resource: ResourceType, _ amount: Int, _ tenant: UnsafeMutablePointer<TenantRecord>,
        now: Instant
    ) -> Bool {
        let account = tenant.pointee.account
        let limit = resource.limit(tenant.pointee.settings)
        guard account.take(resource, amount, limit: limit, now: now) else { return false }
        guard let throttler else { return true }
        if throttler.hasResource(resource, amount: amount, tenant: tenant.pointee.name) {
            return true
        }
        account.giveBack(resource, amount)
        return false
    }

    /// Releases part of a total. Does nothing for a rate.
    package func giveBack(
        _ resource: ResourceType, _ amount: Int, _ tenant: UnsafeMutablePointer<TenantRecord>
    ) {
        tenant.pointee.account.giveBack(resource, amount)
    }
}
