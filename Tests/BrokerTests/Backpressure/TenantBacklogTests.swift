import Base
import Broker
import Inbox
import MQTT
import NodeAPI
import Policy
import Simulation
import Testing

@Suite("Queued bytes are limited by tenant")
struct TenantBacklogTests {
    private static let quota = 200_000
    private let padding = String(repeating: "x", count: 1_000)

    private func rig(_ settings: [String: String], budget: Int? = nil) throws -> SettingRig {
        var limits = NodeLimits()
        limits.queuedBytesMax = budget
        return try SettingRig(settings) {
            $0.limits = NodeLimitStore(limits)
            $0.versions = [.supported]
        }
    }

    private func sessions(_ rig: SettingRig, _ count: Int, _ filter: String, user: String = "")
        -> [RigClient]
    {
        (0..<count).map { _ in
            let client = rig.connect(to: 1, expiry: 600, user: user)
            #expect(rig.subscribe(client, filter) == "0x2")
            return client
        }
    }

    @Test("many small queues stop at the tenant's quota, and a connected subscriber continues")
    func smallQueues() throws {
        let rig = try rig(["TotalPersistentSessionSpaceBytes": "\(Self.quota)"])
        for client in sessions(rig, 20, "all") { rig.end(client) }
        let backend = sessions(rig, 1, "live")[0]
        let publisher = rig.connect("publisher")
        let codes = (0..<70).map { rig.publish(publisher, "all", "\($0)" + padding) }
        #expect(codes.prefix(25).allSatisfy { $0 == "0x0" } && codes.last == "0x97")
        #expect(rig.used(.totalPersistentSessionSpaceBytes) < Self.quota)
        #expect(rig.drops(.queueBudget) == 20 * codes.count { $0 == "0x97" })
        #expect(rig.publish(publisher, "live", padding) == "0x0")
        #expect(rig.settle { backend.received.count == 1 })
    }

    @Test("one fan-out cannot pass the quota, and the log names the quota")
    func oneFanOut() throws {
        let rig = try rig(["TotalPersistentSessionSpaceBytes": "\(Self.quota)"])
        for client in sessions(rig, 40, "all") { rig.end(client) }
        let publisher = rig.connect("publisher")
        #expect(rig.publish(publisher, "all", String(repeating: padding, count: 150)) == "0x97")
        let kinds = [EventKind.storedDropped, .publishRefused]
        let named = rig.rig.events.filter { kinds.contains($0.event.kind) }.map {
            $0.cause?.options
        }
        #expect(Set(named) == [["TotalPersistentSessionSpaceBytes=200000"]])
        #expect(rig.publish(publisher, "all", String(repeating: padding, count: 20)) == "0x0")
        #expect(rig.used(.totalPersistentSessionSpaceBytes) < Self.quota)
    }

    @Test("connected subscribers that never acknowledge cannot exceed the quota by much")
    func stalledQueues() throws {
        let rig = try rig(["TotalPersistentSessionSpaceBytes": "\(Self.quota)"])
        for client in sessions(rig, 20, "all") { client.acknowledges = false }
        let publisher = rig.connect("publisher")
        for number in 0..<120 { _ = rig.publish(publisher, "all", "\(number)" + padding) }
        #expect(rig.used(.totalPersistentSessionSpaceBytes) < Self.quota * 3 / 2)
    }

    @Test("a tenant without a quota leaves part of the node's budget to the others")
    func sharedBudget() throws {
        let rig = try rig([:], budget: 1 << 20)
        for client in sessions(rig, 40, "all") { rig.end(client) }
        rig.end(sessions(rig, 1, "own", user: "quiet/ann")[0])
        let noisy = rig.connect("noisy")
        let codes = (0..<220).map { rig.publish(noisy, "all", "\($0)" + padding) }
        #expect(codes.last == "0x97")
        let quiet = rig.connect("quiet", user: "quiet/ann")
        let large = String(repeating: padding, count: 10)
        #expect((0..<9).allSatisfy { rig.publish(quiet, "own", "\($0)" + large) == "0x0" })
    }

    @Test(
        "the level follows the smaller of the quota and the share of the budget",
        arguments: [
            (0, 0, 1_000, TenantStorageLevel.withinLimit), (799, 0, 201, .withinLimit),
            (800, 0, 200, .atLimit), (970, 0, 30, .beyondLimit), (1, 0, 0, .withinLimit),
            (99, 100, 901, .withinLimit), (100, 100, 900, .atLimit), (125, 100, 875, .beyondLimit),
        ])
    func levels(used: Int, quota: Int, left: Int, level: TenantStorageLevel) {
        let space = NodeLoad.QueueSpace(budget: 1_000 << 20, left: left << 20)
        #expect(BacklogAllowance(used: used << 20, quota: quota << 20, space).level == level)
    }

    @Test("sessions that are abandoned one after another leave room to small queues and to others")
    func abandonedQueues() {
        let budget = 100 << 30
        var used = 0
        func queueBytesMax(ofTenantWith own: Int) -> UInt64 {
            let space = NodeLoad.QueueSpace(budget: budget, left: budget - used)
            return BacklogAllowance(used: own, quota: 0, space).queueBytesMax
        }
        var sizes: [Int] = []
        for _ in 0..<10 {
            var size = 0
            while size <= queueBytesMax(ofTenantWith: used) {
                size += 8 << 20
                used += 8 << 20
            }
            sizes.append(size)
        }
        #expect(sizes[0] >> 30 == 64)
        #expect(queueBytesMax(ofTenantWith: used) == 1 << 30)
        #expect(queueBytesMax(ofTenantWith: 0) > 16 << 30)
    }

    @Test("a queue has used all of its share at the size at which it stops growing")
    func sharePercent() {
        let percents = [0, 64, 320, 640].map { (used: Int) in
            let space = NodeLoad.QueueSpace(budget: 1_000 << 20, left: (1_000 - used) << 20)
            return BacklogAllowance(used: used << 20, quota: 0, space).share
                .percent(ofQueueWith: used << 20)
        }
        #expect(percents == [0, 10, 50, 100])
    }

    @Test("an unlimited budget does not overflow")
    func unlimited() {
        let space = NodeLoad.QueueSpace(budget: .max, left: .max)
        #expect(BacklogAllowance(used: 0, quota: .max, space).queueBytesMax > 1 << 50)
    }
}
