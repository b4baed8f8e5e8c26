import Base
import Broker
import MQTT
import NodeAPI
import Simulation
import Testing

@Suite("Order of direct messages")
struct DirectOrderTests {
    /// The queue's leader, the publisher and the subscribers are each on a node of their own.
    private final class Triangle {
        let rig: Rig
        let publisher: RigClient
        let subscribers: [RigClient]
        private(set) var (leader, sender, receiver) = (0, 1, 2)
        /// A fourth node, which leads nothing.
        private(set) var spare: Int?
        private let filter: String
        private(set) var sentCount = 0

        init(filter: String, members: Int = 1, nodes: Int = 3) throws {
            var options = RigOptions()
            (options.nodes, options.workers, options.rangesPerStore) = (nodes, 1, 1)
            options.mimicsShell = true
            options.versions = Array(repeating: .supported, count: nodes)
            options.direct.deadline = .milliseconds(400)
            options.direct.quickTime = .milliseconds(400)
            options.direct.refreshInterval = .seconds(60)
            options.direct.storedBeforeHold = 0
            options.direct.pauseFactor = 1
            let rig = Rig(seed: 7, options)
            (self.rig, self.filter) = (rig, filter)
            publisher = RigClient(rig, "publisher")
            subscribers = (0..<members).map { RigClient(rig, "subscriber\($0)") }
            try #require(rig.run(100_000) { rig.rigWorkers.allSatisfy(\.worker.isReady) })
            wait(milliseconds: 2_000)
            let range = try #require(rig.rigWorkers[0].worker.client.map[.inbox].first)
            leader = try #require(rig.rigWorkers.firstIndex { $0.worker.address == range.leader })
            var others = (1..<nodes).map { (leader + $0) % nodes }
            if nodes > 3 {
                let map = rig.rigWorkers[0].worker.client.map
                let leaders = (map[.system] + map[.dist]).map(\.leader)
                spare = others.first { !leaders.contains(rig.rigWorkers[$0].worker.address) }
                others.removeAll { $0 == spare }
            }
            (sender, receiver) = (others[0], others[1])
            publisher.connect(to: sender)
            for subscriber in subscribers { start(subscriber) }
            try goDirect()
        }

        /// The subscriber starts a new session, with little credit.
        func start(_ subscriber: RigClient) {
            subscriber.connect(to: receiver, expirySeconds: 600) {
                $0.properties.receiveMaximum = 4
            }
            wait(milliseconds: 300)
            _ = subscriber.subscribe([filter])
            wait(milliseconds: 300)
        }

        func goDirect() throws {
            let before = directCount
            for _ in 0..<30 { publish() }
            try #require(directCount > before)
        }

        var directCount: UInt64 { rig.rigWorkers[sender].worker.metrics[.deliveriesDirect] }

        func wait(milliseconds: Int) {
            let end = rig.now + .milliseconds(milliseconds)
            #expect(rig.settle([publisher] + subscribers, 40_000) { rig.now >= end })
        }

        /// A retained message is always stored.
        @discardableResult
        func publish(retain: Bool = false, waiting milliseconds: Int = 60) -> String {
            publisher.publish("a", nextPayload(), qos: .atLeastOnce, retain: retain)
            if milliseconds > 0 { wait(milliseconds: milliseconds) }
            return "\(sentCount)"
        }

        /// Takes the payload of a message that `publish` does not send.
        func nextPayload() -> String {
            sentCount += 1
            return "\(sentCount)"
        }

        func block(_ directions: (from: Int, to: Int)...) {
            rig.severed = Set(directions.map { Rig.Direction(from: $0.from, to: $0.to) })
        }

