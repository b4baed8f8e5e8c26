import Base
import Policy

/// The tenant quota that a connection holds for a persistent session that may not exist yet.
///
/// Part of `SessionColdState`. It is held from the attach command until that has a response. By
/// then the session is either counted by its range or does not exist.
struct SessionReservation {
    /// The tenant resource that was exhausted when the persistent session was requested.
    private(set) var exhausted: ResourceType?
    private var isHeld = false

    var isInUse: Bool { exhausted != nil || isHeld }

    /// If this returns false, the client can only resume an existing session.
    mutating func reserve(
        for tenant: TenantSlot, in tenants: borrowing TenantRegistry, now: Instant
    ) -> Bool {
        if tenants.isUsedUp(.totalPersistentSessionSpaceBytes, tenant) {
            exhausted = .totalPersistentSessionSpaceBytes
            return false
        }
        if tenants[tenant].pointee.settings.totalPersistentSessions == 0 { return true }
        isHeld = tenants.take(.totalPersistentSessions, 1, tenant, now: now)
        if !isHeld { exhausted = .totalPersistentSessions }
        return isHeld
    }

    mutating func release(for tenant: TenantSlot, in tenants: borrowing TenantRegistry) {
        guard isHeld else { return }
        isHeld = false
        tenants.giveBack(.totalPersistentSessions, 1, tenant)
    }
}
