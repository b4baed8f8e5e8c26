import Base
import KV

/// Checks that all replicas of a range have the same state at the same log index, in memory and on
/// disk, and across restarts. Also checks that a term has only one leader.
struct ReplicaCheck {
    private struct Position: Hashable {
        var range: RangeID
        var index: UInt64
    }

    private struct RangeTerm: Hashable {
        var range: RangeID
        var term: UInt64
    }

    /// A replica in one node epoch at one log index. Each is compared only once.
    private struct Observation: Hashable {
        var position: Position
        var node: NodeID
        var epoch: UInt64
    }

    private var digests: [Position: (node: NodeID, digest: UInt64)] = [:]
    private var observations: Set<Observation> = []
    private var leaders: [RangeTerm: NodeID] = [:]
    private(set) var faults: [String] = []
    /// The number of comparisons with another replica, or with the same replica before a restart.
    private(set) var comparedCount = 0
    /// The number of (range, term) pairs that had a leader.
    var electionCount: Int { leaders.count }

    mutating func look(at node: SimulatedNode) {
        for worker in node.process?.workers ?? [] {
            for (state, machine) in Self.replicas(of: worker.host) {
                let position = Position(range: state.descriptor.id, index: state.logIndex)
                let observation = Observation(position: position, node: node.id, epoch: node.epoch)
                if observations.insert(observation).inserted {
                    compare(state, machine, position, node.id)
                }
                if state.descriptor.leader == worker.address {
                    recordLeader(state.descriptor, node.id)
                }
            }
        }
    }

    static func replicas(of host: RangeHost) -> [(state: AppliedState, machine: JournalMachine)] {
        var machines: [JournalMachine] = []
        host.forEachMachine { _, machine in
            if let journal = machine as? JournalMachine { machines.append(journal) }
        }
        return Array(zip(host.states, machines))
    }

    private mutating func compare(
        _ state: AppliedState, _ machine: JournalMachine, _ position: Position, _ node: NodeID
    ) {
        let digest = Self.digest(state, machine)
        guard let known = digests[position] else {
            digests[position] = (node, digest)
            return
        }
        comparedCount += 1
        if known.digest != digest {
            faults.append(
                "\(position.range) differs at entry \(position.index) on \(known.node) and \(node)")
            digests[position] = (node, digest)
        }
    }

    private mutating func recordLeader(_ range: RangeDescriptor, _ node: NodeID) {
        let rangeTerm = RangeTerm(range: range.id, term: range.leaderTerm)
        let leader = leaders[rangeTerm] ?? node
        leaders[rangeTerm] = leader
        if leader != node {
            faults.append("\(range.id) had two leaders in term \(range.leaderTerm)")
        }
    }

    /// A digest of all replicated state.
    private static func digest(_ state: AppliedState, _ machine: JournalMachine) -> UInt64 {
        var writer = ByteWriter(capacity: 4_096)
        writer.append(state.summary)
        writer.append(bigEndian: state.appliedIndex)
        writer.append(bigEndian: state.time.milliseconds)
        writer.append(bigEndian: state.descriptor.boundaryVersion)
        for boundary in [state.descriptor.bounds.start, state.descriptor.bounds.end ?? []] {
            writer.append(lengthPrefixed32: boundary.span.bytes)
        }
        state.members.encode(into: &writer)
        state.lanes.encode(into: &writer)
        state.history.encode(into: &writer)
        var sum = BucketHash.hash(writer.bytes)
        for (key, list) in machine.lists {
            var row = ByteWriter(capacity: 64)
            row.append(key)
            for number in list { row.append(bigEndian: number) }
            sum &+= BucketHash.hash(row.bytes)
        }
        for timer in machine.timers { sum &+= BucketHash.hash(timer.row) }
        return sum
    }
}