        /// Opens all links, and expects each message once and in order.
        func expectAll(sourceLocation: SourceLocation = #_sourceLocation) {
            block()
            wait(milliseconds: 2_000)
            let received = subscribers.map { $0.received.compactMap { Int($0.payload) } }
            #expect(
                received.joined().sorted() == Array(1...sentCount), sourceLocation: sourceLocation)
            #expect(received.allSatisfy { $0 == $0.sorted() }, sourceLocation: sourceLocation)
        }
    }

    private static let filters = ["a", "$share/g/a"]

    @Test("a message does not overtake a push", arguments: filters, [false, true])
    func push(filter: String, reconnects: Bool) throws {
        let scene = try Triangle(filter: filter)
        scene.block((scene.leader, scene.receiver))
        scene.publish(retain: true)
        if reconnects {
            scene.publisher.cut()
            scene.publisher.connect(to: scene.sender)
            scene.wait(milliseconds: 100)
        }
        scene.publish()
        scene.expectAll()
    }

    @Test("a first message follows a will that is stored after CONNACK", arguments: filters)
    func will(filter: String) throws {
        let scene = try Triangle(filter: filter)
        // A retained will takes two commits, and the next CONNACK only one.
        let will = WillMessage(
            topic: Array("a".utf8), payload: Array("\(scene.sentCount + 2)".utf8),
            qos: .atLeastOnce, retain: true)
        scene.publisher.cut()
        scene.publisher.connect(to: scene.sender) { $0.will = will }
        let other = RigClient(scene.rig, "other")
        other.connect(to: scene.sender)
        scene.wait(milliseconds: 100)
        for node in 0..<3 { scene.rig.slowDisk(of: node, syncTime: .milliseconds(30)) }
        scene.block((scene.leader, scene.receiver))
        scene.publisher.cut()
        scene.publisher.connect(to: scene.sender)
        #expect(scene.rig.settle([scene.publisher], 40_000) { scene.publisher.isConnected })
        // Its query comes between CONNACK and the will.
        other.publish("a", scene.nextPayload(), qos: .atLeastOnce)
        _ = scene.nextPayload()
        scene.publish(waiting: 300)
        scene.expectAll()
    }

    @Test("a first message is stored while the log may hold inserts of a dead node")
    func fence() throws {
        let scene = try Triangle(filter: "a", nodes: 4)
        let spare = try #require(scene.spare)
        scene.publisher.cut()
        scene.publisher.connect(to: scene.sender)
        scene.rig.kill(spare, losesPower: true)
        scene.wait(milliseconds: 1_000)
        for node in 0..<4 { scene.rig.slowDisk(of: node, syncTime: .milliseconds(60)) }
        let host = scene.rig.rigWorkers[scene.leader].worker.host
        let dead = scene.rig.id(of: spare)
        #expect(scene.rig.run(40_000) { !host.nodeRegistry.alive.contains(dead) })
        let before = scene.directCount
        scene.publish(waiting: 400)
        #expect(scene.directCount == before)
        scene.expectAll()
    }

    @Test("a message does not overtake a backlog that awaits credit", arguments: filters)
    func backlog(filter: String) throws {
        let scene = try Triangle(filter: filter)
        scene.block((scene.receiver, scene.leader))
        for _ in 0..<150 { scene.publish(retain: true, waiting: 0) }
        scene.wait(milliseconds: 150)
        scene.publish()
        scene.expectAll()
    }

    @Test("a message follows an earlier one that is being handed back", arguments: filters)
    func handedBack(filter: String) throws {
        let scene = try Triangle(filter: filter)
        scene.block((scene.leader, scene.receiver))
        scene.publish(retain: true)
        scene.block((scene.leader, scene.receiver), (scene.receiver, scene.sender))
        scene.publish()
        scene.block((scene.receiver, scene.sender))
        scene.wait(milliseconds: 250)
        scene.publish()
        scene.expectAll()
    }

    @Test("no PUBACK comes while a crash could repeat an older message", arguments: filters)
    func removal(filter: String) throws {
        let scene = try Triangle(filter: filter)
        scene.block((scene.receiver, scene.leader))
        scene.publish(retain: true)
        let payload = scene.publish(waiting: 150)
        #expect(scene.subscribers[0].received.last?.payload == payload)
        #expect(scene.publisher.acknowledged[payload] == nil)
        scene.expectAll()
    }

    @Test("overlapping messages of a publisher go to one member")
    func oneWay() throws {
        let scene = try Triangle(filter: "$share/g/a", members: 2)
        for member in scene.subscribers { member.defersAcknowledgements = true }
        for _ in 0..<3 { scene.publish(waiting: 20) }
        #expect(scene.subscribers.map(\.deferredPacketIDs.count).sorted() == [0, 3])
    }

    @Test("the copy of a late message goes to no other member")
    func lateMember() throws {
        let scene = try Triangle(filter: "$share/g/a", members: 2)
        for member in scene.subscribers + scene.subscribers {
            member.defersAcknowledgements = true
            for _ in 0..<2 { scene.publish(waiting: 600) }
            member.defersAcknowledgements = false
            member.sendDeferred()
            try scene.goDirect()
        }
        scene.expectAll()
    }

    @Test("a new session with the same client ID gets direct messages too")
    func incarnation() throws {
        let scene = try Triangle(filter: "a")
        scene.start(scene.subscribers[0])
        try scene.goDirect()
        scene.expectAll()
    }
}
