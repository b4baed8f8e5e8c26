import Base
import Broker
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
            (String?.none, [2, 2, 2]), ("", [6, 0, 0]), ("mail, jobs", [2, 2, 2]),
            ("job,jobs2,*s", [6, 0, 0]),
            ("*", [2, 2, 2]),
        ] {
            var overrides = TenantOverrides()
            if let names { try overrides.set("ClusterWideSharedGroups", to: names) }
            try options.tenants.update { [overrides] table throws(SettingError) in
                try table.store(overrides, for: .standard)
            }
            let start = rig.now
            #expect(rig.settle(all) { rig.now - start > .milliseconds(50) })
            let before = members.map(\.received.count)
            for number in sent..<sent + 6 { publisher.publish("a", "\(number)", qos: qos) }
            sent += 6
            #expect(rig.settle(all) { members.flatMap(\.received).count == sent })
            #expect(zip(members, before).map { $0.received.count - $1 } == parts, "\(names as Any)")
        }
        #expect(all.flatMap(\.complaints) == [])
    }

    @Test(
        "members on other nodes get work while the member on the publisher's node has a backlog",
        arguments: [0, 1])
    func backlog(worker: Int) throws {
        var options = RigOptions()
        options.nodes = 3
        options.workers = 2
        options.versions = [.supported, .supported, .supported]
        var overrides = TenantOverrides()
        try overrides.set("ClusterWideSharedGroups", to: "")
        try options.tenants.update { [overrides] table throws(SettingError) in
            try table.store(overrides, for: .standard)
        }
        let rig = Rig(seed: 8, options)
        let publisher = RigClient(rig, "publisher")
        let members = (0..<3).map { RigClient(rig, "member-\($0)") }
        let all = [publisher] + members
        publisher.connect(to: 0)
        for (member, index) in zip(members, [worker, 2, 4]) { member.connect(to: index) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        for member in members {
            let asked = member.subscribe(["$share/jobs/a"])
            #expect(rig.settle(all) { member.responses[asked] != nil })
        }
        var sent = 0
        func publish(_ count: Int) -> [Int] {
            let before = members.map(\.received.count)
            for _ in 0..<count {
                publisher.publish("a", "\(sent)", qos: .atLeastOnce)
                sent += 1
                #expect(rig.settle(all) { members.flatMap(\.received).count == sent })
                _ = rig.settle(all, 4) { false }
            }
            return zip(members, before).map { $0.received.count - $1 }
        }
        let backlog = WorkerLimits.groupBacklogMessagesMin
        members[0].defersAcknowledgements = true
        let parts = publish(backlog + 30)
        #expect(parts[0] == backlog && parts[1] > 0 && parts[2] > 0, "\(parts)")
        // The second member stalls too, and the third gets the rest.
        members[1].defersAcknowledgements = true
        #expect(publish(100)[1] <= backlog + 10)
        members[0].defersAcknowledgements = false
        members[0].sendDeferred()
        _ = rig.settle(all, 20) { false }
        #expect(publish(6) == [6, 0, 0])
        #expect(all.flatMap(\.complaints) == [])
    }
}
