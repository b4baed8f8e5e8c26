import Base
import Broker
import MQTT
import Simulation
import Testing

@Suite("A postponed will whose client returns with another client ID")
struct WillSuccessorTests {
    enum Return: CaseIterable {
        case same, otherUser, otherTopic, otherPayload
        /// Other devices have the same will, and stay connected or come back.
        case olderTwin, twoTwins
    }

    private func connect(
        _ name: String, _ stage: RigStage, to worker: Int, user: String = "sensor",
        topic: String = "link", payload: String = "down"
    ) -> RigClient {
        stage.client(name, to: worker, user: user) {
            $0.keepAlive = name.hasPrefix("old") && worker == 0 ? 4 : 0
            $0.will = WillMessage(
                topic: Array(topic.utf8), payload: Array(payload.utf8), qos: .atLeastOnce,
                retain: false)
        }
    }

    @Test(
        "only a single new connection with the same user, topic and payload cancels it",
        arguments: Return.allCases, [1, 3])
    func cancellation(kind: Return, nodes: Int) throws {
        let stage = try RigStage(workers: nodes == 1 ? 3 : 2) {
            $0.nodes = nodes
            $0.hasDisk = true
            $0.versions = Array(repeating: .supported, count: nodes)
        }
        let last = stage.rig.rigWorkers.count - 1
        let watcher = stage.client("watcher", to: last)
        _ = stage.subscribe(watcher, "link")
        var others = kind == .olderTwin ? [connect("twin", stage, to: last)] : []
        stage.pass([], for: .seconds(4))
        let old = connect("old", stage, to: 0)
        stage.rig.rigWorkers[0].worker.drain()
        stage.settle([old]) { !old.isConnected }
        switch kind {
        case .same: others = [connect("new", stage, to: last)]
        case .otherUser: others = [connect("new", stage, to: last, user: "other")]
        case .otherTopic: others = [connect("new", stage, to: last, topic: "other")]
        case .otherPayload: others = [connect("new", stage, to: last, payload: "other")]
        case .olderTwin: break
        case .twoTwins: others = [0, 1].map { connect("twin-\($0)", stage, to: last - $0) }
        }
        stage.pass(others + [watcher], for: .seconds(10))
        #expect(watcher.received.map(\.payload) == (kind == .same ? [] : ["down"]))
    }

    @Test(
        "a twin that returns does not cancel the will of one that stays away",
        arguments: [false, true])
    func deadTwin(keepsID: Bool) throws {
        let stage = try RigStage(workers: 3) {
            $0.hasDisk = true
            $0.versions = [.supported]
        }
        let watcher = stage.client("watcher", to: 2)
        _ = stage.subscribe(watcher, "link")
        let twins = ["old", "old-twin"].map { connect($0, stage, to: 0) }
        stage.rig.rigWorkers[0].worker.drain()
        stage.settle(twins) { !twins.contains { $0.isConnected } }
        let back = connect(keepsID ? "old-twin" : "new", stage, to: 2)
        stage.pass([back, watcher], for: .seconds(10))
        #expect(watcher.received.map(\.payload) == ["down"])
    }
}
