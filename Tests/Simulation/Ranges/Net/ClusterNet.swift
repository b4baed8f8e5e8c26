import Base
import KV

/// Simulates nodes, their disks and the network between them on one thread, in steps of one
/// millisecond.
///
/// Deterministic for a given seed. `ClusterRun` decides which faults to inject.
package final class ClusterNet {
    package let nodes: [SimulatedNode]
    let network: SimulatedNetwork
    package private(set) var step = 0
    private var random: SeededRandom
    /// The invariant violations found so far.
    var faults: [String] = []

    package init(
        nodes count: Int, voters: Int, workers: Int, ranges: Int, seed: UInt64,
        hasLargeEntries: Bool = false
    ) {
        var random = SeededRandom(seed: seed)
        network = SimulatedNetwork(seed: random.next())
        let ids = (1...count).map { NodeID(UInt64($0)) }
        nodes = ids.map {
            SimulatedNode(
                id: $0, workers: workers, seed: random.next(), hasLargeEntries: hasLargeEntries)
        }
        self.random = random
        for node in nodes {
            var list = RangeMap.initialRanges(
                store: Self.store, count: ranges, node: node.id, workers: workers)
            for position in list.indices {
                list[position].voters = (0..<voters).map { ids[(position + $0) % count] }.sorted()
            }
            node.format(list.filter { $0.voters.contains(node.id) })
        }
        for node in nodes { start(node) }
    }

    var alive: [SimulatedNode] { nodes.filter { $0.process != nil } }

    func start(_ node: SimulatedNode) {
        if let fault = node.start() { faults.append(fault) }
        fenceEndedEpochs()
    }

    /// Tells every range to fence the earlier epochs of each restarted node. A range that currently
    /// has no leader misses the request.
    func fenceEndedEpochs() {
        for node in nodes where node.epoch > 1 {
            for worker in alive.flatMap({ $0.process?.workers ?? [] }) {
                worker.host.fence(node.id, through: LivenessEpoch(node.epoch - 1))
            }
        }
    }

    /// Sends the range map of one random node to another, as gossip does.
    private func gossip() {
        guard let sender = alive.randomElement(using: &random),
            let listener = alive.randomElement(using: &random), sender !== listener,
            !network.isPartitioned(listener.id, from: sender.id)
        else { return }
        let known = sender.process?.workers.first?.host.map.all ?? []
        listener.process?.hear(known)
    }

    /// Advances every running event loop by one millisecond.
    func turn() {
        step += 1
        if step % 10 == 0 { gossip() }
        for flight in network.arrivals(at: step) {
            nodes.first { $0.id == flight.to.node }?.process?.deliver(flight)
        }
        for node in nodes {
            node.passStep()
            guard node.pausedUntil <= step, let process = node.process else { continue }
            process.turn(at: step, network, &random)
            do throws(StoreError) {
                try process.write(at: step)
            } catch {
                // A simulated disk fails only on power loss.
                node.stop(losesPower: true)
            }
        }
    }
}

extension ClusterNet {
    /// Not `inbox`, because inbox ranges respond only after an owner resync, and this simulation
    /// has no sessions.
    static let store = StoreKind.retain

    /// The workload's key with this number. The keys are spread over the whole key space.
    static func key(_ number: Int) -> [UInt8] {
        let (tenant, id) = (Array("acme".utf8), Array("client-\(number)".utf8))
        var writer = ByteWriter()
        writer.append(bigEndian: KeySchema.bucket(tenant: tenant, id: id))
        writer.append(keyString: tenant)
        writer.append(keyString: id)
        return writer.array
    }
}
