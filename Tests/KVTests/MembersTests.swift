import Base
import KV
import Raft
import Testing

/// Step-by-step changes to a range's replica set. Each step starts from the result of the previous
/// one.
struct MembersTests {
    private static func request(_ voters: [UInt64], _ learners: [UInt64] = []) -> ReconfigureRequest
    {
        ReconfigureRequest(
            range: RangeID(store: .inbox, number: 1), voters: voters.map { NodeID($0) },
            learners: learners.map { NodeID($0) })
    }

    /// Applies changes until none is left. Returns the intermediate configurations.
    private static func run(
        _ members: inout GroupMembers, _ request: ReconfigureRequest, lost: Set<ReplicaID> = [],
        leader: UInt64 = 1
    ) throws -> [String] {
        var leader = ReplicaID(leader)
        var way: [String] = []
        for _ in 0..<10 {
            switch MembersStep.next(
                of: members, towards: request, lost: lost, leader: leader, hasLog: { _ in true })
            {
            case .done: return way
            case .wait:
                members.follow(try members.configuration.leavingJoint(), newcomers: [])
            case .preferLeader:
                Issue.record("unexpected step: the request names no preferred leader")
            case .handOver(let heir):
                leader = heir
                way.append("leader \(heir)")
            case .change(let change):
                let changed = try members.configuration.applying(change)
                members.follow(changed, newcomers: GroupMembers.newcomers(of: change))
                way.append(changed.description)
            }
        }
        Issue.record("reconfiguration did not finish: \(way)")
        return way
    }

    @Test("a node joins as a learner, and votes once it has the log")
    func joins() throws {
        var members = GroupMembers(voters: [NodeID(1)])
        #expect(
            try Self.run(&members, Self.request([1, 2])) == [
                "voters=(1) learners=(2)", "voters=(1 2)",
            ])
        #expect(members.voters == [NodeID(1), NodeID(2)])
        let waiting = GroupMembers(voters: [NodeID(1)], learners: [NodeID(2)])
        let step = MembersStep.next(
            of: waiting, towards: Self.request([1, 2]), lost: [], leader: ReplicaID(1),
            hasLog: { _ in false })
        #expect(step == .wait)
    }

    @Test("an outgoing voter's vote is needed until the configuration change completes")
    func goes() {
        var members = GroupMembers(voters: [NodeID(1)], learners: [NodeID(2)])
        members.configuration.voters = JointQuorum(
            incoming: ReplicaSet([ReplicaID(2)]), outgoing: ReplicaSet([ReplicaID(1)]))
        #expect(members.needsVote(of: NodeID(1)) && members.needsVote(of: NodeID(2)))
        members.configuration.voters.outgoing = ReplicaSet()
        #expect(!members.needsVote(of: NodeID(1)) && members.needsVote(of: NodeID(2)))
    }

    @Test("a node replaces another in one step, and an outgoing leader transfers leadership first")
    func replaces() throws {
        var members = GroupMembers(voters: [NodeID(1), NodeID(2), NodeID(3)])
        #expect(
            try Self.run(&members, Self.request([2, 3, 4])) == [
                "voters=(1 2 3) learners=(4)", "leader 2",
                "voters=(2 3 4)&&(1 2 3) autoleave",
            ])
        #expect(members.nodes.map(\.node) == [NodeID(2), NodeID(3), NodeID(4)])
    }

    @Test("no voter is removed while the remaining voters could not elect a leader")
    func staysAble() throws {
        let members = GroupMembers(voters: (1...5).map { NodeID($0) })
        func step(_ able: [UInt64]) -> MembersStep {
            MembersStep.next(
                of: members, towards: Self.request([1, 2, 3, 5]), lost: [], leader: ReplicaID(2),
                hasLog: { able.contains($0.rawValue) })
        }
        #expect(step([2, 4, 5]) == .wait)
        let change = ConfigurationChange([ReplicaChange(.remove, ReplicaID(4))])
        #expect(step([1, 2, 5]) == .change(change))
    }

    @Test(
        "once the members match the request, leadership moves to the preferred node if it is able")
    func favours() {
        let members = GroupMembers(voters: (1...3).map { NodeID($0) })
        var request = Self.request([1, 2, 3])
        request.leader = NodeID(3)
        func step(leader: UInt64, able: [UInt64]) -> MembersStep {
            MembersStep.next(
                of: members, towards: request, lost: [], leader: ReplicaID(leader),
                hasLog: { able.contains($0.rawValue) })
        }
        #expect(step(leader: 1, able: [1, 2, 3]) == .preferLeader(ReplicaID(3)))
        #expect(step(leader: 1, able: [1, 2]) == .done)
        #expect(step(leader: 3, able: [1, 2, 3]) == .done)
        request.learners = [NodeID(4)]
        #expect(step(leader: 1, able: [1, 2, 3]) != .preferLeader(ReplicaID(3)))
    }

    @Test("a replica ID is never reused, even after its node has left")
    func neverReused() throws {
        var members = GroupMembers(voters: [NodeID(1), NodeID(2)])
        _ = try Self.run(&members, Self.request([1]))
        _ = try Self.run(&members, Self.request([1, 2]))
        #expect(members.replica(on: NodeID(2)) == ReplicaID(3))
        _ = try Self.run(&members, Self.request([1, 2]), lost: [ReplicaID(3)])
        #expect(members.replica(on: NodeID(2)) == ReplicaID(4))
        #expect(members.lastReplica == ReplicaID(4))
    }

    @Test("members round-trip, and the previous release's encoding is decoded")
    func bytes() throws {
        var members = GroupMembers(voters: [NodeID(1), NodeID(2)], learners: [NodeID(9)])
        _ = try Self.run(&members, Self.request([1, 9]))
        let text = FormatTests.hex { members.encode(into: &$0) }
        let sets = "0002" + "0000000000000001" + "0000000000000003" + "0000" + "0000" + "0000"
        let nodes =
            "0002" + "0000000000000001" + "0000000000000001" + "0000000000000003"
            + "0000000000000009" + "00"
        #expect(text == "02" + nodes + sets + "0000000000000003")
        for isOld in [false, true] {
            var writer = ByteWriter()
            members.encode(into: &writer)
            var bytes = writer.array
            if isOld { bytes = [1] + bytes.dropFirst().dropLast(8) }
            var reader = ByteReader(bytes.span.bytes)
            let read = try GroupMembers(bytes.span.bytes, reader: &reader)
            #expect(read == members && reader.isAtEnd)
        }
    }
}
