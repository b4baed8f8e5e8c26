import Base
import KV

/// Chooses the replica set of each range and drives the range towards it, as a balancer does.
///
/// The request is sent to the current leader repeatedly, because a new leader does not know earlier
/// requests.
struct MembersDriver {
    private let nodes: [NodeID]
    private var random: SeededRandom
    /// The latest requested replica set of each range. Ranges without an entry are left unchanged.
    private var requests: [RangeID: [NodeID]] = [:]
    /// The replica set that was last sent to a leader. If it differs from the requested one, the
    /// leader may still be working on an older request.
    private var told: [RangeID: [NodeID]] = [:]
    private var isSettling = false

    /// The minimum number of voters of a range.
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
            for worker in node.process?.workers ?? [] {
                for (state, machine) in ReplicaCheck.replicas(of: worker.host) {
                    found[state.descriptor.id, default: []].append(
                        Replica(node: node.id, state: state, hasTimers: !machine.timers.isEmpty))
                }
            }
        }
        return found
    }

    /// Chooses a new replica set for a random range. Returns false if no running node has a range.
    mutating func change(_ net: ClusterNet) -> Bool {
        let ranges = replicas(net).keys.sorted()
        guard let range = ranges.randomElement(using: &random) else { return false }
        let count = voterCountMin + random.below(nodes.count + 1 - voterCountMin)
        requests[range] = Array(nodes.shuffled(using: &random).prefix(count)).sorted()
        return true
    }

    /// Gives every range a replica set that tolerates the loss of one node.
    mutating func settle(_ net: ClusterNet) {
        isSettling = nodes.count > 2
        // A range is not visible while its only node replays the split that created it.
        for range in Set(replicas(net).keys).union(requests.keys).sorted() where nodes.count > 2 {
            let count = nodes.count == 3 ? 3 : 3 + random.below(nodes.count - 2)
            requests[range] = Array(nodes.shuffled(using: &random).prefix(count)).sorted()
        }
    }

    /// Whether every range has at least three voters, all of which are running and agree on the
    /// membership.
    func canSpare(_ node: SimulatedNode, _ net: ClusterNet) -> Bool {
        replicas(net).values.allSatisfy { replicas in
            let members = replicas[0].state.members
            return !members.configuration.voters.isJoint && members.voters.count > 2
                && Set(replicas.map(\.node)).isSuperset(of: members.voters)
                && replicas.allSatisfy { $0.state.members == members }
        }
    }

    mutating func drive(_ net: ClusterNet) {
        for worker in net.alive.flatMap({ $0.process?.workers ?? [] }) {
            for range in worker.host.ranges where range.leader == worker.address {
                // The range was split off after `settle`, possibly during a membership change.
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

    /// Describes the ranges whose replicas on live nodes have not yet converged to the requested
    /// state.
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
