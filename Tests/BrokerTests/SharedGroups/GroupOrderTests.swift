import Base
import MQTT
import Simulation
import Testing

@Suite("Order of a publisher's messages at the members of a shared group")
struct GroupOrderTests {
    @Test(
        "each member gets the messages in order while members fall behind and catch up",
        arguments: [QoS.atMostOnce, .atLeastOnce, .exactlyOnce], 1...4 as ClosedRange<UInt64>)
    func ordered(qos: QoS, seed: UInt64) throws {
        // Odd seeds have a persistent member; seeds 1 and 2 have small windows.
        let rig = try SettingRig(["MaxSendWindow": seed > 2 ? "1024" : "8"], seed: seed)
        let members = (0..<3).map {
            rig.connect("member-\($0)", to: $0, expiry: $0 == 2 && seed % 2 == 1 ? 600 : 0)
        }
        for member in members { #expect(rig.subscribe(member, "$share/g/q") == "0x2") }
        let publisher = rig.connect("publisher")
        var random = SeededRandom(seed: seed)
        var sent = 0
        for _ in 0..<60 {
            let count = random.below(12)
            publisher.publish(sent..<sent + count, qos: qos)
            sent += count
            let member = members[random.below(members.count)]
            if random.chance(percent: 50) {
                member.defersAcknowledgements = true
            } else {
                member.catchUp()
            }
            rig.pass(1 + random.below(8))
        }
        for member in members { member.catchUp() }
        #expect(rig.settle(8_000) { members.reduce(0) { $0 + $1.received.count } == sent })
        for member in members {
            #expect(member.receivedNumbers == member.receivedNumbers.sorted())
        }
    }

    @Test(
        "a client in several groups gets a persistent publisher's messages in order",
        arguments: 1...4 as ClosedRange<UInt64>)
    func severalGroups(seed: UInt64) throws {
        let rig = try SettingRig(seed: seed)
        let members = (0..<3).map { rig.connect("member-\($0)", .v311, to: $0) }
        for (number, member) in members.enumerated() {
            #expect(rig.subscribe(member, "$share/a/+") == "0x2")
            if number > 0 {
                #expect(rig.subscribe(member, "$share/b/q", qos: .atLeastOnce) == "0x1")
            }
        }
        let publisher = rig.connect("publisher", expiry: 600)
        publisher.publish(1_000..<1_001, to: "other", qos: .exactlyOnce)
        publisher.publish(100..<120)
        publisher.publish(0..<20, qos: .exactlyOnce)
        #expect(rig.settle(8_000) { members.reduce(0) { $0 + $1.received.count } == 81 })
        for member in members {
            for range in [0..<20, 100..<120] {
                let numbers = member.receivedNumbers.filter(range.contains)
                #expect(numbers == numbers.sorted())
            }
        }
    }

    @Test("a member on another worker whose window is full is skipped and returns no messages")
    func busyMember() throws {
        let rig = try SettingRig(["MaxSendWindow": "1024"])
        let members = (1...2).map { rig.connect("member-\($0)", to: $0) }
        for member in members { #expect(rig.subscribe(member, "$share/g/q") == "0x2") }
        members[0].defersAcknowledgements = true
        let publisher = rig.connect("publisher")
        for round in 0..<30 {
            publisher.publish(round * 100..<round * 100 + 100)
            #expect(rig.settle { publisher.sending.isEmpty })
        }
        #expect(members[1].received.count >= 3_000 - 1_024 - 100)
        members[0].catchUp()
        #expect(rig.settle { members[0].received.count + members[1].received.count == 3_000 })
        for member in members {
            #expect(member.receivedNumbers == member.receivedNumbers.sorted())
        }
        #expect(rig.rig.rigWorkers.allSatisfy { $0.worker.metrics.deliveriesReturned == 0 })
    }

    @Test("a publisher is served directly again once the group's queue has delivered its messages")
    func returnsToDirect() throws {
        let rig = try SettingRig(["MaxSendWindow": "8"])
        let member = rig.connect("member")
        #expect(rig.subscribe(member, "$share/g/q") == "0x2")
        let publisher = rig.connect("publisher")
        publisher.publish(0..<30)
        #expect(rig.settle { member.received.count == 30 })
        rig.pass(500)
        let leased = rig.rig.rigWorkers[0].worker.metrics[.groupPushes]
        #expect(leased > 0)
        #expect(rig.publish(publisher, "q") == "0x0")
        #expect(rig.settle { member.received.count == 31 })
        #expect(rig.rig.rigWorkers[0].worker.metrics[.groupPushes] == leased)
    }
}
