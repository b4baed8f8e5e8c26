import Base
import KV
import RangeSimulation
import TestKit
import Testing

@Suite("Cluster versions in a range's log")
struct VersionTests {
    private static let current = VersionRange.supported.newest
    private static let next = ClusterVersion(rawValue: current.rawValue + 1)
    private static let both = VersionRange(oldest: current, newest: next)

    private static func propose(_ number: UInt64, in version: ClusterVersion, _ rig: LeaderFixture)
    {
        let lane = LaneID(node: NodeID(2), epoch: LivenessEpoch(1), worker: WorkerIndex(0))
        rig.hear(.proposal, from: LeaderFixture.address(2)) {
            CommandEnvelope(
                range: rig.range.id, boundaryVersion: rig.range.boundaryVersion, lane: lane,
                number: number, time: WallTime(milliseconds: UInt64(version.rawValue)), count: 0
            ).encode(into: &$0)
        }
    }

    @Test("a proposal raises the range's version before its leader has heard of it, permanently")
    func proposerRaisesVersion() throws {
        let rig = LeaderFixture(.inbox, versions: Self.both)
        Self.propose(1, in: Self.current, rig)
        #expect(rig.state.version == Self.current)
        Self.propose(2, in: Self.next, rig)
        Self.propose(3, in: Self.current, rig)
        #expect(rig.state.version == Self.next)
        let row = rig.state.row.value
        let stored = try AppliedState(row.span.bytes)
        #expect(stored.version == Self.next)
    }

    @Test("a leader does not append a proposal of a version that it does not know")
    func unknownProposal() {
        let rig = LeaderFixture(.inbox)
        let index = rig.index
        Self.propose(1, in: Self.next, rig)
        #expect(rig.index == index)
    }

    @Test("a replica exits with the reason instead of applying an entry of a later version")
    func unknownEntry() async {
        let result = await #expect(
            processExitsWith: .exitCode(74), observing: [\.standardErrorContent]
        ) {
            let rig = LeaderFixture(.inbox, leader: 2)
            rig.applyNext([VersionTests.next.rawValue, 0, 0, 0, 0, 0, 0, 0, 1])
        }
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(text.contains("uses cluster version \(Self.next)"))
    }

    @Test("a node that has seen a version activated shares none with an older release")
    func overlap() {
        var own = Self.both
        #expect(own.overlaps(.supported))
        own.raiseOldest(to: Self.next)
        #expect(!own.overlaps(.supported) && !VersionRange.supported.overlaps(own))
        #expect(own.conflict(with: .supported).contains("the peer is too old"))
        #expect(VersionRange.supported.conflict(with: own).contains("this node is too old"))
    }
}
