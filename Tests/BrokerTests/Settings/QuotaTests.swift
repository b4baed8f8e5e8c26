import Base
import Broker
import MQTT
import Policy
import Simulation
import TestKit
import Testing

/// Tests a tenant's total quotas: every reservation is released, however the resource is freed.
@Suite("Tenant quotas")
struct QuotaTests {
    private static let totals = ResourceType.allCases.filter { !$0.isRate }

    private func expectNothingUsed(
        _ rig: SettingRig, at location: SourceLocation = #_sourceLocation
    ) {
        rig.settle {
            Self.totals.allSatisfy { rig.used($0) == 0 }
                && rig.rig.rigWorkers.allSatisfy { $0.worker.load.sessions == 0 }
        }
        for resource in Self.totals {
            let used = rig.used(resource)
            #expect(used == 0, "\(resource.name): \(used)", sourceLocation: location)
        }
    }

    /// Limits that are never reached, so that reservations are made and released.
    private static let limits = [
        "TotalConnections": "1000", "TotalSessionMemoryBytes": "1GiB",
        "TotalPersistentSessions": "1000", "TotalPersistentSessionSpaceBytes": "1GiB",
        "TotalTransientSubscriptions": "1000", "TotalPersistentSubscriptions": "1000",
        "TotalSharedSubscriptions": "1000", "TotalRetainTopics": "1000",
        "TotalRetainMessageSpaceBytes": "1GiB", "MaxSessionExpirySeconds": "40",
    ]

    @Test(
        "no quota leaks however sessions end, even when range hosts lose messages and split",
        arguments: Seed.series(3))
    func nothingLeaks(seed: Seed) throws {
        let rig = try SettingRig(Self.limits, seed: seed.value) {
            $0.hostFaultPercent = seed.value % 2 == 0 ? 5 : 0
            $0.splitsMax = 4
            $0.lateMailPercent = 10
        }
        var clients: [RigClient] = []
        for number in 0..<12 {
            let version: ProtocolVersion = number % 3 == 0 ? .v311 : .v5
            let client = rig.connect(
                "client-\(number)", version, to: number % 3, expiry: number % 2 == 0 ? 30 : 0
            ) {
                $0.properties.receiveMaximum = 1
                $0.will = WillMessage(
                    topic: Array("will/\(number)".utf8), payload: [1], qos: .atLeastOnce,
                    retain: number % 4 == 0)
            }
            client.acknowledges = number % 4 != 1
            clients.append(client)
            // Subscribe, including a shared filter, then subscribe again and partly unsubscribe.
            _ = client.subscribe(["a/#", "$share/g/a/+", "b"])
            _ = client.subscribe(["a/#", "b"])
            if number % 3 == 1 { _ = client.unsubscribe(["b", "$share/g/a/+"]) }
        }
        rig.pass(200)
        for (number, client) in clients.enumerated() {
            client.publish("a/\(number)", "x", qos: .atLeastOnce, retain: true)
            client.publish("b", "y", qos: .exactlyOnce)
            client.publish("a/\(number)", "z", qos: .atMostOnce, retain: true)
        }
        rig.pass(300)
        #expect(rig.used(.totalPersistentSubscriptions) > 0)
        #expect(rig.used(.totalRetainTopics) > 0 && rig.used(.totalRetainMessageSpaceBytes) > 0)
        // Take over sessions, both while connected and while connecting.
        for number in [0, 1] {
            let again = rig.connect("client-\(number)", to: 2, expiry: number == 0 ? 30 : 0)
            clients.append(again)
        }
        for (number, client) in clients.enumerated() {
            switch number % 4 {
            case 0: client.leave()
            case 1: client.cut()
            case 2: client.sendRaw([0, 0])
            default: client.leave(.disconnectWithWillMessage)
            }
        }
        rig.settle { clients.allSatisfy { $0.link == nil } }
        // Let the persistent sessions expire, then clear the retained messages.
        rig.rig.skip(.seconds(60))
        rig.pass(300)
        let cleaner = rig.connect("cleaner")
        for number in 0..<12 {
            _ = rig.publish(cleaner, "a/\(number)", "", retain: true)
            _ = rig.publish(cleaner, "will/\(number)", "", retain: true)
        }
        rig.end(cleaner)
        expectNothingUsed(rig)
    }

