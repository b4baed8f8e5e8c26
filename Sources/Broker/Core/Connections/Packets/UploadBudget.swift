/// The memory for the incomplete packets of all tenants and loops of a node, at one instant.
///
/// It has two pools, so that neither large nor small packets can starve the others. Together they
/// hold at most their capacities and one packet, apart from races between loops.
struct UploadBudget {
    /// A part of the budget.
    enum Pool {
        /// Admits packets in turn, whatever their sizes.
        case main
        /// Admits packets that would have to wait for `main`, the smallest first.
        case bypass
    }

    /// A number of bytes for each pool.
    struct Bytes {
        var main: Int
        var bypass: Int
    }

    /// A tenant may hold this multiple of what is free in the main pool, which is two thirds of
    /// what the other tenants leave.
    private static var shareFactor: Int { 2 }
    /// The bypass admits a packet only if this many would fit, so that smaller ones still can.
    private static var bypassMargin: Int { 4 }
    /// The same for a tenant's only upload, which the uploads of others should rarely delay.
    private static var firstBypassMargin: Int { 2 }
    /// The bypass gets this fraction of a tenant's quota, and the main pool the rest.
    private static var bypassQuotaDivisor: Int { 4 }

    /// What the node has free, or nil without a memory limit. It can be negative.
    let free: Bytes?
    /// What one tenant holds, and its `TotalSessionMemoryBytes`. A quota of 0 is unlimited.
    let own: Bytes
    let quota: Int

    private var bypassQuota: Int { quota / Self.bypassQuotaDivisor }

    /// Whether the main pool admits another packet of the tenant, once that holds `added` more.
    /// The packet's size does not count: smaller ones would take the room before it was enough.
    func isMainOpen(after added: Int = 0) -> Bool {
        let held = own.main + added
        guard quota == 0 || held < quota - bypassQuota else { return false }
        return free.map { held < Self.shareFactor * ($0.main - added) } ?? true
    }

    /// A tenant's own packets count at least twice against `free`, so it leaves half to others.
    func fitsBypass(_ size: Int) -> Bool {
        let margin = own.main + own.bypass == 0 ? Self.firstBypassMargin : Self.bypassMargin
        // The larger a packet, the more they count, which leaves more room for small ones.
        let weighted = own.bypass * Self.sizeClass(size) / Self.sizeClass(Uploads.bytesMin)
        let needed = weighted + margin * size
        return (quota == 0 || needed <= bypassQuota) && needed <= free?.bypass ?? .max
    }

    /// The sizes of one class differ by less than a factor of two.
    static func sizeClass(_ size: Int) -> Int { Int.bitWidth - size.leadingZeroBitCount }
}
