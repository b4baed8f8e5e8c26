import Base

/// Maps keys to ranges: the descriptors of every store, sorted by start key and never overlapping.
///
/// A value type, copied to each component that routes by it. It may have gaps while updates are in
/// flight, and a key in a gap has no range yet. Its size depends only on the number of ranges.
package struct RangeMap: Sendable {
    /// Indexed by the store's raw value.
    private var stores: [[RangeDescriptor]]

    package init(_ descriptors: [RangeDescriptor] = []) {
        let highest = StoreKind.allCases.map(\.rawValue).max() ?? 0
        stores = Array(repeating: [], count: Int(highest) + 1)
        insert(descriptors)
    }

    /// Creates a node's map at startup, which records the home worker of each local replica. The
    /// leaders are unknown, so any later leader update counts as newer.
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

    /// The ID of the range that holds `key`, without copying the descriptor.
    package func range(_ store: StoreKind, at key: [UInt8]) -> RangeID? {
        key.withRawSpan { range(store, at: $0) }
    }

    package func range(_ store: StoreKind, at key: RawSpan) -> RangeID? {
        index(store, at: key).map { stores[Int(store.rawValue)][$0].id }
    }

    /// Whether the map's entry at `start` is the range `id` and is no newer than `recency`. This
    /// copies no descriptor.
    func hasNothingNewer(
        than recency: RangeDescriptor.Recency, of id: RangeID, at start: [UInt8]
    ) -> Bool {
        guard let index = index(id.store, at: start.span.bytes) else { return false }
        let store = Int(id.store.rawValue)
        return stores[store][index].id == id && stores[store][index].recency <= recency
    }

    private func index(_ store: StoreKind, at key: RawSpan) -> Int? {
        let list = stores[Int(store.rawValue)]
        let index = firstAfter(key, in: list) - 1
        return index >= 0 && list[index].bounds.contains(key) ? index : nil
    }

    package func descriptor(_ id: RangeID) -> RangeDescriptor? {
        stores[Int(id.store.rawValue)].first { $0.id == id }
    }

    /// The ranges that overlap `bounds`, in key order.
    package func overlapping(_ store: StoreKind, _ bounds: KeyBounds) -> [RangeDescriptor] {
        guard !bounds.isEmpty else { return [] }
        let list = stores[Int(store.rawValue)]
        var index = max(firstAfter(bounds.start, in: list) - 1, 0)
        var found: [RangeDescriptor] = []
        while index < list.count {
            if let end = bounds.end, KeyOrder.compare(end, list[index].bounds.start) <= 0 { break }
            if list[index].bounds.overlaps(bounds) { found.append(list[index]) }
            index += 1
        }
        return found
    }

    /// The ranges that cover `bounds` exactly, or nil if they leave a gap or extend beyond it.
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

    /// Inserts the descriptors that are newer. A descriptor sent by the leader itself also replaces
    /// an equally recent one, because other senders know only the leader's node and not its worker.
    /// Returns whether anything changed.
    @discardableResult
    package mutating func insert(
        _ descriptors: [RangeDescriptor], sentBy speaker: WorkerAddress? = nil
    ) -> Bool {
        var changed = false
        for descriptor in descriptors.sorted(by: { $0.boundaryVersion < $1.boundaryVersion })
        where insert(descriptor, isExact: speaker != nil && descriptor.leader == speaker) {
            changed = true
        }
        return changed
    }

    /// Forgets a range, so that the next descriptor received for it counts as newer.
    package mutating func remove(_ id: RangeID) {
        stores[Int(id.store.rawValue)].removeAll { $0.id == id }
    }

    private mutating func insert(_ descriptor: RangeDescriptor, isExact: Bool) -> Bool {
        let store = Int(descriptor.id.store.rawValue)
        func replaces(_ known: RangeDescriptor) -> Bool {
            isExact && known.leader != descriptor.leader
                ? !known.isNewer(than: descriptor) : descriptor.isNewer(than: known)
        }
        // All ranges can change their leaders or members at once, so these updates must not scan.
        let index = firstAfter(descriptor.bounds.start, in: stores[store]) - 1
        if index >= 0, stores[store][index].id == descriptor.id,
            stores[store][index].bounds == descriptor.bounds
        {
            guard replaces(stores[store][index]) else { return false }
            stores[store][index] = descriptor
            return true
        }
        for known in stores[store] {
            if known.id == descriptor.id {
                if !replaces(known) { return false }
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
            descriptor, at: firstAfter(descriptor.bounds.start, in: stores[store]))
        return true
    }

    /// The index of the first range that starts after `key`.
    private func firstAfter(_ key: [UInt8], in list: [RangeDescriptor]) -> Int {
        key.withRawSpan { firstAfter($0, in: list) }
    }

    private func firstAfter(_ key: RawSpan, in list: [RangeDescriptor]) -> Int {
        list.indices.partitionPoint { KeyOrder.compare(list[$0].bounds.start, key) > 0 }
    }

    /// The initial ranges of a store, split evenly by bucket and assigned round-robin to the node's
    /// workers.
    ///
    /// Dist uses its last range for wildcard filters and splits the exact filters by bucket. System
    /// always has one range.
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

    /// Assigns the ranges of a new cluster to its nodes according to `Placement`. The first voter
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
