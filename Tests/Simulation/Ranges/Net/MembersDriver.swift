import Base
import KV

/// Says which nodes are to replicate which range, and sees to it: what a balancer does.
///
/// It tells whoever leads, again and again: leaders change, and the next one knows of nothing.
struct MembersDriver {
    private let nodes: [NodeID]
    private var random: SeededRandom
    /// The last word on each range; others stay as they are.
    private var requests: [RangeID: [NodeID]] = [:]
    /// What a leader was told last: unless that is the wish, it may still go after an older one.
    private var told: [RangeID: [NodeID]] = [:]
    private var isSettling = false

    /// Voters of a range, at least.
    private let voterCountMin: Int

    init(nodes: [NodeID], voterCountMin: Int, seed: UInt64) {
        self.nodes = nodes
        self.voterCountMin = voterCountMin
        random = SeededRandom(seed: seed)
    }

    private struct Replica {
        var node: NodeID
        var state: AppliedState
        var hasTimers: Bool
    }

    private func replicas(_ net: ClusterNet) -> [RangeID: [Replica]] {
        var found: [RangeID: [Replica]] = [:]
        for node in net.alive {
            for worker in node.life?.workers ?? [] {
                for (state, machine) in ReplicaCheck.replicas(of: worker.host) {
                    found[state.descriptor.id, default: []].append(
                        Replica(node: node.id, state: state, hasTimers: !machine.timers.isEmpty))
                }
            }
        }
        return found
    }

    /// Other nodes for one range. False if there is none yet.
    mutating func change(_ net: ClusterNet) -> Bool {
        let ranges = replicas(net).keys.sorted()
        guard let range = ranges.randomElement(using: &random) else { return false }
        let count = voterCountMin + random.below(nodes.count + 1 - voterCountMin)
        requests[range] = Array(nodes.shuffled(using: &random).prefix(count)).sorted()
        return true
    }

    /// From now on every range is where the loss of one node does no harm.
    mutating func settle(_ net: ClusterNet) {
        isSettling = nodes.count > 2
        for range in replicas(net).keys.sorted() where nodes.count > 2 {
            let count = nodes.count == 3 ? 3 : 3 + random.below(nodes.count - 2)
            requests[range] = Array(nodes.shuffled(using: &random).prefix(count)).sorted()
        }
    }

    /// Whether each range has three voters, all of which have everything.
    func canSpare(_ node: SimulatedNode, _ net: ClusterNet) -> Bool {
        replicas(net).values.allSatisfy { replicas in
            let members = replicas[0].state.members
            return !members.configuration.voters.isJoint && members.voters.count > 2
                && Set(replicas.map(\.node)).isSuperset(of: members.voters)
                && replicas.allSatisfy { $0.state.members == members }
        }
    }

    mutating func drive(_ net: ClusterNet) {
        for worker in net.alive.flatMap({ $0.life?.workers ?? [] }) {
            for range in worker.host.ranges where range.leader == worker.address {
                // Cut off since, perhaps in the middle of a change.
                if isSettling, requests[range.id] == nil {
                    requests[range.id] = Array(nodes.prefix(3))
                }
                guard let request = requests[range.id],
                    request != range.voters.sorted() || !range.learners.isEmpty
                        || told[range.id] != request
                else { continue }
                told[range.id] = request
                _ = worker.host.replicate(range.id, on: request)
            }
        }
    }

    /// What is not yet as it is to be on the nodes that live.
    func differences(_ net: ClusterNet) -> [String] {
        let alive = Set(net.alive.map(\.id))
        var found: [String] = []
        let all = replicas(net)
        for range in all.keys.sorted() {
            let replicas = all[range] ?? []
            guard let last = replicas.max(by: { $0.state.logIndex < $1.state.logIndex })
            else { continue }
            let members = last.state.members
            let expected = Set(requests[range] ?? members.voters)
            let matchesRequest =
                Set(members.voters) == expected && members.learners.isEmpty
                && !members.configuration.voters.isJoint
            let areAllThere = Set(replicas.map(\.node)) == expected.intersection(alive)
            let areEqual = replicas.allSatisfy {
                $0.state.logIndex == last.state.logIndex && !$0.hasTimers
            }
            if matchesRequest, areAllThere, areEqual { continue }
            let addresses = replicas.map {
                "\($0.node) at \($0.state.logIndex)\($0.hasTimers ? " with timers" : "")"
            }
            found.append(
                "\(range), requested on \(expected.sorted()), is \(members.configuration), with "
                    + addresses.joined(separator: ", "))
        }
        return found
    }
}
