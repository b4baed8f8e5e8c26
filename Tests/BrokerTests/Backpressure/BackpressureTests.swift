import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

/// The kinds of subscriber whose queue can fill up.
enum QueueOwner: CaseIterable {
    case cleanSession, persistentSession, cleanGroupMember, persistentGroupMember

    var filter: String { self == .cleanSession || self == .persistentSession ? "q" : "$share/g/q" }
    var expiry: UInt32 { self == .cleanSession || self == .cleanGroupMember ? 0 : 600 }
}

extension SettingRig {
    /// A subscriber that takes two messages at a time and does not acknowledge until told to.
    func stalledSubscriber(_ owner: QueueOwner, to worker: Int = 1) -> RigClient {
        let client = connect("stalled", to: worker, expiry: owner.expiry) {
            $0.properties.receiveMaximum = 2
        }
        #expect(subscribe(client, owner.filter) == "0x2")
        client.defersAcknowledgements = true
        pass()
        return client
    }
}

extension RigClient {
    func publish(_ numbers: Range<Int>, to topic: String = "q", qos: QoS = .atLeastOnce) {
        for number in numbers { publish(topic, "\(number)", qos: qos) }
    }

    func catchUp() {
        defersAcknowledgements = false
        sendDeferred()
    }

    var receivedNumbers: [Int] { received.compactMap { Int($0.payload) } }

    func count(_ code: ReasonCode) -> Int { acknowledged.values.count { $0 == code } }
}

@Suite("Backpressure from connected subscribers")
struct BackpressureTests {
    @Test(
        "a nearly full queue slows its publishers, loses nothing and spares other topics",
        arguments: QueueOwner.allCases, [0, 1])
    func slows(owner: QueueOwner, publisherWorker: Int) throws {
        let rig = try SettingRig(["SessionInboxSize": "20"])
        let subscriber = rig.stalledSubscriber(owner)
        let publisher = rig.connect("publisher", to: publisherWorker)
        publisher.publish(0..<100)
        rig.pass(100)
        #expect((1...25).contains(publisher.count(.success)))
        #expect(rig.subscribe(rig.connect("bystander", to: 1), "other") == "0x2")
        #expect(rig.publish(rig.connect("unrelated", to: publisherWorker), "other") == "0x0")
        subscriber.catchUp()
        #expect(rig.settle { publisher.count(.success) == 100 && subscriber.received.count == 100 })
        #expect(subscriber.receivedNumbers == Array(0..<100))
        #expect(rig.end(of: subscriber) == nil)
    }

