import Base
import Cluster

/// One gossip simulation, derived from a seed. Nodes join, are killed, restart at new addresses,
/// pause, are partitioned and leave, under packet loss and clock skew. Then all faults are healed.
/// Every running node must then list exactly the running nodes, with the right addresses and
/// metadata.
package struct GossipRun {
    /// The faults and other events that a run injects.
    enum Disturbance: Int, CaseIterable {
        case kill, restart, pause, leave, cutInTwo, cutOneWay, bridge, heal, loss, metadataEntry
    }

    package let seed: UInt64
    package let count: Int
    package private(set) var failures: [String] = []
    private var happened = [Int](repeating: 0, count: Disturbance.allCases.count)
    private let net: GossipNet
    /// The time from the end of the faults until all views converged.
    package private(set) var healing = Duration.zero
    private static let seedCount = 3

    package init(seed: UInt64, count: Int? = nil) {
        self.seed = seed
        var random = SeededRandom(seed: seed)
        self.count = count ?? 2 + random.below(30)
        net = GossipNet(seed: random.next(), count: self.count)
    }

    /// A one-line summary of the run, followed by its failures.
    package var text: String {
        let counts = Disturbance.allCases.map { "\($0) \(happened[$0.rawValue])" }
        return "seed \(seed): \(count) nodes, \(counts.joined(separator: ", ")), "
            + "healed in \(healing.nanoseconds / 1_000_000) ms"
            + failures.map { "\n  \($0)" }.joined()
    }

    package mutating func run() -> Self {
        for index in 0..<count {
            net.members[index].clockOffset = Int64(net.random.below(1_200_000)) - 600_000
            net.setMetadataEntry(index, "place", [UInt8(index & 255)])
            start(index)
            net.run(for: .milliseconds(Int64(net.random.below(300))))
        }
        net.run(for: .seconds(5))
        for _ in 0..<(10 + net.random.below(20)) {
            disturb()
            net.run(for: .milliseconds(Int64(net.random.below(8_000))))
        }
        heal()
        return self
    }

    private func start(_ index: Int) {
        net.start(index, seeds: Array(0..<min(Self.seedCount, count)))
    }

    private mutating func disturb() {
        guard let kind = Disturbance(rawValue: net.random.below(happened.count)) else { return }
        happened[kind.rawValue] += 1
        let index = net.random.below(count)
        let border = net.random.below(count + 1)
        switch kind {
        case .kill: net.kill(index)
        case .restart: start(index)
        case .pause:
            if net.members[index].isRunning {
                net.pause(index, for: .milliseconds(Int64(net.random.below(20_000))))
            }
        case .leave: if net.members[index].isRunning { net.leave(index) }
        case .cutInTwo: net.isCut = { ($0 < border) != ($1 < border) }
        case .cutOneWay: net.isCut = { $0 < border && $1 >= border }
        // The two halves can reach each other only through one node.
        case .bridge: net.isCut = { ($0 < border) != ($1 < border) && $0 != index && $1 != index }
        case .heal: net.isCut = { _, _ in false }
        case .loss: net.lossPermille = net.random.below(200)
        case .metadataEntry: net.setMetadataEntry(index, "load", [UInt8(net.random.below(256))])
        }
    }

    private mutating func heal() {
        net.isCut = { _, _ in false }
        net.lossPermille = 0
        // Restart the seed nodes, so that a node that knows no other member can find the cluster.
        for index in 0..<min(Self.seedCount, count) where !net.members[index].isRunning {
            start(index)
        }
        let start = net.now
        let isOne = net.run(for: .seconds(300)) { net.firstDifference() == nil }
        healing = net.now - start
        if !isOne { failures.append("views did not converge: \(net.firstDifference() ?? "")") }
        net.viewChanges = []
        net.run(for: .seconds(60))
        // Without faults, no member may be declared dead.
        for viewChange in net.viewChanges where viewChange.state == .dead {
            failures.append("node \(viewChange.node.rawValue) was declared dead without any fault")
        }
        if let difference = net.firstDifference() {
            failures.append("views diverged after healing: \(difference)")
        }
    }
}

extension GossipNet {
    /// Describes the first error in any running node's view of the members, or returns nil if all
    /// views are correct.
    package func firstDifference() -> String? {
        let running = members.indices.filter { members[$0].isRunning }
        for observer in running {
            guard let machine = members[observer].machine else { continue }
            if machine.presentCount != running.count {
                return "node \(observer) sees \(machine.presentCount) of \(running.count) members"
            }
            for index in running {
                let truth = members[index]
                guard let member = machine.member(truth.node), member.state == .alive,
                    member.address == truth.address, member.epoch == truth.epoch
                else { return "node \(observer) has a stale view of node \(index)" }
                for (name, value) in truth.metadata where member.metadataEntry(name) != value {
                    return "node \(observer) lacks metadata \(name) of node \(index)"
                }
            }
        }
        return nil
    }
}
