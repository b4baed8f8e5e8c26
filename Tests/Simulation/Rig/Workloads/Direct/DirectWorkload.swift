import Base
import MQTT

private let tenant = WorkloadKind.direct.tenant

/// Publishers that pause between bursts, `Sensor`s, and `FickleSubscriber`s with own queues and in
/// groups, so that messages change between direct delivery and their queues.
final class DirectWorkload: Workload {
    private static let topics = ["own/one", "own/both", "jobs", "jobs", "ordered"]
    /// Only one session reads these, so the messages of one step form a batch.
    private static let gatewayTopics = ["own/one", "own/one", "own/two"]
    private static let sensorTopics = ["own/one", "jobs", "ordered", "own/both"]
    private static let gatewayNumber = 3
    /// A reader with a tiny Receive Maximum could not finish a longer backlog within the run.
    private static let gatewayLeadMax = 100
    /// Such a message is too large to go directly.
    private static let largeBytes = 20_000
    /// The times within which a publish is acknowledged, whatever its subscribers do. The second
    /// outlasts a change of leader.
    private static let acknowledgementTime = (steady: 1_200, moving: 4_000)

    private let world: World
    private let publishers: [SteadyClient]
    private let sensors: [Sensor]
    private let readers: [FickleSubscriber]
    /// The first member of each group never unsubscribes.
    private let groups: [[FickleSubscriber]]
    /// When each publisher last had nothing open, or got an acknowledgement, and their number.
    private var progress: [(time: Int, count: Int)]
    private var gatewayCount = 0

    init(_ world: World) {
        self.world = world
        let gateway: [ProtocolVersion] = world.scenario.has(.gatewayWindow) ? [.v5] : []
        publishers = ([.v5, .v311, .v5] + gateway).enumerated().map {
            SteadyClient(
                world.rig, in: tenant, "sender-\($0)", .publisher, isStored: true, version: $1)
        }
        // A will makes each departure wait for the connection's direct messages.
        publishers[0].actor.will = WillMessage(
            topic: Array("unread".utf8), payload: [], qos: .atLeastOnce, retain: false)
        progress = publishers.map { _ in (0, 0) }
        sensors = (0..<world.scenario[.sensors]).map {
            Sensor(world, number: $0, topic: Self.sensorTopics[$0 % Self.sensorTopics.count])
        }
        readers = ["own/#", "own/both"].enumerated().map {
            FickleSubscriber(world, "reader-\($0)", filter: $1)
        }
        let mayLeave = world.scenario.has(.membersUnsubscribe)
        groups = [
            (0..<2).map {
                FickleSubscriber(
                    world, "member-\($0)", filter: "$share/pool/jobs",
                    mayUnsubscribe: mayLeave && $0 == 1)
            },
            (0..<2).map { FickleSubscriber(world, "worker-\($0)", filter: "$oshare/line/ordered") },
        ]
    }

    private var subscribers: [FickleSubscriber] { readers + groups.joined() }

    var isSettled: Bool {
        publishers.allSatisfy(\.actor.isSettled) && subscribers.allSatisfy(\.isSettled)
            && sensors.allSatisfy(\.isSettled)
    }

    private var leadersMayMove: Bool {
        let scenario = world.scenario
        return scenario.has(.balancer) || scenario.has(.rangeChanges) || scenario.has(.homeMoves)
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        for subscriber in subscribers { subscriber.act(&random, &journal) }
        for sensor in sensors { sensor.act(&random, &journal) }
        for (number, publisher) in publishers.enumerated() {
            publisher.act(&random, &journal)
            checkProgress(of: number, &journal)
            guard world.isLoaded, publisher.canPublish, !world.scenario.has(.sensorsAlone) else {
                continue
            }
            if number == Self.gatewayNumber {
                if random.chance(percent: 10) { publishBatch(publisher, &random, &journal) }
            } else if random.below(1_000) < (publisher.client.sending.isEmpty ? 50 : 4) {
                // Most bursts follow a pause, because that lets them go directly.
                publishBurst(publisher.actor, &random, &journal)
            }
            guard random.below(1_000) < world.scenario[.reconnectPerMille] else { continue }
            random.chance(percent: 50)
                ? publisher.actor.cut()
                : publisher.actor.takeOver(world.rig.anyWorker(of: nil, &random))
        }
    }

    private func publishBurst(
        _ actor: SimulatedActor, _ random: inout SeededRandom, _ journal: inout Journal
    ) {
        var topic = random.pick(Self.topics)
        for _ in 0..<random.pick([1, 1, 1, 1, 2, 3, 8]) {
            if random.chance(percent: 25) { topic = random.pick(Self.topics) }
            let kind = random.below(100)
            actor.padding = kind == 0 ? Self.largeBytes : 0
            actor.publish(
                topic, kind == 1 ? .exactlyOnce : .atLeastOnce, retain: kind == 2, world.now,
                &journal)
        }
    }

