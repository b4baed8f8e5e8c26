import Base
import MQTT
import NodeSetup
import Simulation
import Testing

/// A device that publishes its next message when the last one has been acknowledged.
private final class Device {
    let client: RigClient
    private let topics: [String]
    private(set) var sentCount = 0

    init(_ client: RigClient, topics: [String] = ["q"]) {
        self.client = client
        self.topics = topics
    }

    func act() {
        guard client.sending.isEmpty else { return }
        client.publish(topics[sentCount % topics.count], "\(sentCount)", qos: .atLeastOnce)
        sentCount += 1
    }
}

extension SettingRig {
    /// Lets the device publish for some time. Each slow subscriber acknowledges a message every
    /// 100 ms. Returns the number of messages that the device has published in that time.
    @discardableResult
    fileprivate func run(_ device: Device, beside slow: [RigClient], milliseconds: Int) -> Int {
        let (before, end) = (device.sentCount, rig.now + .milliseconds(milliseconds))
        var nextRead = rig.now
        while rig.now < end {
            device.act()
            if rig.now >= nextRead {
                for client in slow { client.sendDeferred(1) }
                nextRead = rig.now + .milliseconds(100)
            }
            pass(5)
        }
        return device.sentCount - before
    }

    fileprivate func fastSubscriber(
        _ filter: String = "q", to worker: Int = 2, expiry: UInt32 = 0
    ) -> RigClient {
        let client = connect("fast", to: worker, expiry: expiry)
        #expect(subscribe(client, filter) == "0x2")
        return client
    }

    fileprivate func abandonedSession(user: String = "", _ filter: String = "q") -> RigClient {
        let client = connect("abandoned", to: 1, expiry: 600, user: user)
        #expect(subscribe(client, filter) == "0x2")
        end(client)
        return client
    }
}

@Suite("Isolation of slow subscribers")
struct IsolationTests {
    private static let settings = ["SessionInboxSize": "40", "SlowConsumerBudgetSeconds": "1"]

