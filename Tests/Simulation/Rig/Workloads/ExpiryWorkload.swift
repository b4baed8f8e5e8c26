import Base
import MQTT
import NodeAPI
import Retain

private let tenant = WorkloadKind.expiry.tenant

/// A workload of expiring messages, with a persistent session that stays offline for longer than
/// their expiry interval. Checks that no expired message is delivered, either from the session's
/// queue or as a retained message.
final class ExpiryWorkload: Workload {
    private static let filter = "brief/news/#"
    private static let topics = 6
    /// The longest message expiry interval, in seconds.
    private static let expirySecondsMax = 3
    /// How long a message may be in transit after its delivery has begun, in milliseconds.
    private static let slack: UInt64 = 700
    /// Replaces `slack` under clock skew. A restarted node learns a range's time from a log entry,
    /// and continues from that time if it becomes leader. The range's time then lags by as long as
    /// an election delayed that entry.
    private static let clockSkewSlack: UInt64 = 5_000

    /// The number of trips over the slowest link by which a range's time may lag. The entry from
    /// which a restarted node learns the time arrives late, and in a rolling restart each node
    /// learns from the previous one.
    private static let slowLinkTrips: UInt64 = 6

    let client: RigClient
    private let world: World
    private let rig: Rig
    private let admin: RigAdminClient
    private var asked: UInt16?
    private var isSubscribed = false
    private var comesBackAt: UInt64 = 0
    private var checkedCount = 0
    private var publishedAt: UInt64 = 0

    init(_ world: World) {
        self.world = world
        rig = world.rig
        admin = world.admin
        client = RigClient(rig, in: tenant, "brief-reader")
    }

    var isSettled: Bool { client.isConnected && isSubscribed }

    private var now: UInt64 { rig.wallTime.milliseconds }

    private func fullName(_ name: String) -> [UInt8] {
        Array(world.fullName(name, in: tenant).utf8)
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        let isQuiet = !world.isLoaded
        client.receive()
        checkAges(&journal)
        if world.publishes(&random) { publish(&random) }
        if client.link == nil {
            asked = nil
            guard isQuiet || now >= comesBackAt else { return }
            client.connect(
                to: random.below(rig.rigWorkers.count), cleanStart: false, expirySeconds: 3_600)
        } else if client.isConnected {
            subscribe()
            if !isQuiet, isSubscribed, random.chance(percent: 2) {
                comesBackAt = now + UInt64(random.below(3_000))
                client.cut()
            }
        }
    }

    private func subscribe() {
        if isSubscribed { return }
        guard let asked else {
            self.asked = client.subscribe([Self.filter], qos: .atLeastOnce)
            return
        }
        if let codes = client.responses[asked] {
            isSubscribed = codes.allSatisfy { !$0.isFailure }
            self.asked = nil
        }
    }

    private func publish(_ random: inout SeededRandom) {
        let worker = random.below(rig.rigWorkers.count)
        guard rig.isServing(worker / rig.options.workers) else { return }
        let lifetimeSeconds = 1 + random.below(Self.expirySecondsMax)
        var message = AdminMessage(topic: fullName("brief/news/\(random.below(Self.topics))"))
        message.qos = .atLeastOnce
        message.retain = random.chance(percent: 30)
        message.expirySeconds = UInt32(lifetimeSeconds)
        message.payload = Array("\(now + UInt64(lifetimeSeconds) * 1_000)".utf8)
        _ = admin.post(.publish(AdminPublish(tenant: tenant, message: message)), to: worker)
        publishedAt = now
    }

    /// Without synchronized clocks, nothing ages while all machines reboot.
    private var uncountedTime: Int {
        world.history.rebooted.isEmpty || world.scenario.has(.synchronizedClocks)
            ? 0 : world.history.downtime
    }

    /// Checks the age of newly received messages. Each payload holds its expiry time. Redeliveries
    /// are exempt, because their delivery began before they expired.
    private func checkAges(_ journal: inout Journal) {
        let slowness = UInt64(rig.slowestLink.nanoseconds / 1_000_000) * Self.slowLinkTrips
        for message in client.received[checkedCount...] where !message.isDuplicate {
            let end = (UInt64(message.payload) ?? 0) + UInt64(uncountedTime)
            if now > end + (rig.areClocksApart ? Self.clockSkewSlack : Self.slack + slowness) {
                journal.fail("a message arrived \(now - end) ms after it expired")
            }
        }
        checkedCount = client.received.count
    }

    /// Checks that no message is still retained, once the longest expiry interval has passed since
    /// the last publish.
    func finish() {
        world.wait(
            Int(publishedAt) - Int(now) + (Self.expirySecondsMax + 1) * 1_000 + uncountedTime)
        world.require("the ranges to remove expired messages", within: 10_000) {
            var count = 0
            world.forEachLeader { count += ($1 as? RetainMachine)?.expiringCount ?? 0 }
            return count == 0
        }
        for number in 0..<Self.topics {
            let topic = fullName("brief/news/\(number)")
            let response = world.call { $0.retained(tenant, topic: topic, $1) }.response
            if response != .refused(.notFound) {
                world.fail(
                    "an expired message is still retained: \(response.map { "\($0)" } ?? "")")
            }
        }
        var list = AdminList(tenant: tenant)
        list.pattern = fullName(Self.filter)
        guard let page = world.call({ $0.retainedTopics(list, $1) }).value else {
            return world.fail("listing retained messages failed")
        }
        if !page.items.isEmpty { world.fail("expired messages are listed: \(page.items)") }
    }
}
