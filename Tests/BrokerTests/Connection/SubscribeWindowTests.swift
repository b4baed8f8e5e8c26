import Base
import Broker
import MQTT
import Simulation
import Testing

@Suite("Many subscriptions at once")
struct SubscribeWindowTests {
    @Test(
        "a tenant's SUBSCRIBEs wait for each other, are all granted, and delay no other tenant",
        arguments: [UInt32(0), 600])
    func delayed(expiry: UInt32) throws {
        let rig = try SettingRig(workers: 1)
        let gateways = (0..<24).map { rig.connect("gateway-\($0)", expiry: expiry) }
        let quiet = rig.connect("quiet", expiry: expiry, user: "quiet/u")
        let count = WorkerLimits.subscribingFiltersMax / 4
        let packetIDs = gateways.enumerated().map { number, gateway in
            gateway.subscribe((0..<count).map { "site/\(number)/\($0)" }, qos: .atLeastOnce)
        }
        rig.pass(2)
        #expect(rig.subscribe(quiet, "a") == "0x2")
        #expect(gateways.contains { $0.responses.isEmpty })
        #expect(rig.settle { gateways.allSatisfy { !$0.responses.isEmpty } })
        let granted = [ReasonCode](repeating: .granted(.atLeastOnce), count: count)
        for (gateway, packetID) in zip(gateways, packetIDs) {
            #expect(gateway.responses[packetID] == granted)
        }
    }

    @Test("the routes of closed connections are removed within the tenant's window")
    func removals() throws {
        let rig = try SettingRig(workers: 1)
        let gateways = (0..<12).map { rig.connect("gateway-\($0)") }
        let count = WorkerLimits.subscribingFiltersMax / 4
        for (number, gateway) in gateways.enumerated() {
            _ = gateway.subscribe((0..<count).map { "site/\(number)/\($0)" }, qos: .atLeastOnce)
        }
        #expect(rig.settle { gateways.allSatisfy { !$0.responses.isEmpty } })
        for gateway in gateways { gateway.cut() }
        var most = 0
        for _ in 0..<200 {
            rig.pass(1)
            most = max(most, rig.rig.rigWorkers[0].worker.load.operations)
        }
        #expect((1...WorkerLimits.subscribingFiltersMax).contains(most))
        let publisher = rig.connect("publisher")
        for number in gateways.indices {
            #expect(rig.publish(publisher, "site/\(number)/\(count - 1)") == "0x10")
        }
    }
}
