import Base
import Broker
import KV
import MQTT
import Policy
import Simulation
import Testing

@Suite("A persistent session whose connection has another mount point")
struct MovedSessionTests {
    private struct Fleet {
        let stage: RigStage
        let backend: RigClient
        let device: RigClient

        init(_ prefix: String, nodes: Int = 1, version: ClusterVersion? = nil) throws {
            let versions = version.map { VersionRange(oldest: $0, newest: $0) } ?? .supported
            stage = try RigStage(workers: nodes == 1 ? 3 : 1) {
                $0.nodes = nodes
                $0.hasDisk = true
                $0.versions = Array(repeating: versions, count: nodes)
            }
            backend = stage.client("backend", to: 1, user: "backend")
            device = RigClient(stage.rig, "device")
            try reconnect(prefix)
        }

        /// Gives the device this prefix, or none if it is empty, and resumes its session.
        func reconnect(
            _ prefix: String, expiry: UInt32 = 3_600, settings: [String: String] = [:],
            change: (inout ConnectPacket) -> Void = { _ in }
        ) throws {
            leave()
            var overrides = TenantOverrides()
            if !prefix.isEmpty { try overrides.set("MountPoints", to: "\(prefix) user=device") }
            for (name, value) in settings { try overrides.set(name, to: value) }
            try stage.rig.options.tenants.update { [overrides] table throws(SettingError) in
                try table.store(overrides, for: .standard)
            }
            pause()
            stage.connect(device, user: "device", expiry: expiry, cleanStart: false, change)
            stage.settle([device]) { device.isConnected }
        }

        func leave() {
            if device.isConnected { device.leave() }
            pause()
        }

        func pause(_ others: [RigClient] = []) {
            stage.pass([backend, device] + others, for: .milliseconds(500))
        }

        /// The payload is the topic, so that it shows which message the device has got.
        func publish(_ topics: String..., qos: QoS = .atLeastOnce) {
            for topic in topics { backend.publish(topic, topic, qos: qos) }
            stage.settle([backend]) { backend.sending.isEmpty }
        }

        /// Restarts the only node with version 10.
        func upgrade() {
            leave()
            let rig = stage.rig
            rig.kill(0, losesPower: false)
            rig.install(VersionRange(oldest: .confinement, newest: .confinement), on: 0)
            rig.revive(0)
            let host = { rig.rigWorkers[0].worker.host }
            let isActive = { host().isReady && host().nodeRegistry.activeVersion == .confinement }
            #expect(rig.run(40_000) { isActive() })
            stage.connect(backend, user: "backend")
        }

        /// What the device has received on its current connection, as `TOPIC=PAYLOAD`.
        func received() -> [String] {
            pause()
            #expect(device.complaints.isEmpty)
            return device.received.filter { $0.connection == device.connectionCount }
                .map { "\($0.topic)=\($0.payload)" }
        }
    }

    @Test(
        "its subscriptions work under the new prefix as soon as CONNACK has arrived",
        arguments: [("", "b/"), ("a/", "b/"), ("a/", "")], [1, 3])
    func subscriptionsMove(prefixes: (String, String), nodes: Int) throws {
        let (old, new) = prefixes
        let fleet = try Fleet(old, nodes: nodes)
        _ = fleet.stage.subscribe(fleet.device, "cmd", "$share/g/job")
        try fleet.reconnect(new)
        #expect(fleet.device.connack?.sessionPresent == true)
        fleet.publish(new + "cmd", new + "job", old + "cmd", old + "job")
        #expect(fleet.received().sorted() == ["cmd=\(new)cmd", "job=\(new)job"])
    }

    @Test("it moves although the connection asks for no expiry interval")
    func withoutExpiry() throws {
        let fleet = try Fleet("")
        _ = fleet.stage.subscribe(fleet.device, "#")
        try fleet.reconnect("b/", expiry: 0)
        fleet.publish("secret", "b/cmd")
        #expect(fleet.received() == ["cmd=b/cmd"])
    }

