import Base
import KV
import NodeAPI
import Simulation
import Testing

@Suite("Admin requests that split ranges and change voters")
struct ScalingRequestTests {
    private static let first = RangeID(store: .inbox, number: 1)
    private let rig: Rig
    private let admin: RigAdminClient

    /// Three nodes with two workers each.
    init() {
        var options = RigOptions()
        options.nodes = 3
        options.workers = 2
        options.rangesPerStore = 2
        let rig = Rig(seed: 5, options)
        self.rig = rig
        admin = RigAdminClient(rig)
        #expect(rig.run(20_000) { (0..<3).allSatisfy(rig.isServing) })
    }

    private func inboxRanges(at worker: Int = 0) -> [AdminRange] {
        let status = admin.fetch(worker: worker) { $0.status($1) }
        return (status?.ranges ?? []).filter { $0.id.store == .inbox }
    }

    private func index(of address: WorkerAddress) -> Int? {
        rig.rigWorkers.firstIndex { $0.worker.address == address }
    }

    private var leader: Int? {
        rig.rigWorkers.firstIndex { $0.worker.host.isLeading(.inbox, at: []) }
    }

    /// Sends a change through the first worker of a node, and follows at most two redirects.
    private func change(_ change: AdminRangeChange, at node: Int) -> RangeChangeOutcome? {
        var target = 2 * node
        for _ in 0..<3 {
            let response = admin.ask(
                .changeRange(Self.first, change), worker: target,
                at: target / 2 == node ? nil : 2 * node)
            guard case .rangeChange(let outcome) = response else { return nil }
            guard case .notLeader(let leader?) = outcome, let next = index(of: leader) else {
                return outcome
            }
            target = next
        }
        return nil
    }

    @Test("a split reaches the leader from every node, and the list shows the new boundaries")
    func split() {
        for node in 0..<3 {
            let key = [UInt8(3 - node), 0]
            let outcome = change(.split(near: key, boundaryVersion: UInt64(node + 1)), at: node)
            guard case .split(let upper, key) = outcome else {
                Issue.record("\(String(describing: outcome))")
                return
            }
            #expect(rig.run { rig.rigWorkers[0].worker.client.map[.inbox].count == node + 3 })
            let ranges = inboxRanges()
            #expect(ranges.prefix(2).map(\.id) == [Self.first, upper])
            #expect(ranges.first?.bounds == KeyBounds(start: [], end: key))
        }
        #expect(change(.split(near: [1, 0], boundaryVersion: nil), at: 0) == .invalidKey)
        #expect(
            change(.split(near: [0, 9], boundaryVersion: 1), at: 0) == .staleVersion(current: 4))
        #expect(change(.split(near: nil, boundaryVersion: nil), at: 0) == .singleKey)
    }

    @Test("of two splits of one range at once, one succeeds and the other is refused")
    func concurrentSplits() throws {
        let leader = try #require(leader)
        let request = NodeRequest.changeRange(Self.first, .split(near: [1, 0], boundaryVersion: 1))
        let tickets = [admin.post(request, to: leader), admin.post(request, to: leader)]
        #expect(rig.run { tickets.allSatisfy { !admin.responses($0).isEmpty } })
        #expect(admin.responses(tickets[1]) == [.rangeChange(.busy)])
        #expect(rig.run { rig.rigWorkers.allSatisfy { $0.worker.client.map[.inbox].count == 3 } })
    }

    @Test("a transfer moves the leader, and the list shows its home loop")
    func transfer() throws {
        let node = (try #require(leader) / 2 + 1) % 3
        let id = rig.rigWorkers[2 * node].worker.address.node
        #expect(change(.transfer(to: NodeID(99)), at: node) == .notVoter)
        #expect(change(.transfer(to: id), at: node) == .transferred)
        #expect(rig.run { leader.map { $0 / 2 } == node })
        let home = rig.rigWorkers[try #require(leader)].worker.address
        #expect(
            rig.run { rig.rigWorkers[2 * node].worker.client.map[.inbox].first?.leader == home })
        let range = try #require(inboxRanges(at: 2 * node).first)
        #expect(range.leader == id && range.homeLoop == home.worker)
    }

    @Test("a request is not redirected to a leader that cannot be reached")
    func deadLeader() throws {
        let dead = try #require(leader) / 2
        let survivor = (dead + 1) % 3
        let id = rig.rigWorkers[2 * dead].worker.address.node
        let worker = rig.rigWorkers[2 * survivor].worker
        // The process is known to have ended before its ranges have elected new leaders.
        worker.peerEnded(id, nil)
        #expect(change(.transfer(to: id), at: survivor) == .notLeader(leader: nil))
    }

    @Test("a pause of the balancer is seen by every worker until it is resumed")
    func pause() {
        for isPaused in [true, false] {
            #expect(admin.call(worker: 3) { $0.pauseBalancer(isPaused, $1) } == .done)
            #expect(
                rig.run {
                    rig.rigWorkers.allSatisfy {
                        $0.worker.host.nodeRegistry.isBalancerPaused == isPaused
                    }
                })
            let status = admin.fetch(worker: 5) { $0.status($1) }
            #expect(status?.registry.isBalancerPaused == isPaused)
        }
    }

    @Test("the voters of one store change, and more voters than nodes are refused")
    func voters() {
        #expect(rig.run { rig.rigWorkers[0].worker.host.nodeRegistry.votersMax > 0 })
        #expect(admin.call { $0.setVoters(of: .inbox, to: 5, $1) } == .refused(.nodeLast))
        #expect(admin.call { $0.setVoters(of: .inbox, to: 1, $1) } == .done)
        #expect(
            rig.run(40_000) {
                rig.rigWorkers[0].worker.client.map[.inbox].allSatisfy { $0.voters.count == 1 }
            })
        guard let status = admin.fetch({ $0.status($1) }) else {
            Issue.record("no status")
            return
        }
        #expect(status.availableNodes == 3)
        #expect(StoreKind.allCases.map(status.voters) == [3, 1, 3, 3])
        for store in StoreKind.allCases {
            #expect(status.completeRanges(of: store) == status.map[store].count)
        }
    }
}
