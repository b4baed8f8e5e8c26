import Base
import KV
import MQTT
import Policy
import Simulation
import Testing

@Suite("A client ID has one history")
struct HistoryTests {
    private func stage(nodes: Int = 1, _ settings: [String: String] = [:]) throws -> RigStage {
        try RigStage(workers: nodes == 1 ? 3 : 1, settings: settings) {
            $0.nodes = nodes
            $0.hasDisk = true
            $0.rangesPerStore = nodes == 1 ? 3 : 1
            $0.lateMailPercent = 40
            $0.versions = Array(repeating: .supported, count: nodes)
        }
    }

    /// Connects with the will "offline", and publishes "online" to the same topic.
    private func device(
        _ stage: RigStage, _ name: String = "device", to worker: Int, qos: QoS = .atLeastOnce,
        retain: Bool = true
    ) -> RigClient {
        let device = stage.client(name, to: worker) {
            $0.will = WillMessage(
                topic: Array("status".utf8), payload: Array("offline".utf8), qos: qos,
                retain: retain)
        }
        device.publish("status", "online", qos: qos, retain: retain)
        return device
    }

    private func retained(_ stage: RigStage, at worker: Int = 0) -> [String] {
        let reader = stage.client("reader", to: worker)
        _ = stage.subscribe(reader, "status")
        stage.settle([reader]) { !reader.received.isEmpty }
        return reader.received.map(\.payload)
    }

