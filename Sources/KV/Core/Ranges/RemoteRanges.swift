import Base

/// What a node knows of ranges that it does not replicate, from the reports of their leaders: where
/// they are, whether they are still led, and what tenants hold there.
///
/// ```
///  leader --rangeReport--> first worker of each node --remoteRanges--> every worker's map
/// ```
/// Owned by the first worker of a node. One entry for each range of the cluster at most.
package struct RemoteRanges {
    private let node: NodeID
    private let usage: UsageLedger
    private var heardAt: [RangeID: Instant] = [:]
    /// What is counted in `usage` for each range.
    private var counted: [RangeID: [UsageLedger.Holding]] = [:]
    /// Parts of a range that was split, until the other parts have been reported, too.
    private var parts = RangeMap()

    package init(node: NodeID, usage: UsageLedger) {
        self.node = node
        self.usage = usage
    }

    /// Returns what the maps of this node are to take over. It opens no hole in `map`.
    package mutating func receive(
        _ report: RangeReport, map: RangeMap, now: Instant
    ) -> [RangeDescriptor] {
        let range = report.descriptor
        let store = range.id.store
        heardAt[range.id] = now
        if let holdings = report.holdings { count(holdings, of: range.id) }
        let whole = map.overlapping(store, range.bounds).first {
            $0.boundaryVersion < range.boundaryVersion
        }
        guard let whole else { return [range] }
        parts.insert([range])
        guard let tiles = parts.tiling(store, whole.bounds) else { return [] }
        for tile in tiles { parts.remove(tile.id) }
        // A replica that has all of it comes to the split by its log.
        return (tiles + [whole]).allSatisfy { $0.hasReplica(on: node) } ? [] : tiles
    }

    /// Ranges that have come to this node are counted by their machines.
    package mutating func forgetLocal(in map: RangeMap) {
        for range in counted.keys.sorted()
        where map.descriptor(range)?.hasReplica(on: node) == true {
            count([], of: range)
        }
    }

    /// Whether a range of other nodes has had no leader for a while, or none that is heard here.
    package func isSilent(_ range: RangeDescriptor, at now: Instant) -> Bool {
        guard let heard = heardAt[range.id], !range.hasReplica(on: node) else { return false }
        return heard + RangeLimits.reportSilenceMax <= now
    }

    private mutating func count(_ holdings: [UsageLedger.Holding], of range: RangeID) {
        for old in counted[range] ?? [] { usage.line(of: old.tenant).amounts -= old.amounts }
        for new in holdings { usage.line(of: new.tenant).amounts += new.amounts }
        counted[range] = holdings.isEmpty ? nil : holdings
    }
}
