import Base
import MQTT
import NodeAPI

private let tenant = WorkloadKind.fresh.tenant

/// A session that subscribes to new topics: to one, or to many in one packet. After each SUBACK,
/// messages are published on every node and to every topic, and no response may be "no matching
/// subscribers".
///
/// Other topics cannot test this, because they always have subscribers: a partitioned node cannot
/// acknowledge their messages, whatever routes it has cached.
final class FreshSubscriber: Workload {
    private typealias Request = (ticket: UInt64, worker: Int, topic: String)

    private enum Phase {
        case resting(until: Int)
        case subscribing(packetID: UInt16)
        case publishing([Request], until: Int)
    }

    private static let restSteps = 50
    /// The number of steps to wait for responses. A wrong response needs no other node, so it
    /// arrives immediately.
    private static let responseSteps = 30
    private static let filterCounts = [1, 1, 2, 5, 12]

    let client: RigClient
    private let world: World
    private let rig: Rig
    private let admin: RigAdminClient
    /// A clean session loses its routes with its node, so only scenarios without such faults have
    /// one.
    private let isClean: Bool
    private var phase = Phase.resting(until: 0)
    private var number = 0
    /// The filters of the last SUBSCRIBE, each with a topic that no other filter matches.
    private var subscriptions: [(filter: String, topic: String)] = []
    /// The workers on which the topics are published, one per node.
    private var workers: [Int] = []

    init(_ world: World) {
        self.world = world
        rig = world.rig
        admin = world.admin
        client = RigClient(rig, in: tenant, "fresh-subscriber")
        isClean =
            world.scenario.seed % 2 == 0
            && !world.scenario.faults.contains(where: \.kind.strikesNodes)
    }

    var isSettled: Bool { client.isConnected }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        let (step, isQuiet) = (rig.steps, !world.isLoaded)
        client.receive()
        if client.link == nil {
            guard random.chance(percent: 10) else { return }
            phase = .resting(until: step)
            let worker = random.below(rig.rigWorkers.count)
            client.connect(to: worker, cleanStart: isClean, expirySeconds: isClean ? 0 : 3_600)
        }
        switch phase {
        case .resting(let end):
            guard step >= end, !isQuiet, client.isConnected else { return }
            drawSubscriptions(&random)
            let count = rig.options.workers
            workers = (0..<rig.options.nodes).map { $0 * count + random.below(count) }
            // Publishing first makes the workers cache that the topics have no subscribers.
            if random.chance(percent: 50) { _ = publish(subscriptions.map(\.topic)) }
            let filters = subscriptions.map(\.filter)
            phase = .subscribing(packetID: client.subscribe(filters, qos: .atLeastOnce))
        case .subscribing(let packetID):
            guard let codes = client.responses[packetID] else { return }
            let granted = zip(subscriptions, codes).filter { !$1.isFailure }.map(\.0.topic)
            phase = .publishing(publish(granted), until: step + Self.responseSteps)
        case .publishing(let pendingRequests, let end):
            guard step >= end else { return }
            for (ticket, worker, topic) in pendingRequests
            where admin.respond(ticket, by: worker) == .published(.noMatchingSubscribers) {
                journal.fail("worker \(worker) missed \(topic) after its SUBACK at step \(step)")
            }
            _ = client.unsubscribe(subscriptions.map(\.filter))
            phase = .resting(until: step + Self.restSteps)
        }
    }

    /// Exact filters spread over the ranges by their hashes, and the others lie behind them all.
    private func drawSubscriptions(_ random: inout SeededRandom) {
        subscriptions = (0..<random.pick(Self.filterCounts)).map { _ in
            number += 1
            let topic = "fresh/topic/\(number)"
            return (random.chance(percent: 25) ? topic + "/#" : topic, topic)
        }
    }

    private func publish(_ topics: [String]) -> [Request] {
        let serving = workers.filter { rig.isServing($0 / rig.options.workers) }
        guard !topics.isEmpty, !serving.isEmpty else { return [] }
        return (0..<max(topics.count, serving.count)).map {
            let (topic, worker) = (topics[$0 % topics.count], serving[$0 % serving.count])
            var message = AdminMessage(topic: Array(topic.utf8))
            message.qos = .atLeastOnce
            let request = NodeRequest.publish(AdminPublish(tenant: tenant, message: message))
            return (admin.post(request, to: worker), worker, topic)
        }
    }
}
