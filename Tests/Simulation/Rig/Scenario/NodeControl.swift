/// Stops, pauses and separates nodes for faults that overlap. A node or link works again when the
/// last fault has released it. Scripts call it.
final class NodeControl {
    private static let drainTime = 6_000

    private unowned let world: World
    private let rig: Rig
    /// Each has one element for each fault that holds it.
    private var stopped: [Int] = []
    private var paused: [Int] = []
    private var severed: [Rig.Direction] = []

    init(_ world: World) {
        self.world = world
        rig = world.rig
    }

    func stop(_ nodes: [Int], losesPower: Bool = false) {
        for node in nodes where !stopped.contains(node) { rig.kill(node, losesPower: losesPower) }
        stopped += nodes
        paused.removeAll(where: nodes.contains)
        rig.paused = Set(paused)
    }

    func start(_ nodes: [Int]) {
        Self.release(nodes, from: &stopped)
        for node in nodes where !stopped.contains(node) && !world.isOver { rig.revive(node) }
    }

    /// Starts a node with an empty disk and a new ID in place of a stopped one, if it is admitted.
    func replace(_ node: Int) -> Bool {
        guard stopped.count(where: { $0 == node }) == 1, rig.replace(node) else { return false }
        Self.release([node], from: &stopped)
        return true
    }

    /// Drains the clients, sinks and leaderships of nodes, as SIGTERM does, and then stops them.
    func stopInOrder(_ nodes: [Int]) {
        let running = nodes.filter { !rig.dead.contains($0) && !rig.paused.contains($0) }
        let gateways = running.compactMap { world.services.processes[$0]?.gateway }
        let workers = running.flatMap(world.workers)
        running.flatMap(rig.workers).forEach(rig.beginTurn)
        for worker in workers { worker.drain() }
        running.forEach(rig.beginShutdown)
        world.wait(Self.drainTime) {
            gateways.count { $0.connectors.delaysShutdown(now: rig.now) } == 0
                && workers.allSatisfy(\.isDrained)
        }
        world.wait(1_000) { !workers.contains(where: \.host.leadsForOthers) }
        running.filter(rig.isServing).flatMap(rig.workers).forEach(rig.beginTurn)
        let last = workers.map { $0.host.requestCheckpoint() }
        world.wait(1_000) {
            zip(workers, last).allSatisfy { $0.host.isCovered || $0.host.metrics.checkpoints >= $1 }
        }
        stop(nodes)
    }

    func pause(_ nodes: [Int], for span: Int) {
        let running = nodes.filter { !rig.dead.contains($0) }
        paused += running
        rig.paused = Set(paused)
        world.wait(span)
        Self.release(running, from: &paused)
        rig.paused = Set(paused)
    }

    func sever(_ ways: Set<Rig.Direction>, for span: Int) {
        severed += ways
        rig.severed = Set(severed)
        world.wait(span)
        Self.release(ways, from: &severed)
        rig.severed = Set(severed)
    }

    /// Separates each of the nodes from all others.
    func cutOff(_ nodes: [Int], for span: Int) {
        let ways = nodes.flatMap {
            Fault(kind: .partition, nodes: [$0]).severed(among: rig.options.nodes)
        }
        sever(Set(ways), for: span)
    }

    private static func release<Item: Equatable>(
        _ items: some Sequence<Item>, from held: inout [Item]
    ) {
        for item in items {
            if let index = held.firstIndex(of: item) { held.remove(at: index) }
        }
    }
}
