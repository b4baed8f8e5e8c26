import Base
import Broker
import KV
import Policy
import Testing

@Suite("Events about the cluster's members and quorum")
struct ClusterEventTests {
    /// A watch on one other node, which is running in epoch 1.
    private struct Peer {
        private static let id = NodeID(2)
        private var watch = MembershipWatch()
        private var entry = NodeRegistry.Node()
        var announcedStop: LivenessEpoch?

        init(isLinked: Bool = true) {
            if isLinked { watch.recordLink(to: Self.id, LivenessEpoch(1)) }
            let events = change {
                $0.name = "b"
                $0.epoch = LivenessEpoch(1)
                $0.isOver = false
            }
            #expect(events.isEmpty)
        }

        mutating func change(_ body: (inout NodeRegistry.Node) -> Void) -> [ClusterEvent] {
            body(&entry)
            let stop = announcedStop
            let events = watch.review([Self.id: entry]) { _ in stop }
            let repeated = watch.review([Self.id: entry]) { _ in stop }
            #expect(repeated.isEmpty)
            return events
        }
    }

    private let member = ClusterEvent.Member(id: 2, name: "b", address: "")

    @Test("[event nodeDown, nodeBack] a restart before the failure is detected is reported")
    func fastRestart() {
        var peer = Peer()
        let events = peer.change { $0.epoch = LivenessEpoch(2) }
        #expect(events == [.down(member, .restarted), .back(member)])
    }

    @Test("[event nodeStopping] an announced stop excuses the end of that epoch only")
    func announcedStop() {
        var peer = Peer()
        peer.announcedStop = LivenessEpoch(1)
        let restart = peer.change { $0.epoch = LivenessEpoch(2) }
        #expect(restart == [.stopping(member), .back(member)])
        let crash = peer.change { $0.isOver = true }
        #expect(crash == [.down(member, .silent)])
    }

    @Test("a restart of the whole cluster is not reported as a crash")
    func clusterRestart() {
        var early = Peer(isLinked: false)
        let back = early.change { $0.epoch = LivenessEpoch(2) }
        #expect(back == [.back(member)])
        var late = Peer(isLinked: false)
        let absent = late.change { $0.isOver = true }
        #expect(absent == [.down(member, .absent)])
    }

    @Test("[event nodeLeaving, nodeEvicted] a node that dies while it leaves is evicted")
    func diesWhileLeaving() {
        var peer = Peer()
        var events = peer.change { $0.standing = .leaves }
        events += peer.change { $0.isOver = true }
        events += peer.change { $0.standing = .gone }
        #expect(events == [.leaving(member), .down(member, .silent), .evicted(member)])
    }

    @Test("[event nodeJoined] a node is reported when it first registers its name")
    func joins() {
        var watch = MembershipWatch()
        var entry = NodeRegistry.Node()
        entry.name = "b"
        _ = watch.review([:]) { _ in nil }
        let events = watch.review([NodeID(2): entry]) { _ in nil }
        #expect(events == [.joined(member)])
    }

    @Test("[event nodeDrained, nodeUndrained, nodeLeft] each step of an operator is reported")
    func drainsAndLeaves() {
        var peer = Peer()
        var events = peer.change { $0.isDrained = true }
        events += peer.change { $0.isDrained = false }
        #expect(events == [.drained(member), .undrained(member)])
        _ = peer.change { $0.standing = .leaves }
        let left = peer.change { $0.standing = .gone }
        #expect(left == [.left(member)])
    }

    /// Reviews once per character, a second apart. `L` is a second with a lease, `-` one without,
    /// `x` one without a lease or a reachable majority, and `D` one with a lease in which another
    /// range has too many dead voters. The result has `!` for lost and `+` for regained.
    @Test(
        "[event quorumLost, quorumRegained] a loss is reported once, not at a start or election",
        arguments: [
            ("xxxxL", "     "), ("L----L", "      "), ("LxxxxLL", "  !  + "),
            ("L----------L", "          !+"), ("DLL", "   "), ("LDDDL", "  ! +"),
        ])
    func quorum(seconds: String, expected: String) {
        var watch = QuorumWatch()
        var now = Instant(nanoseconds: 5_000_000_000)
        var seen = ""
        for second in seconds {
            now = now + .seconds(1)
            if second == "L" || second == "D" { watch.recordLease() }
            switch watch.review(
                reachesMajority: second != "x", hasDeadMajority: second == "D", now: now)
            {
            case nil: seen += " "
            case .lost: seen += "!"
            case .regained: seen += "+"
            }
        }
        #expect(seen == expected)
    }
}
