import Base
import KV

/// Simulates the placement of one store with the real registry and planner, but without Raft.
///
/// One step is one second. As with `MembersStep`, a node first becomes a learner, and the other
/// changes follow in a later step. Some ranges skip each step, so moves overlap.
final class PlacementModel {
    private let machine = NodeRegistryMachine(loops: [])
    private let output = MachineOutput(sendBuffer: SendBuffer())
    private var history = NodeHistory()
    private var random: SeededRandom
    private var index: UInt64 = 0
    private var port: UInt16 = 0
    private var now = Instant.zero
    let store: StoreKind
    var ranges: [Placement.Members] = []
    /// The number of replicas that have been created on a node since the bootstrap.
    private(set) var copied = 0
    /// The most replicas that one node was receiving at the same time.
    private(set) var receivingMax = 0

    var registry: NodeRegistry { machine.nodeRegistry }

    /// Bootstraps a cluster with random node IDs. Nodes take `zones` in turn.
    init(
        _ store: StoreKind = .inbox, nodes: Int, ranges count: Int, zones: [String] = [],
        seed: UInt64 = 1
    ) {
        self.store = store
        random = SeededRandom(seed: seed)
        let ids = (0..<nodes).map { _ in NodeID(random.next() >> 11) }
        apply(.found(ids.map { ($0, newAddress()) }, votersMax: 3))
        for (number, id) in ids.enumerated() {
            begin(id)
            if !zones.isEmpty { apply(.setZone(id, zones[number % zones.count])) }
        }
        let initial = RangeMap.initialRanges(store: store, count: count, node: ids[0], workers: 1)
        ranges = RangeMap.spread(initial, over: ids, votersMax: 3).map {
            Placement.Members(range: $0.id, voters: $0.voters, learners: $0.learners)
        }
    }

    // MARK: Nodes

    private var position: ApplyPosition {
        output.removeAll()
        index += 1
        return ApplyPosition(index: index, time: .zero, term: 1, isLeader: true)
    }

    /// A node at the address of a dead one would replace it.
    private func newAddress() -> ListenAddress {
        port += 1
        return .ip(.v4Loopback, port: port)
    }

    func apply(_ command: NodeRegistryCommand) {
        command.encoded.withRawSpan { machine.apply($0, at: position, output: output) }
        history.record(registry, at: now)
    }

    func begin(_ node: NodeID) {
        let epoch = LivenessEpoch((registry[node]?.epoch.rawValue ?? 0) + 1)
        machine.begin(node, epoch, at: position, output: output)
        history.record(registry, at: now)
    }

    func kill(_ node: NodeID) {
        guard let epoch = registry[node]?.epoch else { return }
        machine.fence(node, through: epoch, at: position, output: output)
        history.record(registry, at: now)
    }

    @discardableResult
    func join(_ id: NodeID? = nil) -> NodeID {
        let node = id ?? NodeID(random.next() >> 11)
        apply(.admit(node, newAddress()))
        begin(node)
        return node
    }

    // MARK: Time

    var plan: [Placement.Members] {
        Placement(
            of: store, in: registry, away: history.away(at: now), settled: history.settled(at: now)
        ).plan(ranges)
    }

    /// Returns whether the ranges already matched the plan.
    @discardableResult
    func step() -> Bool {
        now = now + .seconds(1)
        var isPlaced = true
        var receiving: [NodeID: Int] = [:]
        for (number, desired) in plan.enumerated() {
            let range = ranges[number]
            if desired.matches(voters: range.voters, learners: range.learners) { continue }
            isPlaced = false
            let missing = (desired.voters + desired.learners).filter { !range.hasReplica(on: $0) }
            for node in desired.voters where !range.voters.contains(node) {
                receiving[node, default: 0] += 1
            }
            if random.chance(percent: 25) { continue }
            copied += missing.count
            if missing.isEmpty {
                ranges[number] = desired
            } else {
                ranges[number].learners += missing
            }
        }
        receivingMax = max(receivingMax, receiving.values.max() ?? 0)
        return isPlaced
    }

    func skip(_ time: Duration) { now = now + time }

    /// Lets all nodes settle and runs until nothing is left to do. Returns false if that takes more
    /// than 300 steps.
    func converge() -> Bool {
        skip(RangeLimits.nodeSettle)
        return (0..<300).contains { _ in step() }
    }

    // MARK: Results

    /// The number of replicas on each staying node.
    var replicas: [Int] {
        registry.all(.stays).map { node in ranges.count { $0.hasReplica(on: node) } }
    }

    var votes: [Int] {
        registry.all(.stays).map { node in ranges.count { $0.voters.contains(node) } }
    }

    /// The highest number of replicas on a node, relative to the mean.
    var skew: Double {
        let counts = replicas
        return Double((counts.max() ?? 0) * counts.count) / Double(counts.reduce(0, +))
    }
}
