import Base

/// The replicas that workers have, and so which keys have survived. Consensus knows no keys.
package struct Coverage: Equatable, Sendable {
    /// One for each replica. Only that of a replica that leads names a leader.
    var replicas: [RangeDescriptor]
    /// The highest boundary version or term that was heard of, also of ranges of other nodes.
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

    /// Every range is led, and no replica has yet to come to a split, which would bring a range
    /// back.
    package var isSettled: Bool {
        !isChanging
            && Dictionary(grouping: replicas, by: \.id).values.allSatisfy { copies in
                copies.contains { $0.leader != nil }
                    && Set(copies.map(\.boundaryVersion)).count == 1
            }
    }

    /// Ranges that survive only as they were before a split, while a part that was cut off
    /// survives, too. Both cannot go on, and the part is newer.
    package var superseded: [RangeID] {
        Set(replicas.map(\.id)).subtracting(RangeMap(replicas).all.map(\.id)).sorted()
    }

    /// The keys that no range has, superseded ones apart. A cluster with `system` has all stores.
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

/// Keys of which no replica has survived.
package struct LostSpan: Equatable, Sendable {
    package let store: StoreKind
    package let bounds: KeyBounds

    /// As operators read it.
    package var name: String {
        func hex(_ key: [UInt8]) -> String {
            "0x" + key.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        }
        let start = bounds.start.isEmpty ? "the first" : hex(bounds.start)
        return "\(store) keys from \(start) to \(bounds.end.map(hex) ?? "the last")"
    }

    /// The empty range that takes its place. Every attempt to recover from the same loss gives it
    /// the same id. Its term leaps, and with it the epochs of owners.
    func successor(on node: NodeID, lost: Set<NodeID>, above highest: UInt64) -> RangeDescriptor {
        var number: UInt64 = 0
        for word in lost.sorted().map(\.rawValue) + bounds.start.map({ UInt64($0) }) {
            var random = SeededRandom(seed: number ^ word)
            number = random.next()
        }
        let leap = highest + RecoveryLimits.termLeap
        return RangeDescriptor(
            id: RangeID(store: store, number: number | 1 << 63), bounds: bounds,
            boundaryVersion: leap, leaderTerm: leap, leader: nil, voters: [node])
    }
}
