/// What a cluster can still do while one fault of its processes or links lasts.
struct Outage {
    let fault: Fault
    /// The nodes that are killed, paused or shut down.
    let stopped: [Int]
    private let severed: Set<Rig.Direction>

    init(_ fault: Fault, among count: Int) {
        self.fault = fault
        severed = fault.severed(among: count)
        stopped = severed.isEmpty ? fault.nodes : []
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
