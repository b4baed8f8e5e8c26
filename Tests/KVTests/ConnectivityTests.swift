import Base
import KV
import Testing

@Suite("The choice of the serving majority, and readiness")
struct ConnectivityTests {
    private static func ids(_ numbers: some Sequence<Int>) -> [NodeID] {
        numbers.map { NodeID(UInt64($0)) }
    }

    private static func registry(alive: some Sequence<NodeID>) -> NodeRegistry {
        var registry = NodeRegistry()
        for node in alive { registry.restore(node, member(port: UInt16(node.rawValue))) }
        return registry
    }

    private static func member(port: UInt16, name: String = "", isOver: Bool = false)
        -> NodeRegistry.Node
    {
        var node = NodeRegistry.Node()
        (node.epoch, node.isOver, node.name) = (LivenessEpoch(1), isOver, name)
        node.address = .ip(.v4Loopback, port: port)
        node.changedAt = UInt64(port)
        return node
    }

    private static func graph(of own: NodeID, _ nodes: [NodeID], _ cuts: Set<BrokenLink>)
        -> LinkGraph
    {
        let reports = nodes.map { node in
            LinkReport(
                node: node,
                heard: nodes.filter { $0 != node && !cuts.contains(BrokenLink(from: $0, to: node)) }
            )
        }
        return LinkGraph(of: own, peers: nodes.filter { $0 != own }, reports: reports)
    }

    private static func choice(_ graph: LinkGraph, alive: some Sequence<NodeID>) -> Set<NodeID> {
        ServingMajority.choose(
            among: graph.reachable, without: graph.brokenLinks(among: graph.reachable),
            in: registry(alive: alive))
    }

    @Test(
        "a fully connected majority is found if there is one, and fencing the rest confirms it",
        arguments: [3, 5, 15, 40])
    func majority(count: Int) {
        let nodes = Self.ids(1...count)
        var random = SeededRandom(seed: UInt64(count))
        for _ in 0..<(count > 5 ? 2 : 150) {
            let intact = Set(nodes.shuffled(using: &random).prefix(count / 2 + 1))
            var cuts: Set<BrokenLink> = []
            for from in nodes {
                for to in nodes where from != to && !intact.isSuperset(of: [from, to]) {
                    if random.chance(percent: 25) { cuts.insert(BrokenLink(from: from, to: to)) }
                }
            }
            let graphs = intact.sorted().prefix(2).map { Self.graph(of: $0, nodes, cuts) }
            let chosen = Self.choice(graphs[0], alive: nodes)
            #expect(2 * chosen.count > count, "\(cuts)")
            #expect(!cuts.contains { chosen.isSuperset(of: [$0.from, $0.to]) })
            #expect(Self.choice(graphs[1], alive: nodes) == chosen)
            #expect(Self.choice(graphs[1], alive: chosen) == chosen)
        }
    }

    @Test("a node that returns with a broken link does not displace one that serves")
    func incumbents() {
        let nodes = Self.ids(1...3)
        let graph = Self.graph(of: nodes[0], nodes, [BrokenLink(from: nodes[0], to: nodes[1])])
        #expect(graph.detours == [nodes[1]: nodes[2]])
        for alive in [Self.ids([1, 3]), Self.ids([2, 3])] {
            #expect(Self.choice(graph, alive: alive) == Set(alive))
        }
    }

    @Test("two connected nodes are no majority of five voters, even if they reach a third")
    func minority() {
        let nodes = Self.ids(1...5)
        for (voters, count) in [(3, 2), (5, 0)] {
            let chosen = ServingMajority.choose(
                among: Set(nodes.prefix(3)), without: [BrokenLink(from: nodes[0], to: nodes[1])],
                in: Self.registry(alive: nodes), systemVoters: Array(nodes.prefix(voters)))
            #expect(chosen.count == count)
        }
    }

    @Test("a stop that ends a quorum waits while sessions change, but not for ever")
    func stopDelay() {
        for (step, expected) in [
            (0, [true, false, false, false]), (1, [true, true, true, false]),
        ] {
            var delay = StopDelay()
            let waits = (0...3).map { (second: Int) in
                delay.review(
                    .quorum(commits: UInt64(second * step)), isStopping: second > 0,
                    at: .seconds(second))
            }
            #expect(waits == expected)
        }
    }

    @Test("a link that keeps stalling counts as broken, but one that had long breaks does not")
    func probation() {
        let peer = Self.ids([2])
        for (length, expected) in [(1, [true, true, false]), (8, [true, true, true])] {
            var probation = LinkProbation()
            let isHeard = [0, 10, 20].map { (start: Int) in
                _ = probation.review(heard: [], relayed: peer, at: .seconds(start))
                return probation.review(heard: peer, relayed: [], at: .seconds(start + length))
                    == peer
            }
            #expect(isHeard == expected)
            #expect(probation.review(heard: peer, relayed: [], at: .seconds(35)) == peer)
        }
    }

    @Test("excluded nodes return in the same order, whichever link is seen to heal first")
    func sameTurns() {
        var table = ExclusionTable()
        let steps: [(Int, [NodeID])] =
            [(0, []), (30, []), (40, Self.ids([5]))] + [41, 50, 51].map { ($0, Self.ids(4...5)) }
        for (tenths, healed) in steps {
            table.review(
                running: Set(Self.ids(1...5)), serving: Set(Self.ids(1...3) + healed),
                at: .milliseconds(100 * tenths))
        }
        #expect(table.excluded == Set(Self.ids([5])))
    }

