import Broker
import MQTT
import Simulation
import Testing

@Suite("A publisher's order across topics")
struct PublishLineTests {
    @Test(
        "a message on a known topic waits for a retained message and for a new topic",
        arguments: QoS.allCases, [UInt32(0), 600])
    func order(qos: QoS, expiry: UInt32) throws {
        let rig = try SettingRig()
        let readers = [rig.connect("clean"), rig.connect("stored", to: 1, expiry: 600)]
        for reader in readers { #expect(rig.subscribe(reader, "t/#") == "0x2") }
        let publishers = (0..<3).map { rig.connect("p\($0)", to: $0, expiry: expiry) }
        for number in 0..<30 {
            for publisher in publishers {
                let topic = number % 3 == 1 ? "t/new/\(rig.next())" : "t/\(number % 3)"
                publisher.publish(
                    topic, "\(publisher.clientID) \(number)", qos: qos, retain: number % 6 == 0)
            }
            if number % 3 == 2 { rig.pass(20) }
        }
        #expect(rig.settle { readers.allSatisfy { $0.received.count == 90 } })
        for reader in readers {
            for name in publishers.map(\.clientID) {
                let own = reader.payloads.filter { $0.hasPrefix(name) }
                #expect(own == (0..<30).map { "\(name) \($0)" })
            }
        }
    }

    @Test("a subscriber ends with the stored value when two publishers retain one topic")
    func commonTopic() throws {
        let rig = try SettingRig()
        let reader = rig.connect("reader")
        #expect(rig.subscribe(reader, "state") == "0x2")
        for round in 0..<30 {
            let slow = rig.connect(to: round % 3)
            let quick = rig.connect(to: round % 3)
            for _ in 0..<5 { slow.publish("new/\(rig.next())", "x", retain: true) }
            slow.publish("state", "slow", retain: true)
            quick.publish("state", "quick", retain: true)
            #expect(rig.settle { reader.received.count == 2 * (round + 1) })
            #expect(rig.subscribe(slow, "state") == "0x2")
            #expect(rig.settle { !slow.received.isEmpty })
            #expect(slow.payloads.first == reader.payloads.last)
        }
    }

    @Test("a burst that is longer than a line arrives whole and in order")
    func longBurst() throws {
        let rig = try SettingRig()
        let reader = rig.connect("reader")
        #expect(rig.subscribe(reader, "t/#") == "0x2")
        let publisher = rig.connect("publisher", to: 1)
        let payloads = (0..<WorkerLimits.lineMax * 2).map { "\($0)" }
        for payload in payloads {
            publisher.publish("t/" + payload, payload, retain: payload == "0")
        }
        #expect(rig.settle(20_000) { reader.received.count == payloads.count })
        #expect(reader.payloads == payloads)
    }
}
