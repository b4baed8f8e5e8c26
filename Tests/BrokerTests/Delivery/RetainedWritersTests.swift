import Base
import KV
import MQTT
import Simulation
import Testing

@Suite("Several writers of a retained topic")
struct RetainedWritersTests {
    private func stage(nodes: Int, seed: UInt64 = 1) throws -> RigStage {
        let stage = try RigStage(seed: seed, workers: nodes == 1 ? 3 : 1) {
            $0.nodes = nodes
            $0.hasDisk = true
            $0.rangesPerStore = nodes == 1 ? 3 : 1
            $0.lateMailPercent = 40
            $0.versions = Array(repeating: .supported, count: nodes)
        }
        // Every node has learned the cluster version by then.
        stage.pass([], for: .seconds(1))
        return stage
    }

    private func lastValues(_ client: RigClient) -> [String: String] {
        Dictionary(client.received.map { ($0.topic, $0.payload) }) { $1 }
    }

    @Test(
        "writers that cross on several topics keep their order, and subscribers end with the store",
        arguments: [QoS.atMostOnce, .atLeastOnce], [1, 3])
    func crossing(qos: QoS, nodes: Int) throws {
        let stage = try stage(nodes: nodes)
        let watchers = (0..<4).map { stage.client("w\($0)", to: $0 % 3, expiry: $0 < 3 ? 0 : 60) }
        for watcher in watchers { _ = stage.subscribe(watcher, "#") }
        let writers = (0..<3).map { stage.client("p\($0)", to: $0) }
        var sent = writers.map { _ in [String]() }
        for round in 0..<12 {
            for (number, writer) in writers.enumerated() {
                for step in 0..<4 {
                    let payload = "p\(number) \(round) \(step)"
                    writer.publish(
                        "\(round)/\((number + step) % 3)", payload, qos: qos, retain: true)
                    sent[number].append(payload)
                }
            }
            let start = stage.rig.now
            let count = 12 * (round + 1)
            stage.settle(watchers + writers) { watchers.allSatisfy { $0.received.count == count } }
            // Writers that waited for each other would be freed only by their timeout.
            #expect(stage.rig.now < start + .seconds(5))
        }
        let reader = stage.client("reader")
        _ = stage.subscribe(reader, "#")
        stage.settle([reader]) { reader.received.count == 36 }
        for watcher in watchers {
            #expect(lastValues(watcher) == lastValues(reader))
            for own in sent { #expect(watcher.received.map(\.payload).filter(own.contains) == own) }
        }
    }

    /// Publishes `payload` on the first of the returned nodes, whose link to the watcher is cut.
    private func holdUp(_ payload: String, _ stage: RigStage) throws -> (
        slow: Int, next: RigClient, watcher: RigClient
    ) {
        let hosts = stage.rig.rigWorkers.map(\.worker.host)
        let leader = try #require(hosts.firstIndex { $0.isLeading(.retain, at: []) })
        let (slow, far) = ((leader + 1) % 3, (leader + 2) % 3)
        let watcher = stage.client("watcher", to: far)
        _ = stage.subscribe(watcher, "mode")
        let (first, next) = (stage.client("first", to: slow), stage.client("next", to: leader))
        first.publish("mode", "start", qos: .atLeastOnce, retain: true)
        stage.settle([first, watcher]) { first.sending.isEmpty && watcher.received.count == 1 }
        stage.rig.severed = [Rig.Direction(from: slow, to: far)]
        first.publish("mode", payload, retain: true)
        stage.pass([watcher], for: .milliseconds(100))
        return (slow, next, watcher)
    }

    @Test("a message waits for the one before it on a slow link", arguments: ["auto", ""])
    func slowLink(payload: String) throws {
        let stage = try stage(nodes: 3)
        let (_, next, watcher) = try holdUp(payload, stage)
        next.publish("mode", "manual", qos: .atLeastOnce, retain: true)
        stage.pass([watcher], for: .milliseconds(300))
        stage.rig.severed = []
        stage.settle([watcher]) { watcher.received.count == 3 }
        #expect(watcher.received.map(\.payload) == ["start", payload, "manual"])
    }

    @Test("a message stops waiting when the previous writer's node is declared dead")
    func deadWriter() throws {
        let stage = try stage(nodes: 3)
        let (slow, next, watcher) = try holdUp("auto", stage)
        next.publish("mode", "manual", qos: .atLeastOnce, retain: true)
        stage.pass([watcher], for: .milliseconds(100))
        stage.rig.kill(slow, losesPower: false)
        stage.pass([watcher, next], for: .seconds(8))
        #expect(watcher.received.last?.payload == "manual")
        #expect(next.acknowledged["manual"] == .success)
    }
}