    @Test("a node that has restarted does not wait for the one that seemed to have the turn")
    func restartedEarly() {
        var table = ExclusionTable()
        let steps: [(Int, [Int])] = [
            (0, []), (30, []), (40, [4, 5]), (50, [5]), (51, [4, 5]), (61, [4, 5]),
        ]
        for (tenths, healed) in steps {
            table.review(
                running: Set(Self.ids(1...5)),
                serving: Set(Self.ids(1...3) + healed.map { NodeID(UInt64($0)) }),
                at: .milliseconds(100 * tenths), restarted: Set(tenths < 50 ? [] : Self.ids([4])),
                isBack: { _ in false })
        }
        #expect(table.excluded.isEmpty)
    }

    @Test("the next excluded node waits until the previous one is back, but not for ever")
    func slowReturn() {
        var table = ExclusionTable()
        let excluded = [0, 3, 4, 5, 19, 20].map { (second: Int) in
            table.review(
                running: Set(Self.ids(1...5)), serving: Set(Self.ids(1...(second < 4 ? 3 : 5))),
                at: .seconds(second)
            ) { _ in false }
            return table.excluded.count
        }
        #expect(excluded == [0, 2, 2, 1, 1, 0])
    }

    @Test("without reports of the others, no link counts as broken")
    func earlierRelease() {
        let own = LinkReport(node: NodeID(1), heard: Self.ids(2...3))
        let graph = LinkGraph(of: own.node, peers: Self.ids(2...4), reports: [own])
        #expect(graph.detours.isEmpty)
        #expect(Self.choice(graph, alive: Self.ids(1...4)) == Set(Self.ids(1...3)))
    }

    @Test("a short break excludes nobody, and excluded nodes return one at a time")
    func exclusions() {
        var table = ExclusionTable()
        let excluded = [3, 3, 3, 5, 3, 3, 3, 3, 5, 5, 5, 5].enumerated().map { second, serving in
            table.review(
                running: Set(Self.ids(1...5)), serving: Set(Self.ids(1...serving)),
                at: .seconds(second))
            return table.excluded.count
        }
        #expect(excluded == [0, 0, 0, 0, 0, 0, 0, 2, 2, 1, 1, 0])
    }

    @Test(
        "a node keeps its clients longer if its peers are only stalled", arguments: [false, true])
    func outage(isStalled: Bool) {
        var watch = OutageWatch()
        if isStalled { watch.recordStall() }
        let services = [0, 1, 9, 14, 15].map { (second: Int) in
            watch.review(canServe: second == 15, isExcluded: false, at: .seconds(second))
            return watch.service
        }
        let third: ClusterView.Service = isStalled ? .refusing : .closing
        #expect(services == [.serving, .refusing, third, .closing, .serving])
    }

    @Test("any lag counts after a start, and later only a lasting one")
    func catchUp() {
        var watch = CatchUpWatch()
        watch.record(.awaitsSnapshot, at: .zero)
        watch.record(.current, at: .milliseconds(100))
        #expect(watch.isCatchingUp)
        watch.record(.current, at: .seconds(1))
        watch.record(.behind, at: .seconds(2))
        #expect(!watch.isLagging)
        watch.record(.behind, at: .seconds(3))
        #expect(watch.isLagging && !watch.isCatchingUp)
        watch.record(.behind, at: .seconds(11))
        #expect(watch.isCatchingUp)
    }

    private static func voters(
        from voters: [Int], learners: [Int] = [], _ registry: NodeRegistry, system: [Int] = []
    ) -> [NodeID] {
        var history = NodeHistory()
        history.record(registry, at: .zero)
        let range = Placement.Members(
            range: RangeID(store: .inbox, number: 1), voters: ids(voters), learners: ids(learners))
        return Placement(
            of: .inbox, in: registry, away: history.away(at: .zero), settled: [],
            systemVoters: ids(system)
        ).plan([range])[0].voters.sorted()
    }

    @Test("a node with the address or the name of a dead voter gets its votes at once")
    func successors() {
        var registry = PlacementModel(nodes: 3, ranges: 1).registry
        let old = registry.alive.map { Int($0.rawValue) }
        let new = NodeID(UInt64(old[2] + 1))
        registry.restore(registry.alive[2], Self.member(port: 900, name: "c", isOver: true))
        for (port, name, isSuccessor) in [(900, "d", true), (901, "c", true), (901, "d", false)] {
            registry.restore(new, Self.member(port: UInt16(port), name: name))
            #expect(Self.voters(from: old, registry).contains(new) == isSuccessor)
        }
    }

    @Test("of two nodes, the voter of the system range gets every vote")
    func twoNodes() {
        let registry = PlacementModel(nodes: 2, ranges: 1).registry
        let nodes = registry.alive.map { Int($0.rawValue) }
        for voter in nodes {
            let voters = Self.voters(
                from: [nodes[0]], learners: [nodes[1]], registry, system: [voter])
            #expect(voters == Self.ids([voter]))
        }
    }
}
