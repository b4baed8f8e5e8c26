import Base
import Broker
import MQTT
import Policy
import Simulation
import TestKit
import Testing

/// Tests time-dependent behaviour with a simulated clock.
@Suite("Deadlines and rates")
struct TimeTests {
    @Test(
        """
        [attack 24] [refusal C01] a CONNECT that arrives byte by byte has a single overall \
        deadline
        """)
    func slowConnect() throws {
        let rig = Rig(seed: 3)
        let slow = try #require(rig.connect(to: 0))
        let other = RigClient(rig, "other")
        var writer = ByteWriter()
        ConnectPacket(version: .v5, cleanStart: true, keepAlive: 0, clientID: Array("slow".utf8))
            .encode(into: &writer)
        for byte in writer.array.prefix(3) {
            rig.send(slow, [byte])
            rig.step()
            rig.skip(.seconds(9))
        }
        rig.step()
        rig.step()
        #expect(!rig.isOpen(slow) && rig.take(slow).isEmpty)
        other.connect(to: 0)
        #expect(rig.settle([other]) { other.isConnected && rig.isGone(slow) })
    }

    @Test(
        """
        [refusal D04] a client that is silent for one and a half keep-alive periods is \
        disconnected
        """, arguments: [true, false])
    func silence(isOld: Bool) {
        let rig = Rig(seed: 4)
        let client = RigClient(rig, "silent", version: isOld ? .v311 : .v5)
        client.connect(to: 1) { $0.keepAlive = 60 }
        #expect(rig.settle([client]) { client.isConnected })
        let began = rig.now
        // The simulated clock advances by itself while the rig is idle. A skip would look like a
        // stall, which defers timeouts.
        #expect(rig.settle([client]) { client.link == nil })
        #expect((Duration.seconds(89)...Duration.seconds(93)).contains(rig.now - began))
        #expect(client.disconnect?.reasonCode == (isOld ? nil : .keepAliveTimeout))
    }

    @Test("after a process stall, pending client input is read before keep-alive timeouts apply")
    func heldUp() {
        let rig = Rig(seed: 7)
        let client = RigClient(rig, "patient")
        client.connect(to: 1) { $0.keepAlive = 2 }
        #expect(rig.settle([client]) { client.isConnected })
        rig.skip(.seconds(60))
        // The turn that sees the late timer has not read this connection's input yet.
        rig.step()
        #expect(client.link.map(rig.isOpen) == true)
        client.sendRaw([0xC0, 0])
        rig.step()
        rig.skip(.milliseconds(2_400))
        rig.step()
        #expect(client.link.map(rig.isOpen) == true)
        #expect(rig.settle([client]) { client.link == nil })
    }

    @Test("a node adjusts its message clock only when a received time proves the clock wrong")
    func messageClock() {
        let (asked, wallTime) = (Instant(nanoseconds: 1_000_000_000), UInt64(1_700_000_000_000))
        var clock = MessageClock()
        let heard = [wallTime - 100, wallTime + 60_000, wallTime + 59_950, wallTime - 200]
        var leads: [Int64] = []
        for time in heard + [.max] {
            clock.hear(
                WallTime(milliseconds: time), since: asked, at: asked + .milliseconds(100),
                WallTime(milliseconds: wallTime))
            leads.append(clock.lead)
        }
        #expect(leads.dropLast() == [0, 60_000, 60_000, -99])
    }

    @Test(
        """
        [refusal C19] a connect above the tenant's rate is rejected, and is accepted again a \
        second later
        """)
    func connectRate() throws {
        var overrides = TenantOverrides()
        try overrides.set("TotalConnectPerSecond", to: "1")
        let wanted = overrides
        let options = RigOptions()
        try options.tenants.update { table throws(SettingError) in
            try table.store(wanted, for: .standard)
        }
        let rig = Rig(seed: 5, options)
        let first = RigClient(rig, "first")
        first.connect(to: 0)
        #expect(rig.settle([first]) { first.isConnected })
        let second = RigClient(rig, "second")
        second.connect(to: 1)
        #expect(rig.settle([second]) { second.connack != nil })
        #expect(second.connack?.reasonCode == .connectionRateExceeded)
        let third = RigClient(rig, "third", version: .v311)
        third.connect(to: 2)
        #expect(rig.settle([third]) { third.connack != nil })
        #expect(third.connack?.reasonCode == .serverUnavailable)
        rig.skip(.seconds(2))
        second.connect(to: 1)
        #expect(rig.settle([second]) { second.isConnected })
    }

    @Test("closed sessions of every kind leave no state on any worker")
    func nothingLeft() {
        let rig = Rig(seed: 6)
        let clients = (0..<12).map { RigClient(rig, "client-\($0)") }
        for (number, client) in clients.enumerated() {
            let isStored = number % 2 == 0
            client.connect(
                to: number % 3, cleanStart: !isStored, expirySeconds: isStored ? 60 : 0)
        }
        #expect(rig.settle(clients) { clients.allSatisfy(\.isConnected) })
        for client in clients {
            _ = client.subscribe(["a/#", "$share/g/a/+", "b"])
            client.publish("a/b", "x", qos: .exactlyOnce)
            client.publish("b", "y", qos: .atLeastOnce)
        }
        #expect(rig.settle(clients) { clients.allSatisfy { $0.sending.isEmpty } })
        for (number, client) in clients.enumerated() {
            if number % 3 == 0 { client.leave() } else { client.cut() }
        }
        let isFree = rig.settle(clients) {
            rig.rigWorkers.allSatisfy {
                let load = $0.worker.load
                return load.sessions == 0 && load.trackers == 0 && load.operations == 0
                    && load.queries == 0 && load.parkedBytes == 0 && load.subscriptions == 0
            }
        }
        #expect(isFree, "\(rig.rigWorkers.map(\.worker.load))")
    }
}