    @Test(
        "subscribers see publishes and wills alternate through takeovers",
        arguments: [QoS.atMostOnce, .atLeastOnce], [false, true])
    func takeovers(qos: QoS, retain: Bool) throws {
        let stage = try stage()
        let watchers = [stage.client("clean", to: 1), stage.client("stored", to: 2, expiry: 60)]
        for watcher in watchers { _ = stage.subscribe(watcher, "status") }
        let read = { stage.rig.rigWorkers.reduce(0) { $0 + Int($1.worker.metrics[.publishesIn]) } }
        for round in 1...8 {
            let device = device(stage, to: round % 3, qos: qos, retain: retain)
            stage.settle(watchers) { read() == round }
            if round % 2 == 1 { device.cut() }
        }
        let history = (0..<15).map { $0 % 2 == 0 ? "online" : "offline" }
        stage.settle(watchers) { watchers.allSatisfy { $0.received.count == history.count } }
        for watcher in watchers { #expect(watcher.received.map(\.payload) == history) }
        if retain { #expect(retained(stage) == ["online"]) }
    }

    @Test(
        "the will of a dead node does not replace the status of the device's next connection",
        arguments: ["device", "new-id"])
    func failover(nextID: String) throws {
        let stage = try stage(nodes: 3)
        let hosts = stage.rig.rigWorkers.map(\.worker.host)
        let victim = try #require(hosts.firstIndex { !$0.isLeading(.inbox, at: [0, 0]) })
        let other = (victim + 1) % 3
        let watcher = stage.client("watcher", to: other)
        _ = stage.subscribe(watcher, "status")
        let first = device(stage, to: victim)
        stage.settle([first]) { first.sending.isEmpty }
        stage.rig.kill(victim, losesPower: false)
        let next = device(stage, nextID, to: other)
        stage.settle([next, watcher]) { next.sending.isEmpty && stage.count(.willDisted) > 0 }
        stage.pass([watcher], turns: 100)
        #expect(watcher.received.last?.payload == "online")
        #expect(retained(stage, at: other) == ["online"])
    }

    @Test(
        "a dead node's will replaces what was retained before its death, and nothing later",
        arguments: [false, true])
    func timeOfDeath(leadsSystem: Bool) throws {
        let stage = try stage(nodes: 3)
        let hosts = stage.rig.rigWorkers.map(\.worker.host)
        let victim = try #require(hosts.firstIndex { $0.isLeading(.system, at: []) == leadsSystem })
        let other = stage.client("other", to: (victim + 1) % 3)
        for topic in ["before", "after"] {
            _ = stage.client(topic, to: victim) {
                $0.will = WillMessage(
                    topic: $0.clientID, payload: Array("will".utf8), qos: .atLeastOnce, retain: true
                )
            }
        }
        stage.pass([other], for: .milliseconds(100))
        other.publish("before", "other", qos: .atLeastOnce, retain: true)
        stage.pass([other], for: .seconds(1))
        stage.rig.kill(victim, losesPower: false)
        stage.pass([other], for: .milliseconds(20))
        other.publish("after", "other", qos: .atLeastOnce, retain: true)
        stage.pass([other], for: .seconds(5))
        _ = stage.subscribe(other, "+")
        stage.settle([other]) { other.received.count == 2 }
        let retained = other.received.map { "\($0.topic): \($0.payload)" }
        #expect(retained.sorted() == ["after: other", "before: will"])
    }

    @Test(
        "a publish that a partition has held up does not follow the will",
        arguments: [QoS.atMostOnce, .atLeastOnce])
    func heldUp(qos: QoS) throws {
        let stage = try stage(nodes: 3)
        let hosts = stage.rig.rigWorkers.map(\.worker.host)
        let victim = try #require(hosts.firstIndex { !$0.isLeading(.inbox, at: [0, 0]) })
        let watchers = [0, 60].map { stage.client("w\($0)", to: (victim + 1) % 3, expiry: $0) }
        for watcher in watchers { _ = stage.subscribe(watcher, "status") }
        let device = device(stage, to: victim, qos: qos, retain: false)
        stage.settle(watchers) { watchers.allSatisfy { $0.received.count == 1 } }
        stage.rig.cutOff = [victim]
        device.publish("status", "late", qos: qos)
        stage.settle(watchers) { watchers.allSatisfy { $0.received.count == 2 } }
        stage.rig.cutOff = []
        stage.pass(watchers + [device], turns: 200)
        for watcher in watchers {
            #expect(watcher.received.map(\.payload) == ["online", "offline"])
        }
        #expect(device.acknowledged["late"] != .success)
    }

    @Test("a CONNECT that its client has given up does not take over the next connection")
    func abandonedConnect() throws {
        let stage = try stage(nodes: 3)
        let leader = try #require(
            stage.rig.rigWorkers.firstIndex { $0.worker.host.isLeading(.inbox, at: [0, 0]) })
        // Every node has learned the cluster version by then.
        stage.pass([], for: .seconds(1))
        let (old, stalled) = (RigClient(stage.rig, "device"), (leader + 1) % 3)
        stage.rig.severed = [Rig.Direction(from: stalled, to: leader)]
        stage.connect(old, to: stalled)
        stage.pass([old], for: .milliseconds(50))
        #expect(old.connack == nil)
        old.cut()
        let next = stage.client("device", to: leader)
        stage.rig.severed = []
        stage.pass([next], for: .seconds(1))
        #expect(next.isConnected)
        _ = stage.client("device", to: stalled)
        stage.settle([next]) { next.disconnect?.reasonCode == .sessionTakenOver }
    }

    @Test("subscribers get a will before the message of another client that has replaced it")
    func replacedWill() throws {
        let stage = try stage(nodes: 3)
        let hosts = stage.rig.rigWorkers.map(\.worker.host)
        let source = try #require(hosts.firstIndex { $0.isLeading(.inbox, at: [0, 0]) })
        let far = try #require(
            (0..<3).first { $0 != source && !hosts[$0].isLeading(.retain, at: []) })
        let (watcher, next) = (
            stage.client("w", to: far), stage.client("new", to: 3 - source - far)
        )
        _ = stage.subscribe(watcher, "status")
        let old = device(stage, to: source)
        stage.settle([old, watcher]) { old.sending.isEmpty }
        stage.rig.severed = [Rig.Direction(from: source, to: far)]
        old.cut()
        // By then the will is retained, and its delivery waits in the link.
        stage.pass([watcher], for: .milliseconds(100))
        next.publish("status", "back", qos: .atLeastOnce, retain: true)
        stage.pass([watcher], for: .milliseconds(300))
        stage.rig.severed = []
        stage.pass([watcher], for: .seconds(2))
        #expect(watcher.received.map(\.payload) == ["online", "offline", "back"])
    }