    @Test(
        "its queued messages wait for its return, and keep no newer one out of a full queue",
        arguments: [QoS.atLeastOnce, .exactlyOnce], [false, true])
    func queuedMessagesWait(qos: QoS, areInFlight: Bool) throws {
        let settings = ["SessionInboxSize": "4"]
        let fleet = try Fleet("a/")
        try fleet.reconnect("a/", settings: settings)
        _ = fleet.stage.subscribe(fleet.device, "#")
        fleet.device.acknowledges = false
        if !areInFlight { fleet.leave() }
        fleet.publish("a/1", "a/2", "a/3", qos: qos)
        fleet.leave()
        fleet.device.acknowledges = true
        for _ in 0..<2 {
            try fleet.reconnect("b/", settings: settings)
            fleet.pause()
            fleet.leave()
            fleet.publish("b/1", "b/2", "b/3", "b/4", qos: qos)
            try fleet.reconnect("b/", settings: settings)
            #expect(fleet.received() == (1...4).map { "\($0)=b/\($0)" })
        }
        fleet.leave()
        fleet.device.forgetSession()
        try fleet.reconnect("a/", settings: settings)
        #expect(fleet.received() == (1...3).map { "\($0)=a/\($0)" })
        #expect(fleet.stage.drops(.noSubPermission) == 0)
    }

    @Test("the messages of an ordered group go back to that group")
    func orderedGroup() throws {
        let fleet = try Fleet("a/")
        _ = fleet.stage.subscribe(fleet.device, "$oshare/g/#")
        fleet.leave()
        fleet.publish("a/1", "a/2", "a/3")
        let other = fleet.stage.client("other", to: 2, user: "other")
        _ = fleet.stage.subscribe(other, "$oshare/g/a/#")
        try fleet.reconnect("b/")
        fleet.stage.settle([other, fleet.device]) { other.received.count == 3 }
        #expect(other.received.map(\.topic) == ["a/1", "a/2", "a/3"])
        try fleet.reconnect("a/")
        #expect(fleet.received().isEmpty)
    }

    @Test(
        "a group keeps its backlog while its only member is away", arguments: ["$share", "$oshare"])
    func onlyMember(share: String) throws {
        let fleet = try Fleet("a/")
        _ = fleet.stage.subscribe(fleet.device, share + "/g/#")
        fleet.leave()
        fleet.publish("a/1", "a/2")
        try fleet.reconnect("b/")
        #expect(fleet.received().isEmpty)
        try fleet.reconnect("a/")
        #expect(fleet.received() == ["1=a/1", "2=a/2"])
    }

    @Test("its will and its automatic subscriptions have the new prefix")
    func willAndAutomaticSubscriptions() throws {
        let settings = ["AutoSubscribe": "config qos=1"]
        let fleet = try Fleet("a/")
        try fleet.reconnect("a/", settings: settings)
        _ = fleet.stage.subscribe(fleet.backend, "+/status")
        try fleet.reconnect("b/", settings: settings) {
            $0.will = WillMessage(
                topic: Array("status".utf8), payload: [], qos: .atLeastOnce, retain: false)
        }
        fleet.publish("a/config", "b/config")
        #expect(fleet.received() == ["config=b/config"])
        fleet.device.cut()
        fleet.stage.settle([fleet.backend]) { !fleet.backend.received.isEmpty }
        #expect(fleet.backend.received.map(\.topic) == ["b/status"])
    }

    @Test("a QoS 2 message that the client repeats under the new prefix is published once")
    func repeatedPublish() throws {
        let fleet = try Fleet("a/")
        _ = fleet.stage.subscribe(fleet.backend, "+/reading")
        fleet.device.publish("reading", "7", qos: .exactlyOnce)
        // The device does not read its PUBREC.
        fleet.stage.settle([fleet.backend]) { !fleet.backend.received.isEmpty }
        fleet.device.cut()
        try fleet.reconnect("b/")
        fleet.device.resumeSending()
        fleet.stage.settle([fleet.device]) { fleet.device.sending.isEmpty }
        fleet.pause()
        #expect(fleet.backend.received.map(\.topic) == ["a/reading"])
    }

    @Test(
        "before version 10, the connection is confined and the filters wait for the upgrade",
        arguments: [("a/", "b/"), ("", "b/"), ("a/", "a/b/")])
    func version9(old: String, new: String) throws {
        let fleet = try Fleet(old, version: .purges)
        _ = fleet.stage.subscribe(fleet.device, "cmd")
        try fleet.reconnect(new)
        _ = fleet.stage.subscribe(fleet.device, "status")
        fleet.publish(old + "cmd", new + "cmd", new + "status")
        #expect(fleet.received() == ["status=\(new)status"])
        fleet.upgrade()
        try fleet.reconnect(new)
        fleet.publish(old + "cmd", new + "cmd", new + "status")
        #expect(fleet.received() == ["cmd=\(new)cmd", "status=\(new)status"])
    }

