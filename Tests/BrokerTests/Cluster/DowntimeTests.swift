import Base
import Broker
import KV
import MQTT
import Policy
import Simulation
import Testing

@Suite("Deadlines through power failures, wrong clocks and restarts")
struct DowntimeTests {
    private static let hour: Int64 = 3_600_000

    /// A cluster with one worker on each node, and an offline session that subscribes to `t/#`.
    private struct Cluster {
        let rig: Rig
        let nodes: Range<Int>

        init(_ count: Int = 3) throws {
            var options = RigOptions()
            (options.nodes, options.workers, options.rangesPerStore) = (count, 1, 2)
            options.versions = Array(repeating: .supported, count: count)
            (options.mimicsShell, options.hasDisk) = (true, true)
            var defaults = TenantOverrides()
            try defaults.set("ExtendedTopics", to: "true")
            var tenants = TenantTable()
            tenants.configure(defaults: defaults, tenants: [:], acceptsUnknown: true)
            options.tenants = TenantStore(tenants)
            rig = Rig(seed: 3, options)
            nodes = 0..<count
            awaitService()
            leaveSession("backend", seconds: 30 * 86_400)
        }

        func pass(seconds: Int, with clients: [RigClient] = []) {
            let end = rig.now + .seconds(seconds)
            #expect(rig.settle(clients, 100_000) { rig.now >= end })
        }

        func awaitService() {
            #expect(rig.run(100_000) { rig.rigWorkers.allSatisfy(\.worker.isReady) })
        }

        func connect(_ name: String, seconds: UInt32 = 0) -> RigClient {
            let client = RigClient(rig, name)
            client.connect(to: 0, cleanStart: false, expirySeconds: seconds)
            #expect(rig.settle([client], 100_000) { client.isConnected })
            return client
        }

        func leaveSession(_ name: String, seconds: UInt32) {
            let client = connect(name, seconds: seconds)
            let packetID = client.subscribe(["t/#"], qos: .atLeastOnce)
            #expect(rig.settle([client], 100_000) { client.responses[packetID] != nil })
            client.leave()
            pass(seconds: 1)
        }

        func hasSession(_ name: String) -> Bool { connect(name).connack?.sessionPresent == true }

        /// Publishes a message whose payload is its topic's last level.
        func delay(_ name: String, _ seconds: UInt64) {
            let client = connect("publisher")
            let packetID = client.publish("$delayed/\(seconds)/t/\(name)", name, qos: .atLeastOnce)
            #expect(rig.settle([client], 100_000) { client.codes[packetID] == .success })
            client.leave()
        }

        func date(inSeconds seconds: UInt64) -> UInt64 {
            rig.wallTime.milliseconds / 1_000 + seconds
        }

        /// Reboots all machines. Their clocks have then advanced by the given hours.
        func losePower(hours: [Int64]) {
            for node in nodes { rig.kill(node, losesPower: true) }
            for node in nodes {
                rig.setClock(of: node, byMilliseconds: hours[node] * DowntimeTests.hour)
                rig.reboot(node)
            }
            nodes.forEach(rig.revive)
            awaitService()
        }

        func received(within seconds: Int) -> [String] {
            let backend = connect("backend", seconds: 30 * 86_400)
            pass(seconds: seconds, with: [backend])
            backend.leave()
            pass(seconds: 1)
            return backend.received.map(\.payload)
        }

        /// Closes a device as a shutdown does. Its will is due 15 s later.
        func postponeWill(on node: Int) {
            let device = RigClient(rig, "device")
            device.connect(to: node) {
                $0.keepAlive = 10
                $0.will = WillMessage(
                    topic: Array("t/will".utf8), payload: Array("will".utf8), qos: .atLeastOnce,
                    retain: false)
            }
            #expect(rig.settle([device], 100_000) { device.isConnected })
            let worker = rig.rigWorkers[node].worker
            worker.drain()
            #expect(rig.settle([device], 100_000) { worker.isDrained })
            rig.kill(node, losesPower: false)
            rig.revive(node)
        }
    }

    @Test(
        "a night counts in every range if the clocks are synchronized",
        arguments: [[12, 12, 12], [999, 12, 12], [12, -999, 12]] as [[Int64]])
    func night(hours: [Int64]) throws {
        let cluster = try Cluster()
        cluster.nodes.forEach(cluster.rig.synchronizeClock)
        let names = (0..<4).map { "short-\($0)" }
        for name in names { cluster.leaveSession(name, seconds: 11 * 3_600) }
        cluster.leaveSession("long", seconds: 13 * 3_600)
        cluster.delay("night", 6 * 3_600)
        cluster.delay("noon", cluster.date(inSeconds: 16 * 3_600))
        cluster.losePower(hours: hours)
        #expect(cluster.received(within: 4) == ["night"])
        #expect(!names.contains(where: cluster.hasSession) && cluster.hasSession("long"))
    }

