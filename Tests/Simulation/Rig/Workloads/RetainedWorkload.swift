import Base
import MQTT
import NodeAPI

private let tenant = WorkloadKind.retained.tenant

/// Clients, the API, a will and a delayed message write the same retained topics at the same time.
/// Checks that subscribers end with the stored values, and get each client's messages once and in
/// order.
///
/// Each round has topics of its own, and each client writes them in another order. A fault can end
/// a writer between its commit and its fan-out, so a round that a fault has met is not checked.
final class RetainedWorkload: Workload {
    private struct Round {
        let number: Int
        let start: Int
        /// The payloads that each client has sent, in order. An empty one is not listed.
        var sent: [[String]] = []

        var topics: [String] {
            (0..<RetainedWorkload.topicsPerRound).map { RetainedWorkload.topic($0, of: number) }
        }
    }

    private static let filter = "mode/#"
    private static let topicsPerRound = 3
    /// In milliseconds. A delayed message is sent for the round that begins a second later.
    private static let interval = 250
    private static let roundTime = 2_000

    private let world: World
    private let rig: Rig
    private let writers: [(steady: SteadyClient, qos: QoS)]
    private let watchers: [SteadyClient]
    /// Its connection breaks in the next round.
    private var dying: RigClient?
    /// A new subscriber, while the retained store is being read.
    private var reader: SteadyClient?
    private var running: [Round] = []
    private var undisturbed: [Round] = []
    private var roundCount = 0
    private var due = 0

    init(_ world: World) {
        self.world = world
        rig = world.rig
        writers = (0..<5).map { number in
            let steady = SteadyClient(
                world.rig, in: tenant, "writer-\(number)", .publisher, isStored: true)
            return (steady, number == 0 ? .exactlyOnce : .atLeastOnce)
        }
        watchers = (0..<4).map {
            SteadyClient(
                world.rig, in: tenant, "watcher-\($0)", .subscriber(Self.filter), isStored: $0 < 2)
        }
        for watcher in watchers { watcher.actor.retainHandling = .doNotSend }
    }

    private static func topic(_ index: Int, of round: Int) -> String { "mode/\(round)/\(index)" }

    var isSettled: Bool { (writers.map(\.steady) + watchers).allSatisfy { $0.actor.isSettled } }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        for client in writers.map(\.steady) + watchers { client.act(&random, &journal) }
        reader?.act(&random, &journal)
        dying?.receive()
        while let round = running.first, world.now >= round.start + Self.roundTime {
            running.removeFirst()
            if !world.isDisturbed(since: round.start) { undisturbed.append(round) }
        }
        guard world.isLoaded, world.now >= due, isSettled else { return }
        due = world.now + Self.interval
        var round = Round(number: roundCount, start: world.now)
        roundCount += 1
        for (steady, qos) in writers where random.chance(percent: 70) {
            round.sent.append(write(round, by: steady.client, qos, &random))
        }
        if !world.isDisturbed(since: world.now) { useOtherEntrances(round, &random) }
        running.append(round)
    }

    private func write(
        _ round: Round, by client: RigClient, _ qos: QoS, _ random: inout SeededRandom
    )
        -> [String]
    {
        (0..<1 + random.below(4)).compactMap { serial in
            let isClear = random.chance(percent: 20)
            let payload = isClear ? "" : "\(client.clientID) \(round.number) \(serial)"
            client.publish(random.pick(round.topics), payload, qos: qos, retain: true)
            return isClear ? nil : payload
        }
    }

    private func useOtherEntrances(_ round: Round, _ random: inout SeededRandom) {
        let topic = world.fullName(random.pick(round.topics), in: tenant)
        var message = AdminMessage(topic: Array(topic.utf8))
        message.payload = Array("api".utf8)
        message.qos = .atLeastOnce
        message.retain = true
        _ = world.admin.post(
            .publish(AdminPublish(tenant: tenant, message: message)),
            to: rig.anyWorker(of: nil, &random))
        let later = Self.topic(0, of: round.number + 1_000 / Self.interval)
        writers[1].steady.client.publish(
            "$delayed/1/\(later)", "delayed", qos: .atLeastOnce, retain: true)
        dying?.cut()
        dying = RigClient(rig, in: tenant, "dying-\(round.number)")
        dying?.connect(to: rig.anyWorker(of: nil, &random)) {
            $0.will = WillMessage(
                topic: Array(Self.topic(1, of: round.number + 1).utf8),
                payload: Array("will".utf8), qos: .atLeastOnce, retain: true)
        }
    }

    func finish() {
        dying?.leave()
        dying = nil
        world.wait(Self.roundTime) { running.isEmpty }
        guard !world.scenario.allowsDataLoss else { return }
        var wrong: [String] = []
        world.retry("subscribers to agree with the store: \(wrong.prefix(4))", within: 5_000) {
            let fresh = SteadyClient(
                rig, in: tenant, "reader", .subscriber(Self.filter), isStored: false)
            reader = fresh
            if world.scenario.seed % 2 == 1 { subscribeToEachTopic(fresh) }
            world.wait(500)
            reader = nil
            wrong = watchers.flatMap {
                findFaults(of: $0.client, stored: fresh.client)
            }
            fresh.client.cut()
            return wrong.isEmpty
        }
    }

    /// Reads the store with one packet of exact filters, instead of the wildcard.
    private func subscribeToEachTopic(_ reader: SteadyClient) {
        guard !undisturbed.isEmpty else { return }
        reader.actor.retainHandling = .doNotSend
        world.wait(500) { reader.actor.isSettled }
        _ = reader.client.subscribe(undisturbed.flatMap(\.topics))
    }

    private func findFaults(of watcher: RigClient, stored: RigClient) -> [String] {
        let values = { (client: RigClient) in
            Dictionary(client.received.map { ($0.topic, $0.payload) }) { $1 }
        }
        let (last, retained) = (values(watcher), values(stored))
        let payloads = watcher.received.map(\.payload)
        var faults: [String] = []
        for round in undisturbed {
            for topic in round.topics where last[topic, default: ""] != retained[topic, default: ""]
            {
                faults.append(
                    "\(watcher.clientID) ends with '\(last[topic] ?? "")' on \(topic) of "
                        + "\(round.start), and the store with '\(retained[topic] ?? "")'")
            }
            for sent in round.sent where payloads.filter(sent.contains) != sent {
                faults.append(
                    "\(watcher.clientID) got \(payloads.filter(sent.contains)) of \(sent)")
            }
        }
        return faults
    }
}
