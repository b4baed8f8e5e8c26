import Base

/// What a node knows about ranges that it does not replicate, from their leaders' reports: where
/// they are, whether they still have a leader, and the tenants' usage in them.
///
/// ```
///  leader --rangeReport--> first worker of each node --remoteRanges--> every worker's map
/// ```
/// Owned by the first worker of a node. One entry for each range of the cluster at most.
package struct RemoteRanges {
    private let node: NodeID
    private let usage: UsageLedger
    private var heardAt: [RangeID: Instant] = [:]
    /// The descriptor that was last passed on to the workers for each range, and when.
    private var relayed: [RangeID: (descriptor: RangeDescriptor, at: Instant)] = [:]
    /// The usage currently counted in `usage` for each range.
    private var counted: [RangeID: [UsageLedger.Holding]] = [:]
    /// The reported parts of a split range, kept until the other parts have been reported too.
    private var parts = RangeMap()

    package init(node: NodeID, usage: UsageLedger) {
        self.node = node
        self.usage = usage
    }

    /// Handles a report and returns the descriptors that this node's maps should adopt. They never
    /// create a gap in `map`. An unchanged descriptor is returned again only after
    /// `RangeLimits.reportRelayRepeat`, or if `map` lacks it. `isPaused` tells whether local
    /// replicas take no entries.
    package mutating func receive(
        _ report: RangeReport, map: RangeMap, now: Instant, isPaused: Bool = false
    ) -> [RangeDescriptor] {
        let range = report.descriptor
        let store = range.id.store
        heardAt[range.id] = now
        if let holdings = report.holdings { count(holdings, of: range.id) }
        let whole = map.overlapping(store, range.bounds).first {
            $0.boundaryVersion < range.boundaryVersion
        }
        guard let whole else { return shouldRelay(range, map, now) ? [range] : [] }
        parts.insert([range])
        guard let tiles = parts.tiling(store, whole.bounds) else { return [] }
        for tile in tiles { parts.remove(tile.id) }
        if isPaused, store.holdsMessages { return tiles }
        // A node that replicates all the parts learns of the split from its own log.
        return (tiles + [whole]).allSatisfy { $0.hasReplica(on: node) } ? [] : tiles
    }

    private mutating func shouldRelay(
        _ range: RangeDescriptor, _ map: RangeMap, _ now: Instant
    ) -> Bool {
        if let last = relayed[range.id], last.descriptor == range,
            now < last.at + RangeLimits.reportRelayRepeat,
            map.range(range.id.store, at: range.bounds.start) == range.id
        {
            return false
        }
        relayed[range.id] = (range, now)
        return true
    }

    /// Stops counting ranges that now have a local replica, whose machine counts the usage itself.
    package mutating func forgetLocal(in map: RangeMap) {
        guard !counted.isEmpty else { return }
        for range in map.all where range.hasReplica(on: node) && counted[range.id] != nil {
            count([], of: range.id)
        }
    }

    /// Whether a remote range has had no leader for a while, or none whose reports reach this node.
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