    @Test(
        "before version 10, its queued messages stay", arguments: [QoS.atLeastOnce, .exactlyOnce])
    func queuedAtVersion9(qos: QoS) throws {
        let fleet = try Fleet("a/", version: .purges)
        _ = fleet.stage.subscribe(fleet.device, "#")
        fleet.leave()
        fleet.publish("a/1", "a/2", qos: qos)
        try fleet.reconnect("b/")
        _ = fleet.stage.subscribe(fleet.device, "#")
        fleet.publish("a/live", "b/1", qos: qos)
        #expect(fleet.received() == ["1=b/1"])
        fleet.upgrade()
        try fleet.reconnect("b/")
        #expect(fleet.received().isEmpty)
        try fleet.reconnect("a/")
        #expect(fleet.received() == ["1=a/1", "2=a/2"])
    }

    @Test(
        "a filter that it gives up before version 10 does not return",
        arguments: [("a/", "b/"), ("", "b/"), ("a/", "")])
    func unsubscribedAtVersion9(old: String, new: String) throws {
        let fleet = try Fleet(old, version: .purges)
        _ = fleet.stage.subscribe(fleet.device, "gone", "$share/g/job", "kept")
        try fleet.reconnect(new)
        let packetID = fleet.device.unsubscribe(["gone", "never", "$share/g/job"])
        fleet.pause()
        #expect(fleet.device.responses[packetID] == [.success, .noSubscriptionExisted, .success])
        fleet.upgrade()
        try fleet.reconnect(new)
        fleet.publish(new + "gone", new + "job", new + "kept")
        #expect(fleet.received() == ["kept=\(new)kept"])
    }

    @Test("finalizing disconnects it, and no other client, so that it moves")
    func finalized() throws {
        let fleet = try Fleet("a/", nodes: 3, version: .purges)
        _ = fleet.stage.subscribe(fleet.device, "cmd")
        fleet.leave()
        let rig = fleet.stage.rig
        for node in 0..<3 {
            rig.kill(node, losesPower: false)
            rig.install(VersionRange(oldest: .purges, newest: .confinement), on: node)
            rig.revive(node)
            #expect(rig.run(40_000) { (0..<3).allSatisfy(rig.isServing) })
        }
        fleet.stage.connect(fleet.backend, user: "backend")
        try fleet.reconnect("b/")
        fleet.pause()
        #expect(fleet.device.isConnected)
        #expect(RigAdminClient(rig).call { $0.finalize(.confinement, $1) } == .done)
        fleet.stage.settle([fleet.device]) { !fleet.device.isConnected }
        #expect(fleet.backend.isConnected)
        try fleet.reconnect("b/")
        fleet.publish("b/cmd")
        #expect(fleet.received() == ["cmd=b/cmd"])
    }

    @Test("a QoS 2 message whose PUBREC comes under the new prefix is not sent again")
    func pubrecAfterMove() throws {
        let fleet = try Fleet("a/")
        _ = fleet.stage.subscribe(fleet.device, "#")
        fleet.device.acknowledges = false
        fleet.publish("a/1", "a/2", qos: .exactlyOnce)
        #expect(fleet.received().count == 2)
        fleet.leave()
        fleet.device.acknowledges = true
        try fleet.reconnect("b/")
        fleet.device.sendRaw([0x50, 2, 0, 1])
        fleet.pause()
        fleet.leave()
        fleet.device.forgetSession()
        try fleet.reconnect("a/")
        #expect(fleet.received() == ["2=a/2"])
    }

    @Test(
        "a subscription that finds its new group full ends, and that is logged",
        arguments: [
            ("$exclusive/", "ExtendedTopics", "true"), ("$share/g/", "MaxSharedGroupMembers", "1"),
        ])
    func fullGroup(group: String, setting: String, value: String) throws {
        let fleet = try Fleet("a/")
        try fleet.reconnect("a/", settings: [setting: value])
        _ = fleet.stage.subscribe(fleet.device, group + "job")
        let holder = fleet.stage.client("holder", to: 2, user: "holder")
        _ = fleet.stage.subscribe(holder, group + "b/job")
        try fleet.reconnect("b/", settings: [setting: value])
        #expect(fleet.stage.count(.matchError) == 1)
        fleet.stage.pass([fleet.backend, fleet.device, holder], for: .seconds(21))
        let packetID = fleet.device.unsubscribe([group + "job"])
        fleet.publish("b/job", "b/job")
        fleet.pause([holder])
        #expect(fleet.device.responses[packetID] == [.noSubscriptionExisted])
        #expect(holder.received.count == 2)
    }
}