    private func publishBatch(
        _ gateway: SteadyClient, _ random: inout SeededRandom, _ journal: inout Journal
    ) {
        guard gatewayCount < readers[0].client.received.count + Self.gatewayLeadMax else { return }
        let room = max(world.scenario[.gatewayWindow] - gateway.client.sending.count, 0)
        for _ in 0..<min(room, 1 + random.below(8)) {
            gatewayCount += 1
            gateway.actor.publish(
                random.pick(Self.gatewayTopics), .atLeastOnce, retain: false, world.now, &journal)
        }
    }

    private func checkProgress(of number: Int, _ journal: inout Journal) {
        let client = publishers[number].client
        if client.sending.isEmpty || !client.isConnected
            || client.acknowledgedInOrder.count > progress[number].count
        {
            return progress[number] = (world.now, client.acknowledgedInOrder.count)
        }
        let times = Self.acknowledgementTime
        let since = progress[number].time
        guard world.now > since + (leadersMayMove ? times.moving : times.steady),
            !world.isDisturbed(since: since)
        else { return }
        journal.fail("\(client.clientID) has had no acknowledgement since \(since)")
    }

    // MARK: Checks

    func verify(_ journal: inout Journal) {
        let senders = publishers.map(\.actor) + sensors.map(\.actor)
        for sender in senders { journal.recordAcknowledged(sender) }
        for client in senders.map(\.client) + subscribers.map(\.client) {
            for complaint in client.complaints { journal.failRegardless(complaint) }
        }
        let isCalm = !world.isDisturbed(since: 0) && !leadersMayMove
        for reader in readers {
            journal.checkReceived(reader.actor)
            checkConfirmed(by: [reader], &journal)
            checkNewest(at: reader, &journal)
        }
        for members in groups {
            let isOrdered = members[0].actor.filter.hasPrefix("$oshare")
            journal.checksOrderOfMembers =
                isOrdered
                || isCalm && members.allSatisfy { $0.departures.last ?? 0 < world.loadBegan ?? 0 }
            for member in members { journal.checkReceived(member.actor) }
            checkConfirmed(by: members, &journal)
            if isCalm { checkOneMember(members, &journal) }
        }
        for subscriber in subscribers { checkOnceOnEachConnection(subscriber, &journal) }
    }

    /// Receiving a message is not enough. A client that fails before its PUBACK must get it again.
    private func checkConfirmed(by subscribers: [FickleSubscriber], _ journal: inout Journal) {
        let filter = subscribers[0].actor.filter
        let topics = filter.hasPrefix("$") ? String(filter.split(separator: "/")[2]) : filter
        for message in journal.acknowledged(topics) {
            journal.expectDelivery(
                subscribers.contains { $0.client.confirmed.contains(message.payload) },
                "nobody has acknowledged \(message.payload) for \(filter), sent at \(message.step)")
        }
    }

    private func checkOnceOnEachConnection(_ subscriber: FickleSubscriber, _ journal: inout Journal)
    {
        var seen: [String: Int] = [:]
        for message in subscriber.client.received
        where seen.updateValue(message.connection, forKey: message.payload) == message.connection
            && !journal.repeated.contains(message.payload)
        {
            journal.fail(
                "one connection of \(subscriber.client.clientID) got \(message.payload) twice")
        }
    }

    /// A message goes to a second member only if the first has left at about that time.
    private func checkOneMember(_ members: [FickleSubscriber], _ journal: inout Journal) {
        let arrivals = members.map(\.actor.firstArrivals)
        for (payload, time) in arrivals[0].sorted(by: { $0.key < $1.key }) {
            guard let other = arrivals[1][payload], !journal.repeated.contains(payload) else {
                continue
            }
            let span = (journal.step(of: payload) ?? 0) - World.spreadTime...max(time, other)
            if !members[time <= other ? 0 : 1].departures.contains(where: span.contains) {
                journal.fail("two members got \(payload), at \(time) and \(other)")
            }
        }
    }

    /// If an old message comes again, the acknowledged ones that the reader has had since must come
    /// again too. Otherwise a reader would end with an old value.
    private func checkNewest(at reader: FickleSubscriber, _ journal: inout Journal) {
        let acknowledged = Set(journal.acknowledged(reader.actor.filter).map(\.payload))
        var newest: [String: (number: Int, payload: String)] = [:]
        var owed: Set<String> = []
        for message in reader.client.received where message.qos == .atLeastOnce {
            guard let (sequence, number) = journal.position(of: message.payload) else { continue }
            owed.remove(message.payload)
            if let last = newest[sequence], last.number > number {
                // A publisher may repeat a message behind later ones.
                if !journal.repeated.contains(message.payload) { owed.insert(last.payload) }
            } else if acknowledged.contains(message.payload) {
                newest[sequence] = (number, message.payload)
            }
        }
        for payload in owed.sorted() {
            journal.fail("\(reader.client.clientID) got an older message again, but not \(payload)")
        }
    }
}
