import Base
import Broker
import MQTT
import Policy
import Simulation
import Synchronization
import Testing

/// Tests how much of a loop's turn one client or one tenant may use.
@Suite("Per-turn budgets")
struct TurnBudgetTests {
    @Test("a heavy publisher yields until the next turn, and another client is served in between")
    func yields() throws {
        let rig = try SettingRig(workers: 1) { $0.fanOut.turnDeliveries = 8 }
        let readers = (0..<4).map { rig.connect("reader-\($0)") }
        for reader in readers { #expect(rig.subscribe(reader, "a") == "0x2") }
        let publisher = rig.connect("publisher")
        let neighbour = rig.connect("neighbour")
        for client in [publisher, neighbour] {
            #expect(rig.publish(client, client === publisher ? "a" : "b", "first") != "no answer")
        }
        let worker = rig.rig.rigWorkers[0].worker
        var before = worker.metrics[.publishesOut]
        for number in 0..<60 { publisher.publish("a", "\(number)") }
        neighbour.publish("b", "between", qos: .atLeastOnce)
        var most: UInt64 = 0
        var heardAfter: UInt64?
        let start = before
        rig.settle {
            most = max(most, worker.metrics[.publishesOut] - before)
            before = worker.metrics[.publishesOut]
            if heardAfter == nil, neighbour.sending.isEmpty { heardAfter = before - start }
            return readers.allSatisfy { $0.received.count == 61 }
        }
        // A client exceeds its per-turn budget by at most one message.
        #expect(most > 0 && most <= 8 + 4)
        #expect(heardAfter.map { $0 < 120 } == true)
        #expect(worker.metrics.inputsYielded >= 10)
        for reader in readers {
            #expect(reader.payloads == ["first"] + (0..<60).map { "\($0)" })
        }
    }

    @Test(
        "persistent sessions count towards a publisher's per-turn budget, even while offline",
        arguments: [QoS.atMostOnce, .atLeastOnce])
    func storedReceivers(qos: QoS) throws {
        let rig = try SettingRig(workers: 1) { $0.fanOut.turnDeliveries = 8 }
        for number in 0..<4 {
            let reader = rig.connect("reader-\(number)", expiry: 600)
            #expect(rig.subscribe(reader, "a") == "0x2")
            rig.end(reader)
        }
        let publisher = rig.connect("publisher")
        #expect(rig.publish(publisher, "a", "first") == "0x0")
        let worker = rig.rig.rigWorkers[0].worker
        var before = worker.metrics[.publishesIn]
        let end = before + 60
        for number in 0..<60 { publisher.publish("a", "\(number)", qos: qos) }
        var most: UInt64 = 0
        let isRead = rig.settle {
            most = max(most, worker.metrics[.publishesIn] - before)
            before = worker.metrics[.publishesIn]
            return before == end
        }
        #expect(isRead)
        // A client exceeds its per-turn budget by at most one message.
        #expect(most > 0 && most <= 3)
    }

    @Test("publishers to new topics are read only as fast as the routes are resolved")
    func newTopics() throws {
        let rig = try SettingRig()
        let publishers = (0..<4).map { rig.connect("publisher-\($0)", .v311) }
        for publisher in publishers {
            for _ in 0..<6_000 { publisher.publish("t/\(rig.next())", "") }
        }
        for publisher in publishers { #expect(rig.publish(publisher, "last", "last") == "0x0") }
        #expect(rig.drops(.resourceExhausted) == 0)
        #expect(rig.rig.rigWorkers[0].worker.metrics.inputsYielded > 0)
    }

    @Test("a client above its bandwidth limit is read a few times a second, not once per packet")
    func heldInput() throws {
        let rig = try SettingRig()
        try rig.set(["InBoundBandWidth": "100000"])
        let publisher = rig.connect("publisher")
        // This uses up the burst allowance. From here on, each packet costs one millisecond.
        publisher.publish("a", String(repeating: "x", count: 120_000), qos: .atLeastOnce)
        rig.settle { publisher.sending.isEmpty }
        for number in 0..<100 {
            publisher.publish(
                "a", "\(number) " + String(repeating: "y", count: 90), qos: .atLeastOnce)
        }
        let start = rig.rig.now
        var reads = 0
        var waiting = publisher.sending.count
        rig.settle(20_000) {
            // Advance by one millisecond per step, even when the rig is idle.
            rig.rig.skip(.zero)
            if publisher.sending.count < waiting { reads += 1 }
            waiting = publisher.sending.count
            return waiting == 0
        }
        let time = rig.rig.now - start
        #expect(waiting == 0)
        // The rate limit still holds: the bytes take their full time, but in fewer reads than
        // packets.
        #expect(time >= .milliseconds(95) && time < .seconds(1), "\(time)")
        #expect((2...25).contains(reads), "\(reads)")
    }

    @Test("a keep alive does not expire while the client's input waits to be read")
    func unreadInput() throws {
        let rig = try SettingRig(workers: 1)
        let waiting = rig.connect("waiting") { $0.keepAlive = 60 }
        let silent = rig.connect("silent") { $0.keepAlive = 60 }
        let link = try #require(waiting.link)
        let connection = try #require(rig.rig.rigWorkers[0].port[link.key])
        connection.isReadDelayed = true
        waiting.publish("a", "late", qos: .atLeastOnce)
        #expect(rig.settle { rig.end(of: silent) != nil })
        rig.pass()
        #expect(rig.end(of: waiting) == nil)
        connection.isReadDelayed = false
        #expect(rig.settle { waiting.acknowledged["late"] != nil })
    }

    /// A throttler that denies one resource while `isRefusing` is set.
    private final class SingleResourceThrottler: Throttler {
        let resource: ResourceType
        let isRefusing = Atomic(true)
        let asked = Atomic(0)

        init(_ resource: ResourceType) { self.resource = resource }

        func hasResource(_ resource: ResourceType, amount: Int, tenant: TenantName) -> Bool {
            guard resource == self.resource else { return true }
            asked.add(1, ordering: .relaxed)
            return !isRefusing.load(ordering: .relaxed)
        }
    }

    private func rig(_ throttler: SingleResourceThrottler) throws -> SettingRig {
        try SettingRig { $0.throttler = throttler }
    }

    @Test("a connection that the throttler rejects does not count as used")
    func refusedConnection() throws {
        let throttler = SingleResourceThrottler(.totalConnections)
        let rig = try rig(throttler)
        #expect(rig.outcome(ofConnect: rig.connect("first")) == "0x97")
        #expect(rig.used(.totalConnections) == 0)
        throttler.isRefusing.store(false, ordering: .relaxed)
        #expect(rig.outcome(ofConnect: rig.connect("second")) == "0x0")
        #expect(rig.used(.totalConnections) == 1)
        #expect(throttler.asked.load(ordering: .relaxed) == 2)
    }

    @Test("a throttler that denies bytes pauses publishers until it allows them again")
    func refusedBytes() throws {
        let throttler = SingleResourceThrottler(.totalInboundBytesPerSecond)
        throttler.isRefusing.store(false, ordering: .relaxed)
        let rig = try rig(throttler)
        let publisher = rig.connect("publisher")
        #expect(rig.publish(publisher, "a", "passes") == "0x10")
        throttler.isRefusing.store(true, ordering: .relaxed)
        publisher.publish("a", "the last that was read", qos: .atLeastOnce)
        publisher.publish("a", "held", qos: .atLeastOnce)
        rig.pass(50)
        #expect(publisher.acknowledged["held"] == nil)
        throttler.isRefusing.store(false, ordering: .relaxed)
        rig.rig.skip(.milliseconds(200))
        rig.pass(20)
        #expect(publisher.acknowledged["held"] == .noMatchingSubscribers)
    }
}
