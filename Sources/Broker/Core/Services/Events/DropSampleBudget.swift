import NodeAPI
import Policy

/// Limits the event records that `DropHistory` builds in one second. When a flood has used up
/// `dropSamplesPerSecond`, as many again remain for the tenants that have had few.
struct DropSampleBudget {
    private var second: UInt64 = 0
    private var total = 0
    /// By tenant slot. Bounded by `total`.
    private var used: [Int32: Int] = [:]
    /// The tenant that was last refused in this second. It spares a flood the lookup.
    private var refused: Int32?

    mutating func take(for tenant: TenantSlot, at milliseconds: UInt64) -> Bool {
        if milliseconds / 1_000 != second {
            (second, total, used, refused) = (milliseconds / 1_000, 0, [:], nil)
        }
        let limit = DiagnosticLimits.dropSamplesPerSecond
        guard refused != tenant.index, total < 2 * limit else { return false }
        let own = used[tenant.index] ?? 0
        guard total < limit || own < DiagnosticLimits.dropSamplesPerTenant else {
            refused = tenant.index
            return false
        }
        total += 1
        used[tenant.index] = own + 1
        return true
    }
}