    @Test("a persistent QoS 2 publisher is slowed too", arguments: QueueOwner.allCases)
    func slowsOutbox(owner: QueueOwner) throws {
        let rig = try SettingRig(["SessionInboxSize": "20"])
        let subscriber = rig.stalledSubscriber(owner)
        let publisher = rig.connect("publisher", expiry: 600)
        publisher.publish(0..<100, qos: .exactlyOnce)
        rig.pass(100)
        #expect((1...25).contains(publisher.count(.success)))
        subscriber.catchUp()
        #expect(
            rig.settle(8_000) {
                publisher.count(.success) == 100 && subscriber.received.count == 100
            })
        #expect(subscriber.receivedNumbers == Array(0..<100))
    }

    @Test(
        "[setting SlowConsumerTimeoutSeconds] [refusal D12] a stalled subscriber is disconnected",
        arguments: QueueOwner.allCases)
    func stalled(owner: QueueOwner) throws {
        let rig = try SettingRig(["SessionInboxSize": "20", "SlowConsumerTimeoutSeconds": "2"])
        let subscriber = rig.stalledSubscriber(owner)
        let publisher = rig.connect("publisher")
        let start = rig.rig.now
        publisher.publish(0..<50)
        #expect(rig.settle { publisher.count(.success) == 50 })
        #expect((.seconds(1)...Duration.seconds(2)).contains(rig.rig.now - start))
        rig.pass()
        #expect(rig.end(of: subscriber) == "DISCONNECT 0x97")
        guard owner.expiry > 0 else { return }
        subscriber.defersAcknowledgements = false
        rig.connect(subscriber, to: 2, expiry: owner.expiry)
        #expect(rig.settle { Set(subscriber.receivedNumbers).count == 50 })
    }

    @Test(
        "a subscriber that trickles is disconnected although each publish waits for one message",
        arguments: [QueueOwner.cleanSession, .persistentSession])
    func trickles(owner: QueueOwner) throws {
        let rig = try SettingRig(["SessionInboxSize": "200", "SlowConsumerTimeoutSeconds": "1"])
        let subscriber = rig.stalledSubscriber(owner)
        let publisher = rig.connect("publisher")
        publisher.publish(0..<160)
        for _ in 0..<8 {
            rig.pass(200)
            subscriber.sendDeferred(1)
        }
        #expect(rig.end(of: subscriber) == "DISCONNECT 0x97")
        #expect(publisher.count(.success) == 160)
    }

    @Test("a subscriber that returns to a full queue only has to keep up with its publishers")
    func returnsToFullQueue() throws {
        let rig = try SettingRig(["SessionInboxSize": "160", "SlowConsumerTimeoutSeconds": "1"])
        let subscriber = rig.stalledSubscriber(.persistentSession)
        rig.end(subscriber)
        let publisher = rig.connect("publisher")
        publisher.publish(0..<160)
        #expect(rig.settle { publisher.count(.success) == 160 })
        rig.connect(subscriber, to: 1, expiry: 600)
        publisher.publish(160..<161)
        rig.pass(50)
        #expect(publisher.count(.success) == 160)
        // Not enough to bring the queue below three quarters of its limit.
        subscriber.sendDeferred(22)
        #expect(rig.settle { publisher.count(.success) == 161 })
        rig.pass(1_200)
        #expect(rig.end(of: subscriber) == nil)
    }

    @Test("[setting CleanSessionBacklogBytes] a clean session slows publishers by its bytes")
    func cleanBacklog() throws {
        let rig = try SettingRig(["CleanSessionBacklogBytes": "4096"])
        let subscriber = rig.stalledSubscriber(.cleanSession)
        let publisher = rig.connect("publisher")
        for number in 0..<20 {
            publisher.publish(
                "q", String(repeating: "0", count: 1_000) + "\(number)", qos: .atLeastOnce)
        }
        rig.pass(50)
        #expect((3...7).contains(publisher.count(.success)))
        subscriber.catchUp()
        #expect(rig.settle { publisher.count(.success) == 20 && subscriber.received.count == 20 })
    }

    @Test("a message delivered in slices waits for its slow subscriber")
    func slices() throws {
        let rig = try SettingRig(["SessionInboxSize": "8"]) {
            ($0.fanOut.receiversAtOnce, $0.fanOut.slice) = (1, 1)
        }
        let subscriber = rig.stalledSubscriber(.cleanSession)
        let fast = rig.connect("fast", to: 1)
        #expect(rig.subscribe(fast, "q") == "0x2")
        let publisher = rig.connect("publisher")
        publisher.publish(0..<30)
        #expect(rig.settle { fast.received.count == 30 })
        rig.pass()
        #expect(publisher.count(.success) < 12)
        subscriber.catchUp()
        #expect(rig.settle { publisher.count(.success) == 30 })
    }

    @Test("a publisher is slowed across nodes", arguments: QueueOwner.allCases)
    func acrossNodes(owner: QueueOwner) throws {
        let rig = try SettingRig(["SessionInboxSize": "20"], workers: 1) { $0.nodes = 3 }
        #expect(rig.settle(8_000) { (0..<3).allSatisfy(rig.rig.isServing) })
        let subscriber = rig.stalledSubscriber(owner, to: 2)
        let publisher = rig.connect("publisher")
        publisher.publish(0..<60)
        rig.pass(150)
        #expect((1...25).contains(publisher.count(.success)))
        subscriber.catchUp()
        #expect(rig.settle { publisher.count(.success) == 60 && subscriber.received.count == 60 })
    }

    @Test(
        "clients that flood themselves or each other do not deadlock",
        arguments: [0, 600] as [UInt32], [false, true])
    func cycles(expiry: UInt32, toItself: Bool) throws {
        let rig = try SettingRig([
            "SessionInboxSize": "20", "MaxSendWindow": "8", "ReceivingMaximum": "10",
        ])
        let clients = (0..<2).map { rig.connect("client-\($0)", .v311, to: $0, expiry: expiry) }
        for (number, client) in clients.enumerated() {
            #expect(rig.subscribe(client, "to/\(number)", qos: .atLeastOnce) == "0x1")
        }
        for (number, client) in clients.enumerated() {
            client.publish(0..<150, to: "to/\(toItself ? number : 1 - number)")
        }
        #expect(
            rig.settle(8_000) {
                clients.allSatisfy { $0.sending.isEmpty && $0.received.count == 150 }
            })
        #expect(clients.allSatisfy { rig.end(of: $0) == nil })
    }

    @Test(
        "a publisher that also subscribes stays paused while its own queue delays nobody",
        arguments: [0, 600] as [UInt32])
    func bridgeStaysPaused(expiry: UInt32) throws {
        let rig = try SettingRig(["SessionInboxSize": "20", "ReceivingMaximum": "10"])
        _ = rig.stalledSubscriber(.cleanSession)
        let observer = rig.connect("observer")
        #expect(rig.subscribe(observer, "q") == "0x2")
        let bridge = rig.connect("bridge", .v311, expiry: expiry)
        #expect(rig.subscribe(bridge, "in", qos: .atLeastOnce) == "0x1")
        bridge.publish(0..<150)
        rig.connect("sender").publish(0..<1, to: "in")
        rig.pass(600)
        #expect(bridge.received.count == 1)
        #expect((10...40).contains(observer.received.count))
    }

    @Test("a delayed message goes to another member when its member's node dies")
    func delayedMemberDies() throws {
        let rig = try SettingRig(["SessionInboxSize": "20"], workers: 1) { $0.nodes = 3 }
        #expect(rig.settle(8_000) { (0..<3).allSatisfy(rig.rig.isServing) })
        let stalled = rig.connect("stalled", to: 2) { $0.properties.receiveMaximum = 2 }
        #expect(rig.subscribe(stalled, "$oshare/g/q") == "0x2")
        stalled.defersAcknowledgements = true
        let publisher = rig.connect("publisher")
        publisher.publish(0..<60)
        rig.pass(150)
        let acknowledged = publisher.count(.success)
        #expect(acknowledged < 60)
        let other = rig.connect("other", to: 1)
        #expect(rig.subscribe(other, "$oshare/g/q") == "0x2")
        rig.rig.kill(2, losesPower: false)
        #expect(rig.settle(20_000) { Set(other.receivedNumbers).isSuperset(of: acknowledged..<60) })
    }

    @Test("an MQTT 5 burst beyond the window is slowed, not disconnected")
    func batch() throws {
        let rig = try SettingRig()
        let subscriber = rig.connect("subscriber", to: 1, expiry: 600)
        #expect(rig.subscribe(subscriber, "q") == "0x2")
        let publisher = rig.connect("publisher")
        publisher.publish(0..<700)
        #expect(rig.settle { publisher.count(.success) == 700 && subscriber.received.count == 700 })
    }

    @Test(
        "a client that has acknowledged nothing is sent one window of its backlog",
        arguments: [0, 600] as [UInt32])
    func pacing(expiry: UInt32) throws {
        let rig = try SettingRig()
        let device = rig.connect("device", .v311, to: 1, expiry: expiry)
        #expect(rig.subscribe(device, "q", qos: .atLeastOnce) == "0x1")
        device.defersAcknowledgements = true
        let publisher = rig.connect("publisher")
        for number in 0..<300 {
            publisher.publish(
                "q", String(repeating: "0", count: 1_000) + "\(number)", qos: .atLeastOnce)
        }
        #expect(rig.settle { publisher.count(.success) == 300 })
        rig.pass()
        #expect((40...66).contains(device.received.count))
        device.catchUp()
        #expect(rig.settle { device.received.count == 300 })
        #expect(device.receivedNumbers == Array(0..<300))
    }
}
