import Base
import Broker
import Simulation
import Testing

@Suite("QoS 2 from persistent sessions in ordered groups")
struct OrderedQoS2Tests {
    @Test(
        "QoS 2 goes to the same member as QoS 1, and waits while that member is away",
        arguments: [0, 600] as [UInt32])
    func sameMember(expiry: UInt32) throws {
        let rig = try SettingRig {
            ($0.versions, $0.fanOut.deduplication) = ([.supported], .tiny)
        }
        let members = (0..<3).map {
            rig.connect("member-\($0)", to: $0, expiry: expiry) { $0.properties.receiveMaximum = 2 }
        }
        for member in members { #expect(rig.subscribe(member, "$oshare/g/q") == "0x2") }
        let publishers = (0..<12).map { rig.connect("\($0)", expiry: 600) }
        for publisher in publishers {
            #expect(rig.publish(publisher, "q", publisher.clientID) == "0x0")
        }
        rig.pass(200)
        let assigned = members.map(\.payloads)
        if expiry > 0 { rig.end(members[0]) }
        for number in 0..<5 {
            for publisher in publishers {
                publisher.publish("q", "\(publisher.clientID) \(number)", qos: .exactlyOnce)
            }
        }
        rig.pass(1_000)
        if expiry > 0 { rig.connect(members[0], expiry: expiry) }
        #expect(rig.settle { members.flatMap(\.payloads).count == 72 })
        for (member, names) in zip(members, assigned) {
            for name in names {
                #expect(
                    member.payloads.filter { $0.hasPrefix(name + " ") }
                        == (0..<5).map { "\(name) \($0)" })
            }
        }
    }
}
