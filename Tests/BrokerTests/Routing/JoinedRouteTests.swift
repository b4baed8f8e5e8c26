import Base
import Broker
import Dist
import KV
import MQTT
import Simulation
import Testing

@Suite("Route changes of one request that share a command")
struct JoinedRouteTests {
    private static let granted = ReasonCode.granted(.atLeastOnce)
    private static let expiries: [UInt32] = [0, 600]

    private func topics(_ count: Int) -> [String] { (0..<count).map { "site/\($0)" } }

    private func commands(_ rig: SettingRig) -> Int {
        rig.rig.rigWorkers.reduce(0) { $0 + Int($1.worker.host.metrics.commands) }
    }

    private func routes(_ rig: SettingRig) -> Int {
        var count = 0
        for one in rig.rig.rigWorkers {
            one.worker.host.forEachMachine { count += ($1 as? DistMachine)?.routeCount ?? 0 }
        }
        return count
    }

    private func subscribe(_ rig: SettingRig, _ client: RigClient, _ filters: [String])
        -> [ReasonCode]?
    {
        let packetID = client.subscribe(filters, qos: .atLeastOnce)
        rig.settle { client.responses[packetID] != nil }
        return client.responses[packetID]
    }

    @Test("SUBSCRIBE, UNSUBSCRIBE and the end of a session take few commands", arguments: expiries)
    func fewCommands(expiry: UInt32) throws {
        let rig = try SettingRig(workers: 2)
        let gateway = rig.connect("gateway", expiry: expiry)
        let filters = topics(200)
        func expect(routes count: Int, after action: () -> Void) {
            let before = commands(rig)
            action()
            #expect(rig.settle { routes(rig) == count })
            rig.pass()
            #expect(commands(rig) - before <= 10)
        }
        expect(routes: 200) { _ = subscribe(rig, gateway, filters) }
        expect(routes: 100) { _ = gateway.unsubscribe(Array(filters.prefix(100))) }
        expect(routes: 0) { rig.connect("gateway") }
        #expect(rig.settle { rig.rig.rigWorkers.allSatisfy { $0.worker.load.operations == 0 } })
    }

    @Test("a command takes no more than 1,024 changes")
    func bounded() throws {
        let rig = try SettingRig(workers: 1) { $0.rangesPerStore = 1 }
        let gateway = rig.connect("gateway")
        let before = commands(rig)
        #expect(subscribe(rig, gateway, topics(1_025))?.allSatisfy { $0 == Self.granted } == true)
        #expect(commands(rig) - before == 2 && routes(rig) == 1_025)
    }

    @Test("below version 10, each filter has its own command")
    func previousVersion() throws {
        let rig = try SettingRig(workers: 1) {
            $0.hasDisk = true
            $0.versions = [VersionRange(oldest: .purges, newest: .purges)]
        }
        let gateway = rig.connect("gateway")
        let before = commands(rig)
        #expect(subscribe(rig, gateway, topics(20))?.count == 20)
        #expect(commands(rig) - before >= 20)
    }

    @Test("a full group refuses only its own filter of a command", arguments: expiries)
    func singleRefusal(expiry: UInt32) throws {
        let rig = try SettingRig(["MaxSharedGroupMembers": "1"]) { $0.rangesPerStore = 1 }
        #expect(subscribe(rig, rig.connect("member", to: 1), ["$share/g/t"]) == [Self.granted])
        let gateway = rig.connect("gateway", expiry: expiry)
        let codes = subscribe(rig, gateway, ["a", "$share/g/t", "b"])
        #expect(codes == [Self.granted, .quotaExceeded, Self.granted])
        #expect(rig.settle { routes(rig) == 3 })
    }

    @Test("SUBACK holds for every filter if the range splits meanwhile", arguments: expiries)
    func split(expiry: UInt32) throws {
        nonisolated(unsafe) var isDivided = false
        let observer: CoverageMark.Observer = { if $0 == .routeCommandSplit { isDivided = true } }
        for delay in 0..<8 {
            let rig = try SettingRig(["MaxSharedGroupMembers": "1"], workers: 2) {
                $0.rangesPerStore = 1
            }
            let other = rig.connect("other", to: 1)
            #expect(subscribe(rig, other, ["$share/g/t/#"]) == [Self.granted])
            let gateway = rig.connect("gateway", expiry: expiry)
            let filters = ["a", "b/#", "c", "$share/g/t/#", "d/#", "e"]
            let packetID = gateway.subscribe(filters, qos: .atLeastOnce)
            CoverageMark.observe(with: observer) {
                for _ in 0..<delay { rig.rig.step() }
                let range = rig.rig.rigWorkers[0].worker.client.map[.dist][0].id
                let key = [KeySchema.distWildcardArea]
                #expect(rig.rig.rigWorkers.contains { $0.worker.host.split(range, near: key) })
                rig.settle { gateway.responses[packetID] != nil }
            }
            let codes = filters.map { $0.hasPrefix("$") ? .quotaExceeded : Self.granted }
            #expect(gateway.responses[packetID] == codes)
            for topic in ["a", "b", "c", "d", "e"] { #expect(rig.publish(other, topic) == "0x0") }
            #expect(rig.settle { rig.rig.rigWorkers.allSatisfy { $0.worker.load.operations == 0 } })
        }
        #expect(isDivided)
    }
}
