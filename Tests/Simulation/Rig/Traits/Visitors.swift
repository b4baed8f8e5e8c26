import Base
import MQTT
import Policy

/// The clients that traits add to a workload's tenant. The subscribers read the workload's messages
/// and those of a writer, whose topics lie inside, outside and at the edge of the mount points.
///
/// `DeliveryChecker` checks what they must not get. This checks that they get the rest, in order.
final class Visitors: Workload {
    static let streamName = "visits"
    /// The mount point to which an operator may move them.
    static let otherSite = "other/"
    static let openTopic = "site/visit/open"
    /// `site/#` matches the last two, for which a client at `site/` has no name.
    private static let topics = [
        openTopic, openTopic, "site/visit/news", "site/visit/hidden", "other/visit/open", "other",
        "site", "site/",
    ]
    /// Large enough to be sent by reference, and too large to go directly.
    private static let largeBytes = 20_000
    private static let intervalMax = 50
    /// During a change of the policy, the writer publishes in every step for up to this long. A
    /// message then meets the one turn in which a worker has not yet applied the change.
    private static let burstTime = 60

    let readers: [Visitor]
    private let world: World
    private let workload: WorkloadKind
    private let traits: Set<Trait>
    private let writer: SteadyClient
    private var due = 0
    /// Nil unless the policy is changing.
    private var burstEnd: Int?
    /// The topics that the writer has yet to publish to after the load.
    private var lastTopics: [String] = []
    /// The payloads that may expire, or be too large.
    private var fragile: Set<String> = []
    /// For each client ID, until when an action may have cost it messages.
    private var excusedUntil: [String: Int] = [:]
    /// The rules that have been lifted, and when.
    private var denials: [(rule: TenantPolicy.Rule, end: Int)] = []

    /// Nil if the workload's traits add no visitors.
    init?(_ world: World, in workload: WorkloadKind) {
        let traits = world.scenario.traits(of: workload)
        readers = Trait.visitors.filter(traits.contains).flatMap { kind in
            (0..<(kind == .cleanReader || kind == .storedReader ? 1 : 2)).map {
                Visitor(world, in: workload, kind, number: $0)
            }
        }
        guard !readers.isEmpty else { return nil }
        (self.world, self.workload, self.traits) = (world, workload, traits)
        writer = SteadyClient(world.rig, in: workload.tenant, "visitor", .publisher, isStored: true)
        writer.client.role = .visitor
        writer.client.user = "visitor"
    }

    var actors: [SimulatedActor] { readers.map(\.actor) + [writer.actor] }

    var isSettled: Bool { lastTopics.isEmpty && actors.allSatisfy(\.isSettled) }

    /// Excuses the loss of the messages that were sent before `time`.
    func excuse(_ readers: [Visitor], until time: Int) {
        for name in readers.map(\.client.clientID) {
            excusedUntil[name] = max(excusedUntil[name] ?? 0, time)
        }
    }

    func excuse(deniedBy rule: TenantPolicy.Rule, until time: Int) { denials.append((rule, time)) }

    func prepare() {
        guard traits.contains(.replays) else { return }
        var stream = StoredStream(
            Self.streamName, in: workload.tenant, number: 1,
            topics: ["site/visit/#", "site", "site/", "other/#"])
        stream.bytes = 1 << 20
        world.put(stream)
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        // Before its stream exists, a replay's filter would be an ordinary one.
        for reader in readers where reader.kind != .replays || world.isPrepared {
            reader.act(&random, &journal)
        }
        writer.act(&random, &journal)
        if world.policies[workload.tenant]?.isChanging == true {
            burstEnd = burstEnd ?? world.now + Self.burstTime
        } else {
            burstEnd = nil
        }
        guard writer.canPublish else { return }
        (writer.actor.padding, writer.actor.expirySeconds) = (0, nil)
        if let topic = lastTopics.popLast() {
            writer.actor.publish(topic, .atLeastOnce, world.now, &journal)
        } else if world.isLoaded, world.now >= due || world.now < burstEnd ?? 0 {
            due = world.now + random.below(Self.intervalMax)
            publish(&random, &journal)
        }
    }

