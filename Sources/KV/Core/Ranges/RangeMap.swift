import Base

/// Which range holds which key: the descriptors of every store, sorted by start, never overlapping.
///
/// A value, copied to whoever routes by it. It may have holes while news are under way; a key in a
/// hole has no range yet. Grows with the number of ranges alone.
package struct RangeMap: Sendable {
    /// By raw value of the store.
    private var stores: [[RangeDescriptor]]

    package init(_ descriptors: [RangeDescriptor] = []) {
        let highest = StoreKind.allCases.map(\.rawValue).max() ?? 0
        stores = Array(repeating: [], count: Int(highest) + 1)
        insert(descriptors)
    }

    /// What a node knows when it starts: on which of its workers each replica is at home. Who leads
    /// is not known, so whatever is heard of a leader is newer.
    package init(homes: [RangeDescriptor]) {
        self.init(
            homes.map { stored in
                var home = stored
                home.leaderTerm = 0
                return home
            })
    }

    /// The ranges of a store in key order.
    package subscript(_ store: StoreKind) -> [RangeDescriptor] { stores[Int(store.rawValue)] }

    package var all: [RangeDescriptor] { stores.flatMap { $0 } }

    package func descriptor(_ store: StoreKind, at key: [UInt8]) -> RangeDescriptor? {
        index(store, at: key.span.bytes).map { stores[Int(store.rawValue)][$0] }
    }

    /// The id alone, without a copy of the rest.
    package func range(_ store: StoreKind, at key: [UInt8]) -> RangeID? {
        key.withRawSpan { range(store, at: $0) }
    }

    package func range(_ store: StoreKind, at key: RawSpan) -> RangeID? {
        index(store, at: key).map { stores[Int(store.rawValue)][$0].id }
    }

    private func index(_ store: StoreKind, at key: RawSpan) -> Int? {
        let list = stores[Int(store.rawValue)]
        let index = firstBehind(key, in: list) - 1
        return index >= 0 && list[index].bounds.contains(key) ? index : nil
    }

    package func descriptor(_ id: RangeID) -> RangeDescriptor? {
        stores[Int(id.store.rawValue)].first { $0.id == id }
    }

    /// The ranges that share keys with `bounds`, in key order.
    package func overlapping(_ store: StoreKind, _ bounds: KeyBounds) -> [RangeDescriptor] {
        guard !bounds.isEmpty else { return [] }
        let list = stores[Int(store.rawValue)]
        var index = max(firstBehind(bounds.start, in: list) - 1, 0)
        var found: [RangeDescriptor] = []
        while index < list.count {
            if let end = bounds.end, KeyOrder.compare(end, list[index].bounds.start) <= 0 { break }
            if list[index].bounds.overlaps(bounds) { found.append(list[index]) }
            index += 1
        }
        return found
    }

    /// The ranges of `bounds` if they cover it without a hole and without reaching beyond it.
    package func tiling(_ store: StoreKind, _ bounds: KeyBounds) -> [RangeDescriptor]? {
        let tiles = overlapping(store, bounds)
        guard tiles.first?.bounds.start == bounds.start, tiles.last?.bounds.end == bounds.end
        else { return nil }
        for (left, right) in zip(tiles, tiles.dropFirst())
        where left.bounds.end != right.bounds.start {
            return nil
        }
        return tiles
    }

    /// Takes what is newer, and what a leader says of itself: others know its node alone. Returns
    /// whether anything changed.
    @discardableResult
    package mutating func insert(
        _ descriptors: [RangeDescriptor], saidBy speaker: WorkerAddress? = nil
    ) -> Bool {
        var changed = false
        for descriptor in descriptors.sorted(by: { $0.boundaryVersion < $1.boundaryVersion })
        where insert(descriptor, isExact: speaker != nil && descriptor.leader == speaker) {
            changed = true
        }
        return changed
    }

    /// Forgets a range: whatever is heard of it next is news.
    package mutating func remove(_ id: RangeID) {
        stores[Int(id.store.rawValue)].removeAll { $0.id == id }
    }

    private mutating func insert(_ descriptor: RangeDescriptor, isExact: Bool) -> Bool {
        let store = Int(descriptor.id.store.rawValue)
        for known in stores[store] {
            if known.id == descriptor.id {
                let isNew =
                    isExact && known.leader != descriptor.leader
                    ? !known.isNewer(than: descriptor) : descriptor.isNewer(than: known)
                if !isNew { return false }
            } else if known.bounds.overlaps(descriptor.bounds),
                known.boundaryVersion >= descriptor.boundaryVersion
            {
                return false
            }
        }
        stores[store].removeAll {
            $0.id == descriptor.id || $0.bounds.overlaps(descriptor.bounds)
        }
        stores[store].insert(
            descriptor, at: firstBehind(descriptor.bounds.start, in: stores[store]))
        return true
    }

    /// Index of the first range that starts behind `key`.
    private func firstBehind(_ key: [UInt8], in list: [RangeDescriptor]) -> Int {
        key.withRawSpan { firstBehind($0, in: list) }
    }

    private func firstBehind(_ key: RawSpan, in list: [RangeDescriptor]) -> Int {
        var low = 0
        var high = list.count
        while low < high {
            let middle = (low + high) / 2
            if KeyOrder.compare(list[middle].bounds.start, key) <= 0 {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }

    /// The ranges of a new store, cut evenly by bucket and homed in turn on the node's workers.
    ///
    /// dist gives its last range to the filters with wildcards and cuts the exact ones by bucket;
    /// system is always one range.
    package static func initialRanges(
        store: StoreKind, count: Int, node: NodeID, workers: Int
    ) -> [RangeDescriptor] {
        let boundaries = initialBoundaries(store: store, count: count)
        return boundaries.enumerated().map { index, start in
            RangeDescriptor(
                id: RangeID(store: store, number: UInt64(index) + 1),
                bounds: KeyBounds(
                    start: start,
                    end: index + 1 < boundaries.count ? boundaries[index + 1] : nil),
                leader: WorkerAddress(
                    node: node, worker: WorkerIndex(UInt16(index % max(workers, 1)))),
                voters: [node])
        }
    }

    /// Gives the ranges of a new cluster to its nodes, as `Placement` has it: the first voter
    /// leads.
    package static func spread(
        _ ranges: [RangeDescriptor], over nodes: [NodeID], votersMax: Int
    ) -> [RangeDescriptor] {
        let voterCount = Placement.voterCount(nodes.count, votersMax: votersMax)
        return ranges.map { range in
            let members = Placement.order(nodes, for: range.id)
            var range = range
            range.voters = Array(members[..<voterCount])
            range.learners = Array(members[voterCount...])
            return range
        }
    }

    private static func initialBoundaries(store: StoreKind, count: Int) -> [[UInt8]] {
        func cuts(_ parts: Int, area: [UInt8]) -> [[UInt8]] {
            (0..<max(parts, 1)).map { part in
                if part == 0 { return [] }
                let bucket = part * 65_536 / parts
                return area + [UInt8(bucket >> 8), UInt8(bucket & 0xFF)]
            }
        }
        switch store {
        case .dist:
            if count < 2 { return [[]] }
            return cuts(count - 1, area: [KeySchema.distExactArea])
                + [[KeySchema.distWildcardArea]]
        case .inbox, .retain: return cuts(count, area: [])
        case .system: return [[]]
        }
    }
}
