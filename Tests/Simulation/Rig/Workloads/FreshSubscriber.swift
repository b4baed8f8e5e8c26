import Base
import MQTT
import NodeAPI

private let tenant = WorkloadKind.fresh.tenant

/// A persistent session that subscribes to one new topic after another. After each SUBACK, a
/// message is published on every node, and no response may be "no matching subscribers".
///
/// Other topics cannot test this, because they always have subscribers: a partitioned node cannot
/// acknowledge their messages, whatever routes it has cached.
final class FreshSubscriber: Workload {
    private enum Phase {
        case resting(until: Int)
        case subscribing(packetID: UInt16)
        case publishing([(ticket: UInt64, worker: Int)], until: Int)
    }

    private static let restSteps = 50
    /// The number of steps to wait for responses. A wrong response needs no other node, so it
    /// arrives immediately.
    private static let responseSteps = 30

    let client: RigClient
    private let world: World
    private let rig: Rig
    private let admin: RigAdminClient
    private var phase = Phase.resting(until: 0)
    private var number = 0
    /// The workers on which the topic is published, one per node.
    private var workers: [Int] = []

    init(_ world: World) {
        self.world = world
        rig = world.rig
        admin = world.admin
        client = RigClient(rig, in: tenant, "fresh-subscriber")
    }

    private var topic: String { "fresh/topic/\(number)" }

    var isSettled: Bool { client.isConnected }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        let (step, isQuiet) = (rig.steps, !world.isLoaded)
        client.receive()
        if client.link == nil {
            guard random.chance(percent: 10) else { return }
            phase = .resting(until: step)
            let worker = random.below(rig.rigWorkers.count)
            client.connect(to: worker, cleanStart: false, expirySeconds: 3_600)
        }
        switch phase {
        case .resting(let end):
            guard step >= end, !isQuiet, client.isConnected else { return }
            number += 1
            let count = rig.options.workers
            workers = (0..<rig.options.nodes).map { $0 * count + random.below(count) }
            // Publishing first makes the workers cache that the topic has no subscribers.
            if random.chance(percent: 50) { _ = publish() }
            phase = .subscribing(packetID: client.subscribe([topic], qos: .atLeastOnce))
        case .subscribing(let packetID):
            guard let codes = client.responses[packetID] else { return }
            let pendingRequests = codes.contains(where: \.isFailure) ? [] : publish()
            phase = .publishing(pendingRequests, until: step + Self.responseSteps)
        case .publishing(let pendingRequests, let end):
            guard step >= end else { return }
            for (ticket, worker) in pendingRequests
            where admin.respond(ticket, by: worker) == .published(.noMatchingSubscribers) {
                journal.fail("worker \(worker) missed \(topic) after its SUBACK at step \(step)")
            }
            _ = client.unsubscribe([topic])
            phase = .resting(until: step + Self.restSteps)
        }
    }

    private func publish() -> [(ticket: UInt64, worker: Int)] {
        var message = AdminMessage(topic: Array(topic.utf8))
        message.qos = .atLeastOnce
        let request = NodeRequest.publish(AdminPublish(tenant: tenant, message: message))
        return workers.filter { rig.isServing($0 / rig.options.workers) }
            .map { (admin.post(request, to: $0), $0) }
    }
}