    private static func rig(_ more: [String: String] = [:], nodes: Int = 1) throws -> SettingRig {
        let all = settings.merging(more) { $1 }
        let rig = try SettingRig(all, workers: nodes == 1 ? 3 : 1) {
            $0.nodes = nodes
            $0.versions = Array(repeating: .supported, count: nodes)
        }
        if nodes > 1 { #expect(rig.settle(8_000) { (0..<nodes).allSatisfy(rig.rig.isServing) }) }
        return rig
    }

    @Test(
        """
        [setting SlowConsumerBudgetSeconds] a subscriber that keeps messages from another is \
        isolated, and the other gets every message
        """,
        arguments: QueueOwner.allCases, [1, 3])
    func isolates(owner: QueueOwner, nodes: Int) throws {
        let rig = try Self.rig(nodes: nodes)
        let slow = rig.stalledSubscriber(owner)
        let fast = rig.fastSubscriber(expiry: owner.expiry)
        let device = Device(rig.connect("device"))
        rig.run(device, beside: [slow], milliseconds: 4_000)
        #expect(rig.count(.subscriberIsolated) == 1 && rig.count(.queueNearlyFull) >= 1)
        #expect(rig.run(device, beside: [slow], milliseconds: 1_000) > 25)
        #expect(rig.settle { fast.received.count == device.sentCount })
        #expect(fast.receivedNumbers == Array(0..<device.sentCount))
        #expect(rig.settle { device.client.count(.success) == device.sentCount })
        if owner == .cleanSession {
            #expect(rig.end(of: slow) == "DISCONNECT 0x97")
        } else {
            #expect(rig.end(of: slow) == nil)
            #expect(rig.drops(.overflow) + rig.drops(.groupUnavailable) > 0)
        }
    }

    @Test(
        "a subscriber of the publisher's other topic counts as harmed",
        arguments: [QueueOwner.cleanSession, .persistentSession], ["other", "$share/f/other"])
    func otherTopic(owner: QueueOwner, filter: String) throws {
        let rig = try Self.rig()
        let slow = rig.stalledSubscriber(owner)
        _ = rig.fastSubscriber(filter)
        let device = Device(rig.connect("device"), topics: ["q", "other"])
        rig.run(device, beside: [slow], milliseconds: 5_000)
        #expect(rig.count(.subscriberIsolated) == 1)
    }

    @Test(
        "a lone backend slows its publishers without limit and loses nothing",
        arguments: QueueOwner.allCases)
    func lone(owner: QueueOwner) throws {
        let rig = try Self.rig()
        let slow = rig.stalledSubscriber(owner)
        // Neither of these waits for the device.
        _ = rig.fastSubscriber("unrelated")
        let away = rig.connect("away", expiry: 600)
        #expect(rig.subscribe(away, "q", qos: .atMostOnce) == "0x0")
        rig.end(away)
        let device = Device(rig.connect("device"))
        rig.run(device, beside: [slow], milliseconds: 4_000)
        slow.catchUp()
        #expect(rig.settle { slow.received.count == device.sentCount })
        #expect(slow.receivedNumbers == Array(0..<device.sentCount))
        #expect(rig.count(.subscriberIsolated) == 0 && rig.end(of: slow) == nil)
    }

    @Test(
        "a subscriber that would not receive the messages does not count as harmed",
        arguments: [0, 600] as [UInt32])
    func excluded(expiry: UInt32) throws {
        let rules = try RigStage.table("deny subscribe q client=fast\ndefault allow\n")
        let rig = try SettingRig(Self.settings.merging(["SlowConsumerBudgetSeconds": "3"]) { $1 }) {
            $0.authoriser = FileAuthoriser(rules)
        }
        let slow = rig.stalledSubscriber(.persistentSession)
        _ = rig.fastSubscriber("#", expiry: expiry)
        let device = Device(rig.connect("device", expiry: expiry))
        _ = device.client.subscribe(["q"], noLocal: true)
        rig.run(device, beside: [slow], milliseconds: 8_000)
        #expect(rig.count(.queueNearlyFull) > 0 && rig.count(.subscriberIsolated) == 0)
    }

    @Test(
        "a publisher's echo and a QoS 0 watcher do not isolate a persistent backend",
        arguments: [0, 600] as [UInt32], ["q", "$share/w/q", "$oshare/w/q"])
    func noWitness(expiry: UInt32, filter: String) throws {
        let rig = try Self.rig(nodes: 3)
        let slow = rig.stalledSubscriber(.persistentSession)
        #expect(
            rig.subscribe(rig.connect("watcher", to: 2, expiry: expiry), filter, qos: .atMostOnce)
                == "0x0")
        let device = Device(rig.connect("device", expiry: expiry))
        #expect(rig.subscribe(device.client, "q") == "0x2")
        rig.run(device, beside: [slow], milliseconds: 5_000)
        #expect(rig.count(.queueNearlyFull) > 0 && rig.count(.subscriberIsolated) == 0)
    }

    @Test("an isolation lasts while there is a witness, and ends when it leaves")
    func endsWithWitness() throws {
        let rig = try Self.rig()
        let slow = rig.stalledSubscriber(.persistentSession)
        let fast = rig.fastSubscriber()
        let device = Device(rig.connect("device"))
        rig.run(device, beside: [slow], milliseconds: 4_000)
        #expect(rig.run(device, beside: [slow], milliseconds: 8_000) > 400)
        rig.end(fast)
        rig.run(device, beside: [slow], milliseconds: 4_000)
        let dropped = rig.drops(.overflow)
        #expect(rig.run(device, beside: [slow], milliseconds: 12_000) > 0)
        #expect(dropped > 0 && rig.drops(.overflow) == dropped && rig.end(of: slow) == nil)
        #expect(rig.count(.subscriberIsolated) == 1)
    }

    @Test("the budgets of slow subscribers that fall behind one after another do not add up")
    func succession() throws {
        let rig = try Self.rig(["SlowConsumerBudgetSeconds": "3"])
        _ = rig.fastSubscriber()
        let device = Device(rig.connect("device"))
        for (number, milliseconds) in [6_000, 6_000, 2_900].enumerated() {
            let slow = rig.connect("slow-\(number)", expiry: 600) {
                $0.properties.receiveMaximum = 2
            }
            #expect(rig.subscribe(slow, "q") == "0x2")
            slow.defersAcknowledgements = true
            rig.run(device, beside: [slow], milliseconds: milliseconds)
            #expect(rig.count(.subscriberIsolated) == number + 1)
        }
    }