    @Test("rejected CONNECTs and subscriptions use no quota")
    func refusedTakeNothing() throws {
        let rig = try SettingRig()
        let client = rig.connect("one", expiry: 30)
        let plain = rig.connect("two")
        try rig.set([
            "TotalConnections": "2", "TotalPersistentSessions": "1",
            "TotalTransientSubscriptions": "1", "TotalPersistentSubscriptions": "1",
            "TotalSharedSubscriptions": "1", "TotalRetainTopics": "1",
        ])
        for number in 0..<5 {
            _ = rig.connect(expiry: UInt32(number % 2) * 10)
            _ = rig.subscribe(plain, "a/\(number)", "$share/g/\(number)")
            _ = rig.subscribe(client, "a/\(number)", "$share/g/\(number)")
            _ = rig.publish(client, "r/\(number)", retain: true)
        }
        #expect(rig.used(.totalConnections) == 2)
        #expect(rig.used(.totalPersistentSessions) == 1)
        #expect(rig.used(.totalTransientSubscriptions) == 1)
        #expect(rig.used(.totalPersistentSubscriptions) == 1)
        #expect(rig.used(.totalSharedSubscriptions) == 0)
        #expect(rig.used(.totalRetainTopics) == 1)
        // A replacement does not count as new, and released quota can be used again.
        #expect(rig.subscribe(plain, "a/0") == "0x2")
        #expect(rig.subscribe(client, "a/0") == "0x2")
        #expect(rig.publish(client, "r/0", retain: true) == "0x10")
        #expect(rig.unsubscribe(client, "a/0") == "0x0")
        #expect(rig.subscribe(client, "$share/g/1") == "0x2")
        _ = rig.publish(client, "r/0", "", retain: true)
        #expect(rig.publish(client, "r/1", retain: true) == "0x10")
        // The persistent session already exists, so it may be resumed or replaced by a clean start.
        rig.end(plain)
        rig.connect(client, to: 1, expiry: 30)
        #expect(client.connack?.sessionPresent == true)
        #expect(rig.used(.totalPersistentSessions) == 1)
    }

    @Test("a filter listed twice can take the last subscription slot and does not wait for itself")
    func namedTwice() throws {
        let rig = try SettingRig(["TotalPersistentSubscriptions": "1"])
        let client = rig.connect("one", expiry: 30)
        let start = rig.rig.now
        #expect(rig.subscribe(client, "a", "a") == "0x2,0x2")
        #expect(rig.rig.now - start < .seconds(10))
        rig.pass()
        #expect(rig.used(.totalPersistentSubscriptions) == 1)
    }

    @Test("concurrent commands cannot exceed a limit together")
    func batches() throws {
        let rig = try SettingRig([
            "TotalRetainTopics": "3", "TotalPersistentSubscriptions": "3",
        ])
        let client = rig.connect("one", expiry: 30)
        for number in 0..<10 {
            client.publish("r/\(number)", "\(number)", qos: .atLeastOnce, retain: true)
        }
        let packet = client.subscribe((0..<10).map { "f/\($0)" })
        rig.settle { client.sending.isEmpty && client.responses[packet] != nil }
        #expect(client.acknowledged.values.count { !$0.isFailure } == 3)
        #expect(client.responses[packet]?.count { !$0.isFailure } == 3)
        #expect(rig.used(.totalRetainTopics) == 3)
        #expect(rig.used(.totalPersistentSubscriptions) == 3)
    }

    @Test("[refusal P17] QoS 0 beyond the quota is delivered and not retained")
    func deliveredNotRetained() throws {
        let rig = try SettingRig()
        let reader = rig.connect("reader", to: 1)
        #expect(rig.subscribe(reader, "r/#") == "0x2")
        try rig.set(["TotalRetainTopics": "1"])
        for topic in ["r/1", "r/2"] {
            #expect(rig.publish(reader, topic, topic, qos: .atMostOnce, retain: true) == "sent")
        }
        #expect(Set(reader.payloads) == ["r/1", "r/2"])
        #expect(rig.used(.totalRetainTopics) == 1)
        #expect(rig.drops(.retainRefused) == 1)
        #expect(rig.records(.outOfTenantResource) == 1)
    }
}
