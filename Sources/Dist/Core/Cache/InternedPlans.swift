import Base

/// Replaces a new plan with a recent plan that has the same receivers. Topics that were queried or
/// patched one by one then share a plan, which saves memory and a CPU cache miss per lookup.
///
/// The table is direct-mapped by `RoutePlan.fingerprint` and holds a reference to each plan in it.
/// A second table does the same for `PlanGroups`. Owned by a route cache, and bounded by
/// `slotCount` plans of `planBytesMax`, and by `groupBytesMax`.
struct InternedPlans: ~Copyable {
    private static var slotCount: Int { 256 }
    private static var planBytesMax: Int { 1 << 10 }
    /// Bounds the memory of group lists that only this table may still hold.
    private static var groupBytesMax: Int { 4 << 20 }

    private let hasher: TableHash
    private var slots: [RoutePlan?]
    /// By fingerprint. It holds a reference to each block, and includes those of `slots`.
    private var groups: [UInt32: PlanGroups] = [:]
    private var groupBytes = 0
    /// The fingerprint of the last plan that could not be interned.
    private var serial: UInt32 = 0

    init(hasher: TableHash) {
        self.hasher = hasher
        slots = Array(repeating: nil, count: Self.slotCount)
    }

    deinit {
        for plan in slots { plan?.release() }
        for block in groups.values { block.release() }
    }

    /// Takes over the only reference to a new plan. Returns a reference to it or to an equal plan.
    mutating func intern(_ plan: RoutePlan) -> RoutePlan {
        plan.header.pointee.groups = plan.header.pointee.groups.map { intern($0) }
        guard plan.ownByteCount <= Self.planBytesMax else {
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

    private mutating func intern(_ block: PlanGroups) -> PlanGroups {
        let hash = block.members.reduce(hasher.hash(block.strings)) {
            let options = UInt64($1.subscriptionID) << 8 | UInt64($1.options)
            return hasher.hash($0 ^ $1.token ^ $1.incarnation ^ options << 24)
        }
        let fingerprint = UInt32(truncatingIfNeeded: hash)
        if let known = groups[fingerprint], known.hasSameContent(as: block) {
            block.release()
            known.retain()
            return known
        }
        if groupBytes > Self.groupBytesMax { removeAll() }
        block.header.pointee.fingerprint = fingerprint
        block.retain()
        groups.updateValue(block, forKey: fingerprint)?.release()
        groupBytes += block.byteCount
        return block
    }

    private mutating func removeAll() {
        for slot in slots.indices { slots[slot].take()?.release() }
        for block in groups.values { block.release() }
        groups = [:]
        groupBytes = 0
    }

    private func fingerprint(_ plan: RoutePlan) -> UInt32 {
        var hash = UInt64(plan.header.pointee.groups?.header.pointee.fingerprint ?? 0)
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