    @Test("the persistent member of an essential ordered group is not isolated")
    func essentialOrderedGroup() throws {
        let rig = try Self.rig(["EssentialSubscribers": "group:g"])
        let slow = rig.connect("slow", expiry: 600) { $0.properties.receiveMaximum = 2 }
        #expect(rig.subscribe(slow, "$oshare/g/q") == "0x2")
        slow.defersAcknowledgements = true
        _ = rig.fastSubscriber()
        let device = Device(rig.connect("device"))
        rig.run(device, beside: [slow], milliseconds: 4_000)
        slow.catchUp()
        #expect(rig.settle { slow.received.count == device.sentCount })
        #expect(rig.count(.subscriberIsolated) == 0)
    }

    @Test("equally slow subscribers lose nothing", arguments: [0, 600] as [UInt32])
    func equals(expiry: UInt32) throws {
        let rig = try Self.rig()
        let slow = (0..<3).map { number in
            let client = rig.connect("slow-\(number)", to: number, expiry: expiry) {
                $0.properties.receiveMaximum = 2
            }
            #expect(rig.subscribe(client, "q") == "0x2")
            client.defersAcknowledgements = true
            return client
        }
        let device = Device(rig.connect("device"))
        rig.run(device, beside: slow, milliseconds: 4_000)
        for client in slow { client.catchUp() }
        #expect(rig.settle { slow.allSatisfy { $0.received.count == device.sentCount } })
        #expect(rig.count(.subscriberIsolated) == 0)
    }

