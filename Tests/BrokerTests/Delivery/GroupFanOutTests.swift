import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

@Suite("Messages for many shared groups")
struct GroupFanOutTests {
    /// Each client is the only member of its group. Every second one has a persistent session.
    private func members(_ count: Int, _ rig: SettingRig) -> [RigClient] {
        (0..<count).map { number in
            let member = rig.connect("member-\(number)", expiry: number % 2 == 0 ? 0 : 600)
            #expect(rig.subscribe(member, "$share/g\(number)/all/#") == "0x2")
            return member
        }
    }

    private func slicingRig() throws -> SettingRig {
        try SettingRig(workers: 1) { ($0.fanOut.storedSlice, $0.fanOut.storedWindow) = (4, 8) }
    }

    @Test("by default, each of 120 groups gets a message")
    func unlimited() throws {
        let rig = try SettingRig(workers: 1)
        let members = members(120, rig)
        #expect(rig.publish(rig.connect("publisher"), "all/a") == "0x0")
        #expect(rig.settle { members.allSatisfy { $0.received.count == 1 } })
        #expect(rig.drops(.fanoutLimit) == 0)
    }

    @Test(
        "they reach a few groups in each turn, and keep their order",
        arguments: QoS.allCases, [UInt32(0), 600])
    func slices(qos: QoS, publisherExpiry: UInt32) throws {
        let rig = try slicingRig()
        let members = members(30, rig)
        let direct = stride(from: 0, to: members.count, by: 2).map { members[$0] }
        let publisher = rig.connect("publisher", expiry: publisherExpiry)
        let payloads = (0..<5).map { "\($0)" }
        for payload in payloads { publisher.publish("all/a", payload, qos: qos) }
        var wasPartial = false
        let isDone = rig.settle {
            if (1..<direct.count).contains(direct.count { $0.received.isEmpty }) {
                wasPartial = true
            }
            return members.allSatisfy { $0.received.count == 5 } && publisher.sending.isEmpty
        }
        #expect(isDone && wasPartial)
        #expect(members.allSatisfy { $0.payloads == payloads })
    }

    @Test("the publisher's message for one group waits for them", arguments: QoS.allCases)
    func acrossTopics(qos: QoS) throws {
        let rig = try slicingRig()
        let members = members(30, rig)
        let chosen = [members[0], members[14], members[28]]
        for (number, member) in chosen.enumerated() {
            #expect(rig.subscribe(member, "$share/few\(number)/few") == "0x2")
        }
        let publisher = rig.connect("publisher")
        let payloads = (0..<8).map { "\($0)" }
        for (index, payload) in payloads.enumerated() {
            publisher.publish(index % 2 == 0 ? "all/a" : "few", payload, qos: qos)
        }
        #expect(rig.settle { chosen.allSatisfy { $0.received.count == payloads.count } })
        #expect(chosen.allSatisfy { $0.payloads == payloads })
    }

    @Test("MaxGroupFanout applies to the whole message, not to each slice")
    func limited() throws {
        let rig = try slicingRig()
        let members = members(30, rig)
        try rig.set(["MaxGroupFanout": "10"])
        _ = rig.publish(rig.connect("publisher"), "all/a")
        rig.pass()
        #expect(members.count { $0.received.count == 1 } == 10)
        #expect(rig.drops(.fanoutLimit) == 20)
    }
}
