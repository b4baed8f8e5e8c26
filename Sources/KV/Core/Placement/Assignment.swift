import Base

/// Assigns a number of nodes to each range of a store. `Placement` uses it once for replicas and
/// once for votes. Nodes are indexes into the list of `PlacementNode`s, and a node's load is the
/// number of ranges assigned to it.
///
/// ```
///   1. each range takes its best-ranked nodes; ties go by zone, load, then rendezvous hash
///   2. moves in progress continue if they are still improvements
///   3. new moves begin, while both nodes take part in fewer than `movesPerNodeMax`
/// ```
/// Invariant: a move in steps 2 and 3 either puts fewer of a range's nodes in one zone, or leaves
/// the zones as they are and goes to a node whose load is lower by at least 2. Repeated plans
/// therefore end. Without zones they end with loads that differ by at most 1. Rendezvous hashing
/// alone would be uneven for a few dozen ranges.
struct Assignment {
    /// What one range needs, and which nodes could provide it.
    struct Demand {
        let range: RangeID
        let count: Int
        /// Whether a new move may begin.
        let isMovable: Bool
        /// The nodes that the range has now.
        var current: [Int] = []
        fileprivate var candidates: [(node: Int, rank: Int)] = []

        init(range: RangeID, count: Int, isMovable: Bool) {
            self.range = range
            self.count = count
            self.isMovable = isMovable
        }

        /// Adds a candidate. It is chosen only after all candidates with a lower rank.
        mutating func add(_ node: Int, rank: Int) { candidates.append((node, rank)) }
    }

    private struct Move {
        let range: Int
        let source: Int
        let target: Int
        /// Compared in this order; higher is better.
        let gain: (zones: Int, load: Int, score: UInt64)
    }

    private let nodes: [PlacementNode]
    private let demands: [Demand]
    private var chosen: [[Int]]
    private var loads: [Int]
    /// The number of changes in which each node gains or loses a range.
    private var changes: [Int]

    /// Returns the nodes for each demand, by descending rendezvous hash.
    static func solve(_ demands: [Demand], on nodes: [PlacementNode]) -> [[Int]] {
        let zeros = nodes.map { _ in 0 }
        var assignment = Assignment(
            nodes: nodes, demands: demands, chosen: demands.map { _ in [] }, loads: zeros,
            changes: zeros)
        // Count every undisputed node first, so that ties are broken by nearly final loads.
        let ties = demands.indices.map { assignment.takeUndisputed($0) }
        for range in demands.indices { assignment.fill(range, from: ties[range]) }
        for range in demands.indices { assignment.continueMoves(of: range) }
        assignment.beginMoves()
        return zip(demands, assignment.chosen).map { demand, chosen in
            chosen.sorted {
                nodes[$0].score(for: demand.range) > nodes[$1].score(for: demand.range)
            }
        }
    }

    // MARK: Required nodes

    /// Takes whole ranks while they fit. Returns the nodes of the first rank that does not.
    private mutating func takeUndisputed(_ range: Int) -> [Int] {
        let demand = demands[range]
        var taken = -1
        while chosen[range].count < demand.count {
            var rank = Int.max
            for one in demand.candidates where one.rank > taken { rank = min(rank, one.rank) }
            let group = demand.candidates.compactMap { $0.rank == rank ? $0.node : nil }
            if group.isEmpty || chosen[range].count + group.count > demand.count { return group }
            for node in group { take(node, for: range) }
            taken = rank
        }
        return []
    }

    private mutating func fill(_ range: Int, from tied: [Int]) {
        let id = demands[range].range
        while chosen[range].count < demands[range].count {
            let costs = tied.filter { !chosen[range].contains($0) }.map {
                (sharingZone(with: $0, in: range), loads[$0], ~nodes[$0].score(for: id), $0)
            }
            guard let best = costs.min(by: <) else { return }
            take(best.3, for: range)
        }
    }

    private mutating func take(_ node: Int, for range: Int) {
        chosen[range].append(node)
        loads[node] += 1
    }

    /// The number of a range's chosen nodes in the zone of `node`, not counting `ignored`.
    private func sharingZone(with node: Int, in range: Int, ignoring ignored: Int? = nil) -> Int {
        chosen[range].count { $0 != ignored && nodes[$0].zone == nodes[node].zone }
    }

    // MARK: Optional moves

    /// A move in progress shows as a surplus node. Deriving it again, instead of remembering it,
    /// lets a new leader finish it.
    private mutating func continueMoves(of range: Int) {
        let current = demands[range].current
        for node in current where nodes[node].isSettled {
            if let move = bestMove(of: range, to: node, isNew: false) { apply(move) }
        }
        for node in current where !chosen[range].contains(node) { changes[node] += 1 }
        for node in chosen[range] where !current.contains(node) { changes[node] += 1 }
        // The target of a move already has its replica, so the lines above count only the source.
        guard current.count > chosen[range].count else { return }
        for one in demands[range].candidates where one.rank > 0 && chosen[range].contains(one.node)
        {
            changes[one.node] += 1
        }
    }

    private mutating func beginMoves() {
        var ranges = demands.indices.filter { range in
            let demand = demands[range]
            return demand.isMovable && demand.candidates.count > demand.count
                && demand.current.count == chosen[range].count
                && demand.current.allSatisfy(chosen[range].contains)
        }
        var targets = nodes.indices.filter { nodes[$0].isSettled }
        // Without zones, most nodes can be ruled out without looking at any range.
        if nodes.indices.allSatisfy({ nodes[$0].zone == $0 }) {
            let highest = loads.max() ?? 0
            targets.removeAll { loads[$0] + 1 >= highest }
        }
        while let target = targets.min(by: { (loads[$0], $0) < (loads[$1], $1) }) {
            guard hasRoom(target), let move = bestNewMove(among: ranges, to: target) else {
                targets.removeAll { $0 == target }
                continue
            }
            apply(move)
            changes[move.source] += 1
            changes[target] += 1
            ranges.removeAll { $0 == move.range }
        }
    }

    private func hasRoom(_ node: Int) -> Bool { changes[node] < RangeLimits.movesPerNodeMax }

    private func bestNewMove(among ranges: [Int], to target: Int) -> Move? {
        var best: Move?
        for range in ranges {
            guard let move = bestMove(of: range, to: target, isNew: true),
                best.map({ move.gain > $0.gain }) ?? true,
                demands[range].candidates.contains(where: { $0.node == target })
            else { continue }
            best = move
        }
        return best
    }

    /// The best improvement that replaces one of a range's nodes with `target`.
    private func bestMove(of range: Int, to target: Int, isNew: Bool) -> Move? {
        guard !chosen[range].contains(target) else { return nil }
        var best: Move?
        for source in chosen[range] where nodes[source].isAlive && (!isNew || hasRoom(source)) {
            let zones =
                sharingZone(with: source, in: range, ignoring: source)
                - sharingZone(with: target, in: range, ignoring: source)
            let load = loads[source] - loads[target]
            guard zones > 0 || zones == 0 && load >= 2 else { continue }
            let id = demands[range].range
            let score = nodes[target].score(for: id) / 2 + ~nodes[source].score(for: id) / 2
            let move = Move(
                range: range, source: source, target: target, gain: (zones, load, score))
            if best.map({ move.gain > $0.gain }) ?? true { best = move }
        }
        return best
    }

    private mutating func apply(_ move: Move) {
        chosen[move.range].removeAll { $0 == move.source }
        loads[move.source] -= 1
        take(move.target, for: move.range)
    }
}
