/// The work that costly access rules may cause in one turn, in the unit of
/// `CompiledPermissions.indexCost`. Beyond it, a connection that causes more is read again only in
/// the next turn. Owned by one worker.
struct RuleBudget {
    /// Checks up to this cost are as fast as those of a few rules, and are not counted.
    private static let freeCostMax = 128
    /// About a millisecond.
    private static let turnCostMax = 100_000

    private var spent = 0

    /// Counts one check. Returns true if the turn's budget is used up.
    @inline(__always)
    mutating func spend(_ cost: Int) -> Bool {
        guard cost > Self.freeCostMax else { return false }
        spent &+= cost
        return spent > Self.turnCostMax
    }

    @inline(__always)
    mutating func endTurn() { spent = 0 }
}