    @Test("the ranges wait for the clock that decides on a night")
    func lateVoter() throws {
        let cluster = try Cluster()
        let rig = cluster.rig
        cluster.nodes.forEach(rig.synchronizeClock)
        cluster.delay("night", 6 * 3_600)
        for node in cluster.nodes { rig.kill(node, losesPower: true) }
        for (node, hours) in [999, 12, 12].enumerated() {
            rig.setClock(of: node, byMilliseconds: Int64(hours) * Self.hour)
            rig.reboot(node)
        }
        (0..<2).forEach(rig.revive)
        cluster.pass(seconds: 7)
        for node in 0..<2 {
            #expect(!rig.rigWorkers[node].worker.host.isLeading(.inbox, at: [0, 0]))
        }
        rig.revive(2)
        cluster.awaitService()
        #expect(cluster.received(within: 4) == ["night"])
    }

    @Test("the expiry of clients that a stop closed begins at the next start", arguments: [1, 3])
    func orderlyStop(count: Int) throws {
        let cluster = try Cluster(count)
        cluster.nodes.forEach(cluster.rig.synchronizeClock)
        cluster.leaveSession("offline", seconds: 3_600)
        let clients = [
            cluster.connect("overdue", seconds: 3_600), cluster.connect("absent", seconds: 3_600),
            cluster.connect("nearly-due", seconds: 7_230),
        ]
        let worker = cluster.rig.rigWorkers[0].worker
        worker.drain()
        #expect(cluster.rig.settle(clients, 100_000) { worker.isDrained })
        cluster.losePower(hours: [2, 2, 2])
        cluster.pass(seconds: 35)
        #expect(cluster.hasSession("overdue") && cluster.hasSession("nearly-due"))
        #expect(!cluster.hasSession("offline"))
        cluster.losePower(hours: [2, 2, 2])
        cluster.pass(seconds: 2)
        #expect(!cluster.hasSession("absent"))
    }

    @Test("clocks that are wrong together expire nothing")
    func wrongTogether() throws {
        let cluster = try Cluster()
        cluster.leaveSession("short", seconds: 7_200)
        cluster.losePower(hours: [8, 8, 8])
        #expect(cluster.hasSession("short"))
    }

    @Test("one clock that is ahead after a reboot expires nothing", arguments: 0..<3)
    func wrongClock(node: Int) throws {
        let cluster = try Cluster()
        cluster.leaveSession("short", seconds: 600)
        cluster.delay("date", cluster.date(inSeconds: 600))
        cluster.nodes.forEach(cluster.rig.synchronizeClock)
        cluster.losePower(hours: cluster.nodes.map { $0 == node ? 48 : 0 })
        #expect(cluster.received(within: 4) == [] && cluster.hasSession("short"))
    }

    @Test("a single node needs a synchronized clock, but not for a date", arguments: [false, true])
    func single(isSynchronized: Bool) throws {
        let cluster = try Cluster(1)
        if isSynchronized { cluster.rig.synchronizeClock(of: 0) }
        cluster.leaveSession("short", seconds: 3_600)
        cluster.delay("morning", cluster.date(inSeconds: 12 * 3_600 + 10))
        cluster.losePower(hours: [12])
        #expect(cluster.hasSession("short") == !isSynchronized)
        #expect(cluster.received(within: 5) == [])
        #expect(cluster.received(within: 6) == ["morning"])
    }

    @Test("a single node holds dates back while its clock is in doubt, but not delays")
    func doubt() throws {
        let cluster = try Cluster(1)
        let clock = try #require(cluster.rig.rigWorkers[0].worker.host.clock)
        cluster.delay("date", cluster.date(inSeconds: 1_800))
        cluster.delay("delay", 2)
        clock.isDateInDoubt = true
        cluster.rig.setClock(of: 0, byMilliseconds: Self.hour)
        #expect(cluster.received(within: 3) == ["delay"])
        clock.isDateInDoubt = false
        #expect(cluster.received(within: 2) == ["date"])
    }

    @Test("a date follows a step of most clocks, and a delay does not")
    func step() throws {
        let cluster = try Cluster()
        cluster.delay("date", cluster.date(inSeconds: 1_800))
        cluster.delay("delay", 1_800)
        cluster.rig.setClock(of: 0, byMilliseconds: Self.hour)
        #expect(cluster.received(within: 4) == [])
        cluster.rig.setClock(of: 1, byMilliseconds: Self.hour)
        #expect(cluster.received(within: 5) == ["date"])
    }

    @Test("a node that keeps restarting holds back no will", arguments: [1, 2])
    func crashLoop(node: Int) throws {
        let cluster = try Cluster()
        cluster.pass(seconds: 10)
        cluster.postponeWill(on: 3 - node)
        for _ in 0..<3 {
            cluster.pass(seconds: 5)
            cluster.rig.kill(node, losesPower: false)
            cluster.rig.revive(node)
        }
        #expect(cluster.received(within: 8) == ["will"])
    }

    @Test("an outage restarts the wait of a will", arguments: [[1, 2], [0, 1, 2]])
    func outage(down: [Int]) throws {
        let cluster = try Cluster()
        cluster.pass(seconds: 10)
        cluster.postponeWill(on: 1)
        cluster.pass(seconds: 3)
        for node in down { cluster.rig.kill(node, losesPower: false) }
        cluster.pass(seconds: 7)
        down.forEach(cluster.rig.revive)
        cluster.awaitService()
        #expect(cluster.received(within: 10) == [])
        #expect(cluster.received(within: 10) == ["will"])
    }
}