    @Test("a will replaces what another client retained just before the leader of system died")
    func willOfLostLeader() throws {
        let stage = try stage(nodes: 3)
        let leader = try #require(
            stage.rig.rigWorkers.firstIndex { $0.worker.host.isLeading(.system, at: []) })
        let other = (leader + 1) % 3
        let (device, backend) = (device(stage, to: leader), stage.client("backend", to: other))
        stage.pass([device, backend], for: .seconds(2))
        backend.publish("status", "seen", qos: .atLeastOnce, retain: true)
        stage.pass([device, backend], for: .milliseconds(500))
        stage.rig.kill(leader, losesPower: false)
        stage.pass([backend], for: .seconds(10))
        #expect(retained(stage, at: other) == ["offline"])
    }

    @Test(
        "a slow link to a subscriber lets nothing overtake a last publish or a will",
        arguments: [QoS.atMostOnce, .atLeastOnce], ["last", "offline"])
    func slowLink(qos: QoS, delayed: String) throws {
        let stage = try stage(nodes: 3)
        stage.pass([], for: .seconds(1))
        // The inbox's leader publishes the will.
        let leader = try #require(
            stage.rig.rigWorkers.firstIndex { $0.worker.host.isLeading(.inbox, at: [0, 0]) })
        let (near, far) = ((leader + 1) % 3, (leader + 2) % 3)
        let watcher = stage.client("watcher", to: far)
        _ = stage.subscribe(watcher, "status")
        let old = device(stage, to: near, qos: qos, retain: false)
        stage.settle([old, watcher]) { old.sending.isEmpty && watcher.received.count == 1 }
        stage.rig.severed = [Rig.Direction(from: delayed == "last" ? near : leader, to: far)]
        old.publish("status", "last", qos: qos)
        stage.pass([watcher], turns: 3)
        let next = RigClient(stage.rig, "device")
        stage.connect(next, to: near)
        next.publish("status", "back", qos: qos)
        stage.pass([watcher, next], for: .milliseconds(300))
        #expect(!watcher.received.contains { $0.payload == delayed })
        stage.rig.severed = []
        stage.settle([watcher, next]) { watcher.received.count == 4 }
        #expect(watcher.received.map(\.payload) == ["online", "last", "offline", "back"])
    }

    @Test("a will does not overtake a message that waits for its retain range", arguments: 0..<3)
    func slowRetainRange(slow: Int) throws {
        let stage = try stage()
        let worker = (slow + 1) % 3
        let watcher = stage.client("watcher", to: worker)
        _ = stage.subscribe(watcher, "status")
        // Some of these client IDs have their inbox on another worker than the retain range.
        for round in 0..<6 {
            let device = device(stage, "device-\(round)", to: worker, retain: false)
            stage.settle([device, watcher]) { device.sending.isEmpty }
            stage.rig.isolated = [slow]
            device.publish("status", "last", retain: true)
            stage.pass([watcher], turns: 3)
            device.cut()
            stage.pass([watcher], for: .milliseconds(300))
            stage.rig.isolated = []
            stage.settle([watcher]) { watcher.received.count == 3 * (round + 1) }
            #expect(watcher.received.suffix(3).map(\.payload) == ["online", "last", "offline"])
        }
    }

    @Test("an eviction that overtakes the grant of a client ID does not release the ID early")
    func earlyEviction() throws {
        let stage = try RigStage(workers: 2) { ($0.rangesPerStore, $0.lateMailPercent) = (1, 90) }
        let workers = stage.rig.rigWorkers.map(\.worker)
        let home = try #require(workers.firstIndex { $0.host.isLeading(.inbox, at: [0, 0]) })
        let clients = (0..<2).map { _ in RigClient(stage.rig, "device") }
        for client in clients { stage.connect(client, to: 1 - home) }
        stage.settle([]) { !stage.frames(.ownerEvict, to: 1 - home).isEmpty }
        stage.rig.isolated = [home]
        stage.deliver(
            .ownerEvict, stage.frames(.ownerEvict, to: 1 - home), from: home, to: 1 - home)
        stage.pass(clients, turns: 10)
        #expect(clients.allSatisfy { $0.connack == nil })
        #expect(stage.frames(.ownerReleased, to: home).isEmpty)
        stage.rig.isolated = []
        stage.settle(clients) {
            clients.contains { $0.disconnect?.reasonCode == .sessionTakenOver }
                && clients.count(where: \.isConnected) == 1
        }
    }

    @Test(
        "a slow subscriber of the will does not delay the next connection",
        arguments: [0, 60] as [UInt32])
    func slowSubscriber(expiry: UInt32) throws {
        let stage = try stage(["SessionInboxSize": "8", "SlowConsumerTimeoutSeconds": "600"])
        let slow = stage.client("slow", to: 1, expiry: expiry) { $0.properties.receiveMaximum = 1 }
        _ = stage.subscribe(slow, "status")
        let first = device(stage, to: 0)
        for number in 0..<12 { first.publish("status", "\(number)", qos: .atLeastOnce) }
        stage.pass([first], turns: 100)
        try #require(!first.sending.isEmpty)
        let next = stage.client("device", to: 2)
        next.publish("other", "x", qos: .atLeastOnce)
        stage.settle([next]) { next.sending.isEmpty }
        stage.settle([slow]) { slow.received.count == 14 }
        #expect(slow.received.last?.payload == "offline" && slow.isConnected)
    }

    @Test(
        "no publish overtakes the repetition of one that has timed out",
        arguments: [ProtocolVersion.v5, .v311], [QoS.atLeastOnce, .exactlyOnce])
    func longOutage(version: ProtocolVersion, qos: QoS) throws {
        let stage = try RigStage(workers: 2) { $0.rangesPerStore = 1 }
        let hosts = stage.rig.rigWorkers.map(\.worker.host)
        let home = try #require(hosts.firstIndex { $0.isLeading(.inbox, at: [0, 0]) })
        let subscriber = stage.client("subscriber", to: home, expiry: 600)
        _ = stage.subscribe(subscriber, "a")
        let publisher = stage.client(
            "publisher", to: 1 - home, version: version, expiry: 600, cleanStart: false)
        let all = [publisher, subscriber]
        publisher.publish("a", "0", qos: qos)
        stage.settle(all) { publisher.sending.isEmpty }
        stage.rig.isolated = [home]
        var count = 1
        while publisher.isConnected, count < 100 {
            publisher.publish("a", "\(count)", qos: qos)
            count += 1
            stage.rig.skip(.milliseconds(500))
            stage.pass(all, turns: 1)
        }
        stage.rig.isolated = []
        stage.connect(publisher, to: home, expiry: 600, cleanStart: false)
        stage.settle(all) { publisher.isConnected }
        publisher.resumeSending()
        stage.settle(all) { Set(subscriber.received.map(\.payload)).count == count }
        var seen: Set<Int> = []
        let firsts = subscriber.received.compactMap { Int($0.payload) }
            .filter { seen.insert($0).inserted }
        #expect(firsts == Array(0..<count))
    }

    @Test("updates of one retained topic share their commits, and keep their order")
    func pipelined() throws {
        // Two topics, and one reservation for all updates in flight.
        let stage = try stage(["TotalRetainTopics": "3"])
        let (watcher, publisher) = (stage.client("watcher", to: 1), stage.client("publisher"))
        _ = stage.subscribe(watcher, "status")
        let entries = { stage.rig.rigWorkers.reduce(0) { $0 + $1.worker.host.metrics.entries } }
        let before = entries()
        let payloads = (0..<100).map { "\($0)" }
        for payload in payloads {
            publisher.publish("status", payload, retain: payload.last != "5")
        }
        publisher.publish("second", "x", qos: .atLeastOnce, retain: true)
        stage.settle([watcher, publisher]) {
            watcher.received.count == 100 && publisher.sending.isEmpty
        }
        #expect(watcher.received.map(\.payload) == payloads)
        #expect(entries() - before < 25 && stage.drops(.retainRefused) == 0)
        #expect(retained(stage) == ["99"])
    }
}
