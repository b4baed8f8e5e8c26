import Base
import Broker
import MQTT
import NodeAPI
import Policy
import Simulation
import Testing

@Suite("Rebalancing connections")
struct RebalanceTests {
    private func cluster(_ settings: [String: String] = [:]) throws -> RigStage {
        let stage = try RigStage(workers: 2, settings: settings) {
            ($0.nodes, $0.rangesPerStore) = (3, 1)
            $0.versions = Array(repeating: .supported, count: 3)
        }
        stage.pass([], for: .seconds(1))
        return stage
    }

    /// Starts a rebalance whose clients do not return, and gives its state two seconds later.
    private func rebalance(_ stage: RigStage, _ clients: [RigClient], acceptsLoss: Bool = false)
        -> RebalanceRun?
    {
        var options = RebalanceOptions()
        options.delaySeconds = 0
        if acceptsLoss { options.isLossless = false }
        let admin = RigAdminClient(stage.rig)
        _ = admin.ask(.rebalance(.start(options)), worker: 2)
        stage.pass(clients, for: .seconds(2))
        return RebalanceRun(admin.ask(.rebalance(.show), worker: 4))
    }

    private func addWill(_ packet: inout ConnectPacket) {
        packet.keepAlive = 4
        packet.will = WillMessage(topic: [0x77], payload: [], qos: .atLeastOnce, retain: false)
    }

    @Test("a rebalance ends rightly after each disturbance", arguments: 0..<8)
    func simulated(seed: Int) {
        let report = RebalanceSimulation(seed: UInt64(seed)).run()
        #expect(report.failures.isEmpty, "simulate rebalance \(seed)")
    }

    @Test("targets are as even as the nodes' bounds allow")
    func targets() {
        let open = 0...1_000
        let cases: [(clients: [Int], bounds: [ClosedRange<Int>], targets: [Int])] = [
            ([4, 5, 5, 0], [open, open, open, open], [3, 4, 4, 3]),
            ([90, 30, 0], [80...1_000, open, open], [80, 20, 20]),
            ([90, 30, 0], [open, open, 0...10], [55, 55, 10]),
            ([0, 0], [open, open], [0, 0]),
        ]
        for one in cases {
            #expect(RebalancePlan.targets(clients: one.clients, bounds: one.bounds) == one.targets)
        }
    }

    @Test(
        "clean subscribers move only on request, and last on any worker", arguments: [false, true])
    func order(acceptsLoss: Bool) throws {
        let stage = try cluster()
        let clean = (0..<5).map { stage.client("clean-\($0)") }
        for client in clean { _ = stage.subscribe(client, "a") }
        let stored = (0..<4).map {
            stage.client("kept-\($0)", to: 1, expiry: 60, cleanStart: false)
        }
        let run = rebalance(stage, clean + stored, acceptsLoss: acceptsLoss)
        #expect(stored.allSatisfy { $0.disconnect?.reasonCode == .useAnotherServer })
        let moved = clean.count { !$0.isConnected }
        #expect(moved == (acceptsLoss ? 2 : 0))
        #expect(run?.atRisk == moved)
    }

    @Test("a client that may start clean again moves only on request", arguments: [false, true])
    func cleanStart(acceptsLoss: Bool) throws {
        let stage = try cluster()
        let clients = (0..<6).map { stage.client("fresh-\($0)", expiry: 60) }
        _ = rebalance(stage, clients, acceptsLoss: acceptsLoss)
        #expect(clients.contains { !$0.isConnected } == acceptsLoss)
    }

    @Test("[event rebalance] clients stay if moving would lose a message or publish a will")
    func unmovable() throws {
        let stage = try cluster(["EssentialSubscribers": "client:vital"])
        let clients = [
            stage.client("vital"), stage.client("slow"), stage.client("", change: addWill),
        ]
        _ = stage.subscribe(clients[0], "a") + stage.subscribe(clients[1], "b")
        clients[1].acknowledges = false
        clients[0].publish("b", "unconfirmed", qos: .atLeastOnce)
        stage.settle(clients) { !clients[1].received.isEmpty }
        let run = rebalance(stage, clients, acceptsLoss: true)
        #expect(run?.detail.contains("3 clients of node 1 cannot move") == true)
        #expect(clients.allSatisfy { $0.isConnected })
        #expect(stage.count(.rebalance) == 2)
    }

