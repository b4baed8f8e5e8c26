import Base
import KV
import Testing

@Suite("Spreading leaders and homes, and the reports behind it")
struct SpreadTests {
    /// Applies moves until none is left. Returns the loads in each place and the number of moves.
    private func spread(_ places: [[Int]], capacities: [Int]? = nil) -> ([[Int]], moves: Int) {
        var items: [SpreadPlanner.Item] = []
        for (place, loads) in places.enumerated() {
            for load in loads {
                let range = RangeID(store: .inbox, number: UInt64(items.count))
                items.append(
                    .init(range: range, load: load, place: place, targets: Array(places.indices)))
            }
        }
        var moves = 0
        while moves < 100 {
            let planner = SpreadPlanner(
                items: items, capacities: capacities ?? places.map { _ in 1 }, busyLoad: 100)
            guard let move = planner.moveByLoad ?? planner.moveByCount(evensTotals: true) else {
                break
            }
            items[Int(move.range.number)].place = move.target
            moves += 1
        }
        return (
            places.indices.map { place in items.filter { $0.place == place }.map(\.load) }, moves
        )
    }

    private func report(
        node: UInt64, worker: UInt16 = 0, epoch: UInt64 = 1, leads loads: [UInt64: Int] = [:]
    ) -> LoopReport {
        var report = LoopReport(
            loop: WorkerAddress(node: NodeID(node), worker: WorkerIndex(worker)),
            epoch: LivenessEpoch(epoch))
        report.replicas = loads.sorted { $0.key < $1.key }.map { number, load in
            var replica = LoopReport.Replica(range: RangeID(store: .inbox, number: number))
            (replica.isLeader, replica.canTransfer, replica.canMoveHome) = (true, true, true)
            (replica.load, replica.voters) = (load, [NodeID(1), NodeID(2)])
            return replica
        }
        return report
    }

    private func view(
        _ reports: LoopReport..., registry: NodeRegistry = .init(), unfit: Set<NodeID> = []
    ) -> BalancerView {
        var cluster = ClusterLoad()
        for report in reports { cluster.record(report, at: .zero) }
        return BalancerView(cluster, nodeRegistry: registry, unfit: unfit, busyLoad: 100)
    }

    @Test("busy ranges are spread by load per loop, and idle ones by count")
    func spreads() {
        #expect(spread([[900, 900, 900], [], []]).0 == [[900], [900], [900]])
        #expect(spread([[900, 900, 900], []], capacities: [2, 4]).0 == [[900], [900, 900]])
        let idle = spread([Array(repeating: 0, count: 10), [], []])
        #expect(idle.0.map(\.count).sorted() == [3, 3, 4] && idle.moves == 6)
    }

    @Test("nothing moves for a small difference, or if the move would only swap the loads")
    func hysteresis() {
        #expect(spread([[5_000], []]).moves == 0)
        #expect(spread([[1_000, 1_050], [950]]).moves == 0)
        #expect(spread([[9_000, 200], [8_000]]).moves == 0)
        #expect(spread([[0, 0], [0]]).moves == 0)
    }

    @Test("a leader goes only to a voter that is in service and fit")
    func targets() {
        let (busy, second) = (report(node: 1, leads: [1: 900, 2: 900]), report(node: 2))
        #expect(view(busy, second, report(node: 3)).leaderTransfer?.target.node == NodeID(2))
        #expect(view(busy, report(node: 3)).leaderTransfer == nil)
        #expect(view(busy, second, unfit: [NodeID(2)]).leaderTransfer == nil)
        var (registry, drained) = (NodeRegistry(), NodeRegistry.Node())
        (drained.isOver, drained.isDrained) = (false, true)
        registry.restore(NodeID(2), drained)
        #expect(view(busy, second, registry: registry).leaderTransfer == nil)
    }

    @Test("one home moves at a time on a node")
    func homes() {
        let busy = report(node: 1, leads: [1: 900, 2: 900])
        var other = report(node: 1, worker: 1)
        #expect(view(busy, other).homeMove(on: NodeID(1))?.target == other.loop)
        other.isMovingHome = true
        #expect(view(busy, other).homeMove(on: NodeID(1)) == nil)
    }

    @Test("a loop is spare only if it leads little, has time left and no busy range needs it")
    func spareLoop() {
        var other = report(node: 2, leads: [9: 200])
        #expect(view(report(node: 1, leads: [1: 1_000]), other).hasSpareLoop(for: 1_000))
        #expect(!view(report(node: 1, leads: [1: 1_000, 2: 900]), other).hasSpareLoop(for: 1_000))
        other.utilization = 950
        #expect(!view(report(node: 1, leads: [1: 1_000]), other).hasSpareLoop(for: 1_000))
    }

    @Test("the view keeps the newest epoch and the newest leader, and forgets old reports")
    func newest() {
        var cluster = ClusterLoad()
        var newer = report(node: 1, epoch: 2, leads: [1: 7])
        newer.replicas[0].term = 5
        cluster.record(report(node: 1, worker: 1), at: .zero)
        cluster.record(newer, at: .zero)
        cluster.record(report(node: 1), at: .zero)
        #expect(cluster.loops == [newer])
        cluster.record(report(node: 2, leads: [1: 3]), at: .zero + .seconds(5))
        #expect(cluster.ranges.values.map(\.load) == [7])
        cluster.prune(by: NodeRegistry(), life: .seconds(6), at: .zero + .seconds(7))
        #expect(cluster.ranges.values.map(\.load) == [3])
    }

    @Test("an update survives encoding, and every truncated one is rejected")
    func format() throws {
        var report = report(node: 1, worker: 2, leads: [1: 900, 1 << 63: 4])
        (report.utilization, report.isChanging, report.replicas[0].bytes) = (431, true, 77)
        let range = report.replicas[0].range
        var decision = BalancerDecision(
            time: WallTime(milliseconds: 5), action: .moveHome, range: range, source: report.loop,
            reason: "uneven load")
        (decision.target, decision.outcome, decision.targetAmount) = (report.loop, "started", 8)
        let update = LoadUpdate(
            reports: [report], decisions: [decision], holds: [.init(range: range, node: NodeID(3))])
        var writer = ByteWriter()
        update.encode(into: &writer)
        let bytes = writer.array
        #expect(bytes.withRawSpan { try? LoadUpdate($0) } == update)
        for count in bytes.indices {
            #expect(Array(bytes[..<count]).withRawSpan { try? LoadUpdate($0) } == nil)
        }
    }
}