    private func publish(_ random: inout SeededRandom, _ journal: inout Journal) {
        let actor = writer.actor
        if random.chance(percent: 20) {
            let size = Int(Visitor.packetSizeMax)
            actor.padding = random.chance(percent: 3) ? Self.largeBytes : size - random.below(160)
        }
        if traits.contains(.expiring), random.chance(percent: 30) { actor.expirySeconds = 1 }
        // Only QoS 1 messages that are not retained go directly.
        let kind = random.below(traits.contains(.quick) ? 40 : 8)
        let payload = actor.publish(
            random.pick(Self.topics),
            kind == 0 ? .atMostOnce : kind == 1 ? .exactlyOnce : .atLeastOnce, retain: kind == 2,
            world.now, &journal)
        if actor.expirySeconds != nil || actor.padding > 0 && traits.contains(.smallPackets) {
            fragile.insert(payload)
        }
    }

    // MARK: Checks

    /// No action excuses these last messages, so they show whether the subscriptions still work.
    func finish() {
        world.wait(1)
        lastTopics = Self.topics
        world.require("the last messages for the visitors of \(workload)") { isSettled }
    }

    func verify(_ journal: inout Journal) {
        journal.recordAcknowledged(writer.actor)
        for complaint in actors.flatMap(\.client.complaints) { journal.failRegardless(complaint) }
        for kind in Trait.visitors where traits.contains(kind) {
            let own = readers.filter { $0.kind == kind }
            for receivers in kind == .replays ? own.map({ [$0] }) : [own] {
                check(receivers, &journal)
            }
        }
    }

    /// `receivers` is one subscriber, or the members of a group.
    private func check(_ receivers: [Visitor], _ journal: inout Journal) {
        guard let policy = world.policies[workload.tenant]?.newest else { return }
        let received = Set(receivers.flatMap(\.client.received).map(\.payload))
        var owed: Set<String> = []
        for message in journal.acknowledged("#") {
            let topic = String(message.payload.split(separator: " ")[1])
            guard receivers.allSatisfy({ policy.delivers(topic, toUser: $0.client.user) })
            else { continue }
            // A member that may not read a QoS 1 message must pass it on.
            let denied = receivers.count { mayBeDenied(message, on: topic, to: $0) }
            let isExcused =
                denied >= (message.qos == .atLeastOnce ? receivers.count : 1)
                || receivers.contains { mayMiss(message, $0) }
            if !isExcused { owed.insert(message.payload) }
            journal.expectDelivery(
                received.contains(message.payload), isExcused: isExcused,
                "\(receivers[0].kind) never received \(message.payload), sent at \(message.step)")
        }
        guard receivers.count == 1, receivers[0].kind != .replays else { return }
        var order = ArrivalOrder()
        for message in receivers[0].client.received
        where !message.isRetained && owed.remove(message.payload) != nil {
            guard let later = order.record(message.payload, journal) else { continue }
            journal.fail("\(receivers[0].kind) received \(message.payload) after \(later)")
        }
    }

    private func mayBeDenied(_ message: SentMessage, on topic: String, to reader: Visitor) -> Bool {
        denials.contains {
            message.step <= $0.end && $0.rule.concernsReading(topic, user: reader.client.user)
        }
    }

    private func mayMiss(_ message: SentMessage, _ reader: Visitor) -> Bool {
        let since = max(
            reader.actor.subscribedSince ?? .max, excusedUntil[reader.client.clientID] ?? 0)
        if message.step <= since || fragile.contains(message.payload) { return true }
        guard !reader.actor.isStored, reader.kind != .replays else { return false }
        if traits.contains(.fanOutQuota) { return true }
        // After a fault, a group may still choose a clean member's earlier connection.
        return reader.kind != .cleanReader && world.isDisturbed(since: message.step)
    }
}
