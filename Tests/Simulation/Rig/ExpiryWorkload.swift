import Base
import Broker
import MQTT
import Policy

/// Messages that expire, and a stored session that is away for longer than they live: nobody gets
/// one whose time is over, neither from the session nor as a retained message.
package final class ExpiryWorkload {
    private static let filter = "brief/news/#"
    private static let topics = 16
    /// Seconds that a message lives at most.
    private static let lifeMax = 3
    /// Milliseconds that a message may be on its way once its delivery has begun.
    private static let slack: UInt64 = 700
    /// The same where clocks differ. A restarted node learns a range's time from an entry, and goes
    /// on from there if it comes to lead: time is behind by as long as an election held that up.
    private static let slackOfClocks: UInt64 = 5_000

    /// Ways over the slowest link by which time may be behind: the entry from which a restarted
    /// node learns it has come late, and in a rolling restart each learns from the one before.
    private static let slowWays: UInt64 = 6

    package let client: RigClient
    private let rig: Rig
    private let admin: RigAdminClient
    private var asked: UInt16?
    private var isSubscribed = false
    private var comesBackAt: UInt64 = 0
    private var judged = 0
    private var publishedAt: UInt64 = 0
    /// Messages that came, in time or not.
    package var receivedCount: Int { client.received.count }

    package init(_ rig: Rig, _ admin: RigAdminClient) {
        self.rig = rig
        self.admin = admin
        client = RigClient(rig, "brief-reader")
    }

    package var isSettled: Bool { client.isConnected && isSubscribed }

    private var now: UInt64 { rig.wallTime.milliseconds }

    package func act(
        isQuiet: Bool, _ random: inout SeededRandom, _ journal: inout Journal
    ) {
        client.receive()
        judgeAges(&journal)
        if !isQuiet, random.below(1_000) < 20 { publish(&random) }
        if client.link == nil {
            asked = nil
            guard isQuiet || now >= comesBackAt else { return }
            client.connect(
                to: random.below(rig.rigWorkers.count), cleanStart: false, expirySeconds: 3_600)
        } else if client.isConnected {
            subscribe()
            if !isQuiet, isSubscribed, random.below(1_000) < 5 {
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
        let life = 1 + random.below(Self.lifeMax)
        var message = AdminMessage(topic: Array("brief/news/\(random.below(Self.topics))".utf8))
        message.qos = .atLeastOnce
        message.retain = random.chance(percent: 30)
        message.expirySeconds = UInt32(life)
        message.payload = Array("\(now + UInt64(life) * 1_000)".utf8)
        _ = admin.post(.publish(AdminPublish(tenant: .standard, message: message)), to: worker)
        publishedAt = now
    }

    /// Payloads say until when they live. What is sent again had begun in time.
    private func judgeAges(_ journal: inout Journal) {
        let slowness = UInt64(rig.slowestLink.nanoseconds / 1_000_000) * Self.slowWays
        for message in client.received[judged...] where !message.isDuplicate {
            let end = UInt64(message.payload) ?? 0
            if now > end + (rig.areClocksApart ? Self.slackOfClocks : Self.slack + slowness) {
                journal.fail("a message arrived \(now - end) ms after it expired")
            }
        }
        judged = client.received.count
    }

    /// When everything is over, for longer than any message lives.
    package func verify(_ journal: inout Journal) {
        guard now > publishedAt + UInt64(Self.lifeMax) * 1_000 else { return }
        for number in 0..<Self.topics {
            let topic = Array("brief/news/\(number)".utf8)
            let response = admin.ask(.retainedShow(.standard, topic: topic))
            if response != .refused(.notFound) {
                journal.fail(
                    "an expired message is still retained: \(response.map { "\($0)" } ?? "")")
            }
        }
        var list = AdminList(tenant: .standard)
        list.pattern = Array(Self.filter.utf8)
        guard case .retainedPage(let page) = admin.ask(.retainedList(list)) else {
            return journal.fail("listing retained messages failed")
        }
        if !page.items.isEmpty { journal.fail("expired messages are listed: \(page.items)") }
    }
}
