import Base

/// The replicas that the workers host, and therefore which keys have survived. The consensus
/// machine itself knows no key bounds.
package struct Coverage: Equatable, Sendable {
    /// One descriptor per replica. Only a leader's own descriptor has `leader` set.
    var replicas: [RangeDescriptor]
    /// The highest boundary version or term seen, including those of ranges on other nodes.
    var highest: UInt64
    /// A replica is being installed or removed.
    var isChanging: Bool

    package init(replicas: [RangeDescriptor], highest: UInt64 = 0, isChanging: Bool = false) {
        self.replicas = replicas
        self.highest = highest
        self.isChanging = isChanging
    }

    init(joining parts: [Coverage]) {
        replicas = parts.flatMap(\.replicas)
        highest = parts.map(\.highest).max() ?? 0
        isChanging = parts.contains(where: \.isChanging)
    }

    /// Whether every range has a leader and no replica has a split left to apply, which would
    /// recreate a range.
    package var isSettled: Bool {
        !isChanging
            && Dictionary(grouping: replicas, by: \.id).values.allSatisfy { copies in
                copies.contains { $0.leader != nil }
                    && Set(copies.map(\.boundaryVersion)).count == 1
            }
    }

    /// Ranges whose only surviving replica predates a split, while a range created by that split
    /// also survives. The two overlap, so only the newer one, from the split, continues.
    package var superseded: [RangeID] {
        Set(replicas.map(\.id)).subtracting(RangeMap(replicas).all.map(\.id)).sorted()
    }

    /// The key intervals that no range covers, ignoring superseded ranges. A cluster that has
    /// `system` is expected to have all stores.
    package var gaps: [LostSpan] {
        let map = RangeMap(replicas)
        var gaps: [LostSpan] = []
        for store in StoreKind.allCases where !map[store].isEmpty || !map[.system].isEmpty {
            let starts: [[UInt8]?] = [[]] + map[store].map(\.bounds.end)
            let ends: [[UInt8]?] = map[store].map(\.bounds.start) + [nil]
            for (start, end) in zip(starts, ends) {
                guard let start, start != end else { continue }
                gaps.append(LostSpan(store: store, bounds: KeyBounds(start: start, end: end)))
            }
        }
        return gaps
    }
}

/// A key interval of which no replica has survived.
package struct LostSpan: Equatable, Sendable, WireRecord {
    package private(set) var store: StoreKind
    package private(set) var bounds: KeyBounds

    /// A description for operators.
    package var name: String {
        func hex(_ key: [UInt8]) -> String {
            "0x" + String(hexEncoding: key)
        }
        let start = bounds.start.isEmpty ? "the first" : hex(bounds.start)
        return "\(store) keys from \(start) to \(bounds.end.map(hex) ?? "the last")"
    }

    /// The empty range that replaces this interval. Every attempt to recover from the same loss
    /// gives it the same ID. Its term jumps ahead, and so do the owner epochs derived from it.
    func successor(on node: NodeID, lost: Set<NodeID>, above highest: UInt64) -> RangeDescriptor {
        var number: UInt64 = 0
        for word in lost.sorted().map(\.rawValue) + bounds.start.map({ UInt64($0) }) {
            var random = SeededRandom(seed: number ^ word)
            number = random.next()
        }
        let leap = highest + RecoveryLimits.termLeap
        return RangeDescriptor(
            id: RangeID(store: store, number: SplitLimits.rangeNumber(from: number)),
            bounds: bounds,
            boundaryVersion: leap, leaderTerm: leap, leader: nil, voters: [node])
    }

    package static var blank: Self { Self(store: .system, bounds: .all) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&store)
        wire.keys(&bounds, hasEnd: true)
        // An empty end key means unbounded, since no span can end at the empty key.
        if bounds.end == [] { bounds.end = nil }
    }
}
