import Base
import MQTT
import Policy
import Simulation
import Testing

@Suite("Shared groups that span nodes")
struct ClusterWideGroupTests {
    @Test(
        """
        [setting ClusterWideSharedGroups] the named groups distribute messages round-robin across \
        all nodes
        """,
        arguments: [QoS.atMostOnce, .atLeastOnce])
    func turns(qos: QoS) throws {
        var options = RigOptions()
        options.nodes = 3
        options.workers = 2
        let rig = Rig(seed: 7, options)
        let publisher = RigClient(rig, "publisher")
        let members = (0..<3).map { RigClient(rig, "member-\($0)") }
        let all = [publisher] + members
        publisher.connect(to: 0)
        for (node, member) in members.enumerated() { member.connect(to: node * 2) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        for member in members {
            let asked = member.subscribe(["$share/jobs/a"])
            #expect(rig.settle(all) { member.responses[asked] != nil })
        }
        var sent = 0
        for (names, parts) in [
            ("", [6, 0, 0]), ("mail, jobs", [2, 2, 2]), ("job,jobs2,*s", [6, 0, 0]),
            ("*", [2, 2, 2]),
        ] {
            var overrides = TenantOverrides()
            try overrides.set("ClusterWideSharedGroups", to: names)
            try options.tenants.update { [overrides] table throws(SettingError) in
                try table.store(overrides, for: .standard)
            }
            let start = rig.now
            #expect(rig.settle(all) { rig.now - start > .milliseconds(50) })
            let before = members.map(\.received.count)
            for number in sent..<sent + 6 { publisher.publish("a", "\(number)", qos: qos) }
            sent += 6
            #expect(rig.settle(all) { members.flatMap(\.received).count == sent })
            #expect(zip(members, before).map { $0.received.count - $1 } == parts, "\(names)")
        }
        #expect(all.flatMap(\.complaints) == [])
    }
}
