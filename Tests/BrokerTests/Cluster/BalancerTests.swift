import Base
import KV
import MQTT
import Policy
import Simulation
import Testing

/// A cluster with a balancer, and persistent sessions that each receive one topic.
private final class BalancedCluster {
    let stage: RigStage
    private var subscribers: [RigClient] = []
    private var publisher: RigClient?
    private var published = 0
    private let registry = NodeRegistryMachine(loops: [
        WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    ])

    init(nodes: Int = 3, ranges: Int = 1, _ balancer: BalancerOptions = .eager()) throws {
        stage = try RigStage(workers: 2) {
            ($0.nodes, $0.rangesPerStore, $0.balancer) = (nodes, ranges, balancer)
        }
    }

    var rig: Rig { stage.rig }
    private var clients: [RigClient] { subscribers + [publisher].compactMap { $0 } }

    /// The inbox ranges, as the last worker sees them.
    var inboxes: [ClusterLoad.Entry] { ranges.filter { $0.replica.range.store == .inbox } }
    var ranges: [ClusterLoad.Entry] {
        (rig.rigWorkers.last?.worker.host.clusterLoad.ranges ?? [:])
            .sorted { $0.key < $1.key }.map(\.value)
    }

    func decisions(_ action: String) -> [BalancerEvent] {
        rig.events.compactMap {
            guard case .node(.balancerDecision(let decision)) = $0.event else { return nil }
            return decision.action == action ? decision : nil
        }
    }

    /// Gives every host the node registry that results from the command at a position of the log.
    func setPaused(_ isPaused: Bool, at index: UInt64) {
        let output = MachineOutput(sendBuffer: SendBuffer())
        var command = ByteWriter()
        NodeRegistryCommand.setBalancerPaused(isPaused).encode(into: &command)
        let position = ApplyPosition(index: index, time: .zero, term: 1, isLeader: true)
        command.array.withRawSpan { registry.apply($0, at: position, output: output) }
        for rigWorker in rig.rigWorkers {
            let worker = rigWorker.worker
            _ = SendBuffer.forEachFrame(in: output.sendBuffer.blocks[0].bytes.bytes) {
                worker.host.receive($0, $1, from: worker.address, now: rig.now)
            }
        }
    }

    func connect(sessions: Int) {
        for number in 0..<sessions {
            let client = stage.client("s\(number)", to: number % rig.rigWorkers.count, expiry: 600)
            #expect(stage.subscribe(client, "t/\(number)") == [.grantedQoS2])
            subscribers.append(client)
        }
        publisher = stage.client("publisher")
    }

    /// Runs until `condition` holds or the time is over. Publishes if there are sessions.
    @discardableResult
    func run(seconds: Int, until condition: () -> Bool = { false }) -> Bool {
        let end = rig.now + .seconds(seconds)
        while rig.now < end, !condition() {
            if let publisher, publisher.sending.count < 8 {
                publisher.publish(
                    "t/\(published % subscribers.count)", "\(published)", qos: .exactlyOnce)
                published += 1
            }
            stage.pass(clients, turns: 4)
        }
        return condition()
    }

    func expectEveryMessageOnceInOrder() {
        #expect(rig.settle(clients) { subscribers.flatMap(\.received).count >= published })
        for (number, client) in subscribers.enumerated() {
            let sent = stride(from: number, to: published, by: subscribers.count).map { "\($0)" }
            #expect(client.received.map(\.payload) == sent)
        }
        #expect(clients.flatMap(\.complaints) == [])
    }
}

@Suite("The balancer")
struct BalancerTests {
    @Test("[event balancerDecision] load splits a range, and spreads its leaders and homes")
    func splitsByLoad() throws {
        let cluster = try BalancedCluster()
        cluster.connect(sessions: 24)
        let isSpread = cluster.run(seconds: 15) {
            cluster.inboxes.count >= 3 && Set(cluster.inboxes.map(\.home.node)).count > 1
                && cluster.decisions("moveHome").contains { $0.outcome == "started" }
        }
        #expect(isSpread, "\(cluster.rig.rigWorkers[0].worker.host.clusterLoad.decisions)")
        cluster.expectEveryMessageOnceInOrder()
        let split = try #require(cluster.decisions("split").first)
        #expect(split.outcome == "done")
        #expect(split.keys > 1 && split.targetAmount * 5 > split.load, "\(split)")
        for rigWorker in cluster.rig.rigWorkers {
            #expect(rigWorker.worker.host.clusterLoad.decisions.contains { $0.action == .split })
        }
    }

    @Test("one hot session is not split, and the reason is logged once")
    func hotKey() throws {
        let cluster = try BalancedCluster()
        cluster.connect(sessions: 1)
        cluster.run(seconds: 3)
        #expect(cluster.inboxes.count == 1 && cluster.decisions("split").isEmpty)
        #expect(cluster.decisions("postponeSplit").count { $0.reason.contains("hot") } == 1)
    }

    @Test("load causes no split on a single node in memory, where no half can change its loop")
    func nowhereToGo() throws {
        let cluster = try BalancedCluster(nodes: 1)
        cluster.connect(sessions: 24)
        cluster.run(seconds: 3)
        #expect(cluster.decisions("postponeSplit").map(\.reason) == ["load: no loop is spare"])
    }

