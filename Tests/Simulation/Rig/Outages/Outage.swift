import Base

/// One fault of an `OutageRun`, and what the cluster can still do while it lasts. Nodes are
/// numbered from 0.
struct Outage: CustomStringConvertible {
    /// The raw value is the name in the report.
    enum Kind: String, CaseIterable {
        case oneLink = "broken links"
        case oneDirection = "one-way links"
        case severalLinks = "sets of broken links"
        case cutOff = "cut-off nodes"
        case crash = "crashes"
        case lostMajority = "lost majorities"
        case pause = "pauses"
        case shutdown = "shutdowns"
    }

    let kind: Kind
    private(set) var severed: Set<Rig.Direction> = []
    /// The nodes that are killed, paused or shut down.
    private(set) var stopped: [Int] = []
    private(set) var duration: Duration

    /// `nodes` has all nodes, with those that the fault should strike at the front.
    init(_ kind: Kind, among nodes: [Int], _ random: inout SeededRandom) {
        self.kind = kind
        // Most timeouts are 10 s, and the longest is 60 s.
        duration = .milliseconds(
            (random.chance(percent: 8) ? 63_000 : 14_000) + random.below(3_000))
        let all = nodes.flatMap { from in
            nodes.filter { $0 != from }.map { Rig.Direction(from: from, to: $0) }
        }
        let minority = (nodes.count - 1) / 2
        switch kind {
        case .oneLink: severed = [all[0], all[0].reversed]
        case .oneDirection: severed = [random.chance(percent: 50) ? all[0] : all[0].reversed]
        case .severalLinks:
            severed = Set(all.shuffled(using: &random).prefix(2 + random.below(nodes.count)))
        case .cutOff:
            let outbound = all.filter { $0.from == nodes[0] }
            let inbound = outbound.map(\.reversed)
            severed = Set([outbound, inbound, outbound + inbound][random.below(3)])
        case .crash:
            stopped = Array(nodes.prefix(1 + random.below(minority)))
            if random.chance(percent: 75) { duration = .milliseconds(random.below(4_000)) }
        case .lostMajority: stopped = Array(nodes.dropLast(minority))
        case .pause:
            stopped = Array(nodes.prefix(1 + random.below(nodes.count)))
            if random.chance(percent: 75) { duration = .milliseconds(1_000 + random.below(11_000)) }
        case .shutdown:
            stopped = [nodes[0]]
            duration = .milliseconds(random.below(2_000))
        }
    }

    var description: String {
        let parts = severed.map { "\($0.from)>\($0.to)" } + stopped.map { "\($0)" }
        return "\(kind) " + parts.sorted().joined(separator: " ")
    }

    /// Whether the node runs and none of its links is broken.
    func spares(_ node: Int) -> Bool {
        !stopped.contains(node) && !severed.contains { $0.from == node || $0.to == node }
    }

    /// Whether all these nodes run and reach each other in both directions.
    func connects(_ nodes: [Int]) -> Bool {
        !nodes.contains(where: stopped.contains)
            && !severed.contains { nodes.contains($0.from) && nodes.contains($0.to) }
    }

    /// The size of the largest group among `count` nodes that reach each other, if necessary
    /// through other nodes.
    func largestComponent(of count: Int) -> Int {
        let sizes = (0..<count).map { start in
            var group = [start]
            for _ in 0..<count {
                group = (0..<count).filter { node in group.contains { connects([$0, node]) } }
            }
            return group.count
        }
        return sizes.max() ?? 0
    }

    /// The size of the largest fully connected group among `count` nodes.
    func largestGroup(of count: Int) -> Int {
        let groups = (0..<1 << count).map { bits in (0..<count).filter { bits >> $0 & 1 == 1 } }
        return groups.filter(connects).map(\.count).max() ?? 0
    }
}
