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
        private let filter: String
        private var sentCount = 0

        init(filter: String, members: Int = 1) throws {
            var options = RigOptions()
            (options.nodes, options.workers, options.rangesPerStore) = (3, 1, 1)
            options.mimicsShell = true
            options.versions = Array(repeating: .supported, count: 3)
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
            (sender, receiver) = ((leader + 1) % 3, (leader + 2) % 3)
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

        private var directCount: UInt64 { rig.rigWorkers[sender].worker.metrics[.deliveriesDirect] }

        func wait(milliseconds: Int) {
            let end = rig.now + .milliseconds(milliseconds)
            #expect(rig.settle([publisher] + subscribers, 40_000) { rig.now >= end })
        }

        /// A retained message is always stored.
        @discardableResult
        func publish(retain: Bool = false, waiting milliseconds: Int = 60) -> String {
            sentCount += 1
            publisher.publish("a", "\(sentCount)", qos: .atLeastOnce, retain: retain)
            if milliseconds > 0 { wait(milliseconds: milliseconds) }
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
