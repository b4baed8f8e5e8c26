import Base

/// Replaces a new plan with a recent plan that has the same receivers. Topics that were queried or
/// patched one by one then share a plan, which saves memory and a CPU cache miss per lookup.
///
/// The table is direct-mapped by `RoutePlan.fingerprint` and holds a reference to each plan in it.
/// A plan with shared groups is not interned, because it contains the groups' round-robin state.
/// Owned by a route cache, and bounded by `slotCount` plans of `planBytesMax`.
struct InternedPlans: ~Copyable {
    private static var slotCount: Int { 256 }
    private static var planBytesMax: Int { 1 << 10 }

    private let hasher: TableHash
    private var slots: [RoutePlan?]
    /// The fingerprint of the last plan that could not be interned.
    private var serial: UInt32 = 0

    init(hasher: TableHash) {
        self.hasher = hasher
        slots = Array(repeating: nil, count: Self.slotCount)
    }

    deinit { for plan in slots { plan?.release() } }

    /// Takes over the only reference to a new plan. Returns a reference to it or to an equal plan.
    mutating func intern(_ plan: RoutePlan) -> RoutePlan {
        guard plan.groups.isEmpty, plan.byteCount <= Self.planBytesMax else {
            serial &+= 1
            plan.header.pointee.fingerprint = serial
            return plan
        }
        plan.header.pointee.fingerprint = fingerprint(plan)
        let slot = Int(plan.fingerprint) & (Self.slotCount - 1)
        if let known = slots[slot], known.hasSameReceivers(as: plan) {
            plan.release()
            known.retain()
            return known
        }
        slots[slot]?.release()
        slots[slot] = plan
        plan.retain()
        return plan
    }

    private func fingerprint(_ plan: RoutePlan) -> UInt32 {
        var hash: UInt64 = 0
        for token in plan.ownTokens { hash = hasher.hash(hash ^ token) }
        for other in plan.addresses {
            let address = other.address.node.rawValue ^ UInt64(other.address.worker.rawValue)
            hash = hasher.hash(hash ^ address)
        }
        for token in plan.otherTokens { hash = hasher.hash(hash ^ token) }
        for session in plan.stored {
            hash = hasher.hash(plan.string(session.clientID), salt: hash ^ session.filterID)
        }
        return UInt32(truncatingIfNeeded: hash)
    }
}
