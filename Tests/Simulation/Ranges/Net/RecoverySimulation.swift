import Base
import KV

/// One run in which nodes are destroyed during traffic, splits and membership changes. An operator
/// then recovers the cluster from the surviving nodes.
///
/// The run checks that:
/// - Everything that a survivor had applied is kept.
/// - Replicas never diverge.
/// - Every range accepts commands again.
/// - A rejected request, or one that does not accept data loss, changes nothing.
/// - Ranges that still have a quorum are not changed.
package final class RecoverySimulation {
    private static let keyCount = 24
    private let net: ClusterNet
    private let workload: ClusterWorkload
    private var random: SeededRandom
    private var check = ReplicaCheck()
    private let lost: Set<NodeID>
    private let strands: Bool
    private var response: RecoveryResponse?
    private var failures: [String] = []
    /// The ranges that nodes have reported as recovered.
    package private(set) var recovered: [RangeID] = []

    /// If `strands` is true, one range is moved so that all its replicas are on the nodes that will
    /// be lost.
    package init(nodes: Int, lost count: Int, strands: Bool = false, seed: UInt64) {
        self.strands = strands
        random = SeededRandom(seed: seed)
        net = ClusterNet(
            nodes: nodes, voters: nodes == 2 ? 1 : 3, workers: 1 + random.below(2), ranges: 3,
            seed: random.next())
        workload = ClusterWorkload(keys: Self.keyCount, seed: random.next())
        lost = Set(net.nodes.map(\.id).shuffled(using: &random).prefix(count))
    }

    /// Returns the failures.
    package func run() -> [String] {
        live()
        destroy()
        let before = replicas.map(\.machine.lists)
        let ranges = Set(replicas.map(\.state.descriptor.id))
        let sound = ranges.filter(isHealthy)
        checkRejectedRequests(sparing: sound)
        recover()
        expect(sound.isDisjoint(with: recovered), "a range with a quorum was recovered")
        checkProgress()
        let after = replicas.map(\.machine.lists).reduce(into: [[UInt8]: [UInt64]]()) {
            $0.merge($1) { $0.count > $1.count ? $0 : $1 }
        }
        for (key, list) in before.joined() {
            expect((after[key] ?? []).starts(with: list), "a survivor's applied data is lost")
        }
        expect(ranges.isSubset(of: replicas.map(\.state.descriptor.id)), "a range has vanished")
        let coverage = Coverage(replicas: replicas.map(\.state.descriptor))
        expect(coverage.superseded.isEmpty, "ranges overlap")
        let count = recovered.count
        expect(ask(lost, accepts: true)?.ranges == [], "ranges are left to recover")
        pass(300)
        expect(recovered.count == count, "a repeated request has recovered a range")
        return failures + net.faults + check.faults
    }

    // MARK: Before the recovery

    private func live() {
        for _ in 0..<4 {
            pass(150)
            for worker in workers { for range in worker.host.ranges { move(range.id, worker) } }
        }
        if strands { pass(800) }
        expect(ask(lost, accepts: true)?.verdict == .heard, "live nodes were accepted as lost")
        net.network.lossPercent = random.below(20)
        let steps = 150 + random.below(200)
        for step in 0..<steps {
            let node = net.nodes[random.below(net.nodes.count)]
            guard let worker = node.process?.workers.randomElement(using: &random) else { continue }
            if random.chance(percent: 40) {
                workload.propose(node, worker, key: step % Self.keyCount)
            }
            if let range = worker.host.ranges.randomElement(using: &random) {
                if random.chance(percent: 15) { move(range.id, worker) }
                if random.chance(percent: 2) { _ = worker.host.splitInMiddle(range.id) }
            }
            // Make the survivors lag behind by different amounts.
            if steps - step < 100, !lost.contains(node.id), random.chance(percent: 3) {
                for other in net.nodes { net.network.part(node.id, from: other.id) }
            }
            pass(1)
        }
    }

    /// Gives a range new voters. In a five-node cluster, one node has no replica of some ranges.
    private func move(_ range: RangeID, _ worker: NodeProcess.Worker) {
        if strands, range.number == 2 {
            _ = worker.host.replicate(range, on: lost.sorted())
            return
        }
        let all = net.nodes.map(\.id).prefix(range.number % 2 == 0 ? 4 : 5).shuffled(using: &random)
        let count = all.count == 2 || random.chance(percent: 20) ? 1 : 3
        _ = worker.host.replicate(
            range, on: Array(all.prefix(count)), learners: Array(all.dropFirst(count)))
    }

    private func destroy() {
        for node in net.nodes where lost.contains(node.id) { node.stop(losesPower: true) }
        pass(10)
        net.network.joinAll()
        net.calm()
        for node in net.alive where random.chance(percent: 30) { restart(node) }
        pass(600)
    }

    // MARK: The operator

    private func checkRejectedRequests(sparing sound: Set<RangeID>) {
        let few = Set(lost.sorted().dropFirst())
        expect(ask(few, accepts: true)?.verdict == .silent, "an unreachable node was missed")
        let many = lost.union([NodeID(99)])
        expect(ask(many, accepts: true)?.verdict == .unknown, "an unknown node was accepted")
        let plan = ask(lost, accepts: false)
        expect(plan?.verdict == .possible, "the dry run returned \(String(describing: plan))")
        expect(!strands || plan?.lostSpans.isEmpty == false, "no keys are listed as lost")
        expect(sound.isDisjoint(with: plan?.ranges ?? []), "a range with a quorum is listed")
        pass(300)
        expect(recovered.isEmpty, "a range was recovered without accepting data loss")
    }

    private func recover() {
        net.network.lossPercent = random.below(10)
        net.network.repeatPercent = random.below(30)
        for _ in 0..<random.below(3) {
            _ = ask(lost, accepts: true)
            let count = recovered.count
            for _ in 0..<random.below(600) where recovered.count == count { pass(1) }
            pass(random.below(random.chance(percent: 50) ? 4 : 250))
            for node in net.alive where random.chance(percent: 50) { restart(node) }
        }
        net.network.lossPercent = 0
        // An earlier request may still restart the node that receives this one.
        for _ in 0..<3 where response?.verdict != .possible || !isRecovered {
            _ = ask(lost, accepts: true)
            for _ in 0..<60 where !isRecovered { pass(100) }
        }
        pass(1_300)
        for _ in 0..<30 where !isRecovered { pass(100) }
        let states = replicas.map(\.state).map {
            "\($0.descriptor.id.number) at \($0.logIndex) \($0.members.configuration)"
        }
        expect(isRecovered, "not recovered: \(states)")
    }

    private func checkProgress() {
        var tokens: [UInt64] = []
        for node in net.alive {
            for key in 0..<Self.keyCount {
                guard let worker = node.process?.workers.last else { continue }
                tokens.append(workload.propose(node, worker, key: key) ?? 0)
            }
        }
        var isDone: Bool { tokens.allSatisfy { workload.done[$0] != nil } && isRecovered }
        for _ in 0..<150 where !isDone { pass(100) }
        expect(isDone, "commands do not complete after the recovery")
        for node in net.alive { check.look(at: node) }
    }

    private func ask(_ nodes: Set<NodeID>, accepts: Bool) -> RecoveryResponse? {
        let asked = net.alive.filter { !lost.contains($0.id) }.randomElement(using: &random)
        guard let process = asked?.process, let worker = process.workers.first else { return nil }
        let request = RecoveryRequest(lost: nodes, acceptsDataLoss: accepts)
        sendNodeRegistry(process, worker)
        worker.sendBuffer.send(.recovery, to: process.consensus.address) {
            RecoveryMessage.request(1, request).encode(into: &$0)
        }
        response = nil
        for _ in 0..<1_000 where response == nil { pass(1) }
        return response
    }

    /// Sends the node registry in place of the `system` range, which these nodes do not have.
    private func sendNodeRegistry(_ process: NodeProcess, _ worker: NodeProcess.Worker) {
        var nodeRegistry = NodeRegistry()
        for node in net.nodes { nodeRegistry.restore(node.id, NodeRegistry.Node()) }
        worker.sendBuffer.send(.nodeRegistry, to: process.consensus.address) {
            nodeRegistry.encode(into: &$0)
        }
    }

    // MARK: The nodes

    private func pass(_ steps: Int) {
        for _ in 0..<steps {
            net.turn()
            for node in net.alive {
                if net.step % 25 == 0, !lost.contains(node.id) { check.look(at: node) }
                for worker in node.process?.workers ?? [] {
                    workload.take(from: worker)
                    for update in worker.recoveryUpdate { take(update, node) }
                    worker.recoveryUpdate = []
                }
            }
        }
    }

    private func take(_ update: RecoveryMessage, _ node: SimulatedNode) {
        if case .response(_, let found) = update { response = found }
        if case .recovered(let range, _) = update { recovered.append(range) }
        if update == .ended { restart(node) }
    }

    private func restart(_ node: SimulatedNode) {
        expect(node.process?.damagedFrames == 0, "frames could not be parsed")
        node.stop(losesPower: random.chance(percent: 50))
        net.start(node)
    }

    private var workers: [NodeProcess.Worker] { net.alive.flatMap { $0.process?.workers ?? [] } }

    private var replicas: [(state: AppliedState, machine: JournalMachine)] {
        workers.flatMap { ReplicaCheck.replicas(of: $0.host) }
    }

    private func holds(_ key: [UInt8]) -> Bool {
        workers.contains { $0.host.ranges.contains { $0.bounds.contains(key) } }
    }

    private var isRecovered: Bool {
        Set(replicas.map(\.state.descriptor.id)).allSatisfy(isHealthy)
            && (0..<Self.keyCount).allSatisfy { holds(ClusterNet.key($0)) }
    }

    /// Whether the range has a leader and a quorum, and all its surviving members are up to date.
    private func isHealthy(_ range: RangeID) -> Bool {
        let states = workers.flatMap { worker in
            worker.host.states.filter { $0.descriptor.id == range }.map { (worker.address, $0) }
        }
        guard let led = states.first(where: { $1.descriptor.leader == $0 })?.1 else { return false }
        let level = states.filter { $1.logIndex == led.logIndex }.map(\.0.node)
        let voters = led.members.voters
        return !led.members.configuration.voters.isJoint
            && 2 * voters.count(where: lost.contains) < voters.count
            && led.members.nodes.allSatisfy { lost.contains($0.node) || level.contains($0.node) }
    }

    private func expect(_ holds: Bool, _ failure: String) {
        if !holds { failures.append("step \(net.step): \(failure)") }
    }
}