    @Test(
        "a moved client's will waits, whatever applies to shutdowns", arguments: ["true", "false"])
    func wills(setting: String) throws {
        let stage = try cluster(["NoLWTWhenServerShuttingDown": setting])
        let watcher = stage.client("watcher", to: 2)
        _ = stage.subscribe(watcher, "w")
        let clients = [
            watcher, stage.client("gone", change: addWill), stage.client("stays", version: .v311),
        ]
        #expect(rebalance(stage, clients)?.disconnected == 1)
        #expect(watcher.received.isEmpty)
        stage.pass(clients, for: .seconds(7))
        #expect(watcher.received.count == 1)
    }

    @Test("full nodes are soon ready again when the only other node stops serving")
    func lastReadyNode() throws {
        let stage = try cluster()
        let clients = (0..<6).map { stage.client("device-\($0)", to: $0 % 2 * 2) }
        #expect(rebalance(stage, clients)?.nodes.map(\.isShedding) == [true, true, false])
        stage.rig.rigWorkers[4].worker.drain()
        stage.pass(clients, for: .seconds(2))
        let run = RebalanceRun(RigAdminClient(stage.rig).ask(.rebalance(.show)))
        #expect(run?.detail == "Waiting, because node 3 is not ready.")
        #expect(run?.nodes.map(\.isShedding) == [false, false, false])
    }

    @Test("a round lasts while its clients keep arriving")
    func slowClients() throws {
        let stage = try cluster()
        let clients = (0..<3).map { stage.client("device-\($0)") }
        _ = rebalance(stage, clients)
        for (client, worker) in zip(clients.filter { !$0.isConnected }, [2, 4]) {
            stage.pass(clients, for: .seconds(12))
            stage.connect(client, to: worker)
        }
        stage.pass(clients, for: .seconds(2))
        #expect(RebalanceRun(RigAdminClient(stage.rig).ask(.rebalance(.show)))?.phase == .completed)
    }

    @Test("one full node stays ready if the load balancer does not know the empty one")
    func unknownNode() throws {
        let stage = try cluster()
        let clients = (0..<42).map { stage.client("device-\($0)", to: $0 % 2 * 2) }
        #expect(rebalance(stage, clients)?.nodes.map(\.isShedding) == [false, true, false])
        for client in clients where !client.isConnected { stage.connect(client, to: 0) }
        stage.pass(clients, for: .seconds(2))
        let run = RebalanceRun(RigAdminClient(stage.rig).ask(.rebalance(.show)))
        #expect(run?.detail.contains("none of 7 disconnected clients arrived at node 3") == true)
    }

    // MARK: Flapping

    @Test(
        """
        [setting FlappingDisconnects, FlappingWindowSeconds, FlappingBanSeconds] \
        [event flappingBanned] only a client's own disconnects count, on all nodes together
        """)
    func flapping() throws {
        let stage = try cluster([
            "FlappingDisconnects": "3", "FlappingWindowSeconds": "4", "FlappingBanSeconds": "7",
        ])
        func flap(on workers: Int..., user: String = "ann") {
            for worker in workers {
                stage.client("pump", to: worker, user: user).cut()
                stage.pass([], for: .milliseconds(200))
            }
        }
        flap(on: 0, 2)
        stage.pass([], for: .seconds(4))
        flap(on: 1, 3)
        flap(on: 4, user: "eve")
        for worker in 0..<5 { _ = stage.client("taken-over", to: worker) }
        #expect(stage.count(.flappingBanned) == 0)
        flap(on: 5)
        let events = stage.rig.events.map(\.event).filter { $0.kind == .flappingBanned }
        #expect(events == [.session(.flappingBanned(seconds: 7))])
    }

    @Test("a tenant with many client IDs displaces only its own counts")
    func bounded() throws {
        var counter = FlapCounter()
        let noisy = try #require(TenantName("noisy"))
        func record(_ client: Int, _ tenant: TenantName) -> Bool {
            counter.record(UInt64(client), of: tenant, limit: 2, window: .seconds(9), now: .zero)
        }
        _ = record(1, .standard)
        for client in 0..<40_000 { _ = record(client, noisy) }
        #expect(counter.count <= 2 * FlapCounter.generationSizes.upperBound + 1)
        let banned = (39_000..<40_000).count { record($0, noisy) }
        let isOtherBanned = record(1, .standard)
        #expect(banned == 20 && isOtherBanned)
    }
}