    @Test("a used budget follows the client to another node")
    func followsClient() throws {
        let rig = try Self.rig(nodes: 3)
        let slow = rig.stalledSubscriber(.cleanSession)
        _ = rig.fastSubscriber()
        let device = Device(rig.connect("device"))
        rig.run(device, beside: [slow], milliseconds: 4_000)
        #expect(rig.end(of: slow) == "DISCONNECT 0x97")
        let again = rig.stalledSubscriber(.cleanSession, to: 2)
        for _ in 0..<40 { #expect(rig.publish(device.client, "q") == "0x0") }
        #expect(rig.end(of: again) == "DISCONNECT 0x97" && rig.count(.subscriberIsolated) == 1)
    }

    @Test(
        "[setting EssentialSubscribers] an essential subscriber loses nothing beside a fast one",
        arguments: [
            (QueueOwner.cleanSession, "client:stalled"), (.persistentSession, "stall*"),
            (.cleanGroupMember, "group:g"), (.persistentGroupMember, "x, g"),
        ])
    func essential(owner: QueueOwner, names: String) throws {
        let rig = try Self.rig(["EssentialSubscribers": names])
        let slow = rig.stalledSubscriber(owner)
        _ = rig.fastSubscriber()
        let device = Device(rig.connect("device"))
        rig.run(device, beside: [slow], milliseconds: 4_000)
        slow.catchUp()
        #expect(rig.settle { slow.received.count == device.sentCount })
        #expect(slow.receivedNumbers == Array(0..<device.sentCount))
        #expect(rig.count(.subscriberIsolated) == 0)
    }

    @Test(
        "an abandoned session loses messages, and publishers are refused only if nobody took one",
        arguments: ["q", "$share/g/q"], [0, 600] as [UInt32])
    func abandoned(filter: String, expiry: UInt32) throws {
        let rig = try Self.rig(["SessionInboxSize": "4"])
        _ = rig.abandonedSession(filter)
        let publisher = rig.connect("publisher", expiry: expiry)
        let codes = (0..<5).map { _ in rig.publish(publisher, "q", qos: .exactlyOnce) }
        #expect(codes == ["0x0", "0x0", "0x0", "0x0", "0x97"])
        #expect(rig.count(.queueNearlyFull) == 1)
        let fast = rig.fastSubscriber(expiry: expiry)
        #expect(rig.publish(publisher, "q", qos: .exactlyOnce) == "0x0")
        #expect(rig.publish(publisher, "q") == "0x0")
        #expect(rig.settle { fast.received.count == 2 })
        #expect(rig.drops(.overflow) + rig.drops(.groupUnavailable) == 3)
        #expect(rig.count(.subscriberIsolated) == 1)
        rig.end(fast)
        if expiry == 0 { #expect(rig.publish(publisher, "q") == "0x97") }
    }

    @Test(
        "the full queue of an essential subscriber refuses MQTT 5 and holds MQTT 3.1.1",
        arguments: [("client:abandoned", true), ("user:billing", true), ("user:other", false)])
    func essentialOffline(names: String, isEssential: Bool) throws {
        let rig = try Self.rig(["SessionInboxSize": "2", "EssentialSubscribers": names])
        let away = rig.abandonedSession(user: "billing")
        _ = rig.fastSubscriber()
        let five = rig.connect("five")
        let codes = (0..<3).map { rig.publish(five, "q", "\($0)") }
        #expect(codes == ["0x0", "0x0", isEssential ? "0x97" : "0x0"])
        let three = rig.connect("three", .v311, to: 2)
        three.publish(3..<4)
        rig.pass(500)
        #expect(three.count(.success) == (isEssential ? 0 : 1))
        guard isEssential else { return }
        rig.connect(away, expiry: 600, user: "billing")
        #expect(rig.settle { three.count(.success) == 1 && away.received.count == 3 })
        #expect(away.receivedNumbers == [0, 1, 3])
    }

    @Test("an explicit backpressure policy isolates nobody")
    func backpressure() throws {
        let rig = try Self.rig(["SlowConsumerPolicy": "backpressure"])
        let slow = rig.stalledSubscriber(.cleanSession)
        _ = rig.fastSubscriber()
        rig.run(Device(rig.connect("device")), beside: [slow], milliseconds: 4_000)
        #expect(rig.count(.subscriberIsolated) == 0 && rig.end(of: slow) == nil)
    }

    @Test("a slow subscriber gets no new budget with a new client ID")
    func newClientID() throws {
        let rig = try Self.rig()
        let first = rig.stalledSubscriber(.cleanSession)
        _ = rig.fastSubscriber()
        let device = Device(rig.connect("device"))
        rig.run(device, beside: [first], milliseconds: 4_000)
        try #require(rig.end(of: first) == "DISCONNECT 0x97")
        let second = rig.connect("renamed", to: 1) { $0.properties.receiveMaximum = 2 }
        #expect(rig.subscribe(second, "q") == "0x2")
        second.defersAcknowledgements = true
        for _ in 0..<30 { #expect(rig.publish(device.client, "q") == "0x0") }
        rig.run(device, beside: [second], milliseconds: 900)
        #expect(rig.end(of: second) == "DISCONNECT 0x97")
    }

    @Test(
        "fan-out limits pass over essential subscribers",
        arguments: [
            ("MaxPersistentFanout", "1", "q", 600), ("MaxPersistentFanoutBytes", "1", "q", 600),
            ("TotalPersistentFanOutBytesPerSeconds", "1", "q", 600),
            ("TotalTransientFanOutBytesPerSeconds", "1", "q", 0),
            ("MaxGroupFanout", "1", "$share/NAME/q", 0),
        ] as [(String, String, String, UInt32)])
    func fanOutLimits(setting: String, value: String, filter: String, expiry: UInt32) throws {
        let rig = try Self.rig([setting: value, "EssentialSubscribers": "vital*"])
        let readers = ["a", "b", "c", "vital1", "vital2"].map { name in
            let reader = rig.connect(name, expiry: expiry)
            #expect(rig.subscribe(reader, filter.replacing("NAME", with: name)) == "0x2")
            return reader
        }
        let publisher = rig.connect("publisher")
        for _ in 0..<5 { #expect(rig.publish(publisher, "q") == "0x0") }
        #expect(rig.settle { readers.suffix(2).allSatisfy { $0.received.count == 5 } })
        #expect(readers.prefix(3).map(\.received.count).reduce(0, +) <= 5)
    }
}