    @Test("load causes no split while the cluster loop is saturated")
    func busyClusterLoop() throws {
        var options = BalancerOptions.eager()
        options.measureClusterLoop = { 1_000 }
        let cluster = try BalancedCluster(options)
        cluster.connect(sessions: 24)
        cluster.run(seconds: 3)
        #expect(cluster.decisions("split").isEmpty)
        let reasons = cluster.decisions("postponeSplit").map(\.reason)
        #expect(Set(reasons) == ["load: the cluster loop is the limit"])
    }

    @Test("a large range is split, up to the limit of ranges")
    func splitsBySize() throws {
        var options = BalancerOptions.eager(splitLoad: 0, splitBytes: 1)
        options.rangesMax = 3
        let cluster = try BalancedCluster(nodes: 1, options)
        cluster.connect(sessions: 24)
        cluster.run(seconds: 6)
        #expect(cluster.inboxes.count == 3 && cluster.inboxes.reduce(0) { $0 + $1.keys } == 24)
        #expect(cluster.decisions("postponeSplit").contains { $0.reason.contains("rangesMax") })
        cluster.expectEveryMessageOnceInOrder()
    }

    @Test(
        "a policy is asked without load, unless the balancer is disabled", arguments: [true, false])
    func presplits(isEnabled: Bool) throws {
        var options = BalancerOptions.eager()
        (options.policy, options.isEnabled) = (PresplitPolicy(count: 5), isEnabled)
        let cluster = try BalancedCluster(nodes: 1, options)
        cluster.run(seconds: 3)
        #expect(cluster.inboxes.count == (isEnabled ? 5 : 1))
    }

    @Test("a paused balancer changes nothing until it is resumed")
    func pauses() throws {
        var options = BalancerOptions.eager()
        options.policy = PresplitPolicy(count: 2)
        let cluster = try BalancedCluster(nodes: 1, options)
        cluster.setPaused(true, at: 1)
        cluster.run(seconds: 3)
        #expect(cluster.inboxes.count == 1)
        cluster.setPaused(false, at: 2)
        #expect(cluster.run(seconds: 2) { cluster.inboxes.count == 2 })
    }

    @Test("a split that fails is retried less and less often")
    func backsOff() throws {
        struct AtBoundary: SplitPolicy {
            func decide(_ range: RangeStatistics) -> SplitDecision {
                range.store == .inbox ? .split(near: [], reason: "test") : .keep
            }
        }
        var options = BalancerOptions.eager()
        options.policy = AtBoundary()
        let cluster = try BalancedCluster(nodes: 1, options)
        cluster.connect(sessions: 1)
        cluster.run(seconds: 6)
        let outcomes = cluster.decisions("split").map(\.outcome)
        #expect(outcomes == Array(repeating: "the range cannot be split at that key", count: 3))
    }

    @Test("an idle balancer sleeps")
    func sleeps() throws {
        let cluster = try BalancedCluster(nodes: 1, ranges: 4, BalancerOptions())
        cluster.run(seconds: 20)
        let (now, time) = (cluster.rig.now, cluster.rig.wallTime)
        for rigWorker in cluster.rig.rigWorkers {
            #expect(
                rigWorker.worker.host.nextDeadline(now: now, steadyTime: time) > now + .seconds(9))
        }
        #expect(cluster.inboxes.count == 4 && cluster.stage.count(.balancerDecision) == 0)
    }

    @Test("a restarted node gets its share of idle leaders back, and nothing is split")
    func afterRestart() throws {
        let cluster = try BalancedCluster(ranges: 3)
        cluster.rig.kill(0, losesPower: false)
        cluster.run(seconds: 5)
        #expect(!cluster.inboxes.contains { $0.home.node == NodeID(1) })
        cluster.rig.revive(0)
        #expect(cluster.run(seconds: 15) { Set(cluster.inboxes.map(\.home.node)).count == 3 })
        cluster.run(seconds: 5)
        let decisions = cluster.stage.count(.balancerDecision)
        cluster.run(seconds: 5)
        #expect(cluster.stage.count(.balancerDecision) == decisions)
        #expect(cluster.ranges.count == 10 && cluster.decisions("split").isEmpty)
    }

    @Test("an operator's transfers are not undone")
    func keepsTransfers() throws {
        let cluster = try BalancedCluster(ranges: 3)
        cluster.run(seconds: 4)
        // With every leader on one node, the balancer cannot even out the nodes with other ranges.
        let moved = cluster.ranges.filter {
            $0.home.node != NodeID(1) && $0.replica.range.store != .system
        }
        #expect(moved.count >= 4)
        for entry in moved {
            let home = cluster.rig.rigWorkers.first { $0.worker.address == entry.home }
            home?.worker.host.requestTransfer(
                entry.replica.range, to: NodeID(1), ticket: RangeChangeTicket(.admin, 0))
        }
        cluster.run(seconds: 25)
        let kept = cluster.ranges.filter { $0.home.node == NodeID(1) }.map(\.replica.range)
        #expect(moved.allSatisfy { kept.contains($0.replica.range) })
    }
}
