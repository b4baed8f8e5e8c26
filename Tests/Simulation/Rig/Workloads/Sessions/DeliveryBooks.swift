import Broker
import Policy

/// Checks that every accepted delivery that its subscriber never received is counted as dropped.
///
/// A delivery is accepted if its QoS 1 message was sent after the SUBACK, and acknowledged while
/// the session lasted. The queues are empty at the end of a run, so none is still queued.
struct DeliveryBooks {
    /// The deliveries that are missing, for each subscriber.
    private var missing: [(actor: SimulatedActor, count: Int)] = []

    init(_ actors: [SimulatedActor], _ journal: Journal) {
        for actor in actors where actor.isPlainSubscriber {
            let received = Set(actor.client.received.map(\.payload))
            let count = journal.acknowledged(actor.filter).count {
                $0.qos == .atLeastOnce && !received.contains($0.payload)
                    && actor.wasSubscribed(from: $0.step, through: $0.acknowledgedAt)
            }
            if count > 0 { missing.append((actor, count)) }
        }
    }

    /// The queue of a clean session ends with its node, which can then count nothing.
    func failures(in world: World) -> [String] {
        let missing = missing.filter { $0.actor.isStored || world.rig.deaths == 0 }
        let total = missing.reduce(0) { $0 + $1.count }
        let counted = world.dropCount(
            of: WorkloadKind.sessions.tenant, [.sessionClosed, .overflow])
        guard counted < total else { return [] }
        let names = missing.map { "\($0.actor.client.clientID): \($0.count)" }
        return [
            "\(total) accepted deliveries are missing, but \(counted) drops are counted: \(names)"
        ]
    }
}
