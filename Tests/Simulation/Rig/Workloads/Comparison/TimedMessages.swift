import Base
import MQTT

private let tenant = WorkloadKind.comparison.tenant

/// A light, regular stream of QoS 1, QoS 2 and delayed messages between the clients of some nodes.
/// Measures how long each one waits, and checks that none is lost.
final class TimedMessages {
    private struct Sent {
        let payload: String
        let sender: Int
        let time: Int
    }

    private static let interval = 400
    private static let delaySeconds = 2
    /// The last stream is the delayed one.
    private static let streams: [(topic: String, qos: QoS, version: ProtocolVersion)] = [
        ("data/1", .atLeastOnce, .v311), ("data/2", .exactlyOnce, .v5),
        ("data/3", .exactlyOnce, .v311), ("$delayed/\(delaySeconds)/data/4", .atLeastOnce, .v5),
    ]

    private let rig: Rig
    private let senders: [SteadyClient]
    /// A persistent session and a clean one.
    private let receivers: [SteadyClient]
    private var sent: [Sent] = []
    private var due = 0

    init(_ rig: Rig, nodes: [Int]) {
        self.rig = rig
        senders = Self.streams.enumerated().map { number, stream in
            SteadyClient(
                rig, in: tenant, "sender-\(number)", .publisher, isStored: true,
                node: nodes[number % nodes.count], version: stream.version)
        }
        receivers = (0..<2).map {
            SteadyClient(
                rig, in: tenant, "receiver-\($0)", .subscriber("data/#"), isStored: $0 == 0,
                node: nodes[$0 % nodes.count])
        }
    }

    var clients: [SteadyClient] { senders + receivers }

    /// Publishes what is due, whether or not the earlier messages have been acknowledged.
    func publish(_ journal: inout Journal) {
        let now = rig.milliseconds
        guard now >= due else { return }
        due = now + Self.interval
        for (number, stream) in Self.streams.enumerated() where senders[number].actor.canAct {
            let payload = senders[number].actor.publish(stream.topic, stream.qos, now, &journal)
            sent.append(Sent(payload: payload, sender: number, time: now))
        }
    }

    /// `start` is the time at which the fault began.
    func evaluate(since start: Int, _ experience: inout ClientExperience, _ journal: inout Journal)
    {
        for one in clients { one.client.complaints.forEach { journal.fail($0) } }
        for receiver in receivers { journal.checkReceived(receiver.actor) }
        let acknowledgements = Dictionary(
            senders.flatMap { zip($0.client.acknowledgedInOrder, $0.actor.acknowledgedAt) },
            uniquingKeysWith: min)
        let arrivals = receivers.map(\.actor.firstArrivals)
        for message in sent {
            guard let time = acknowledgements[message.payload] else {
                journal.fail("\(message.payload) was never acknowledged")
                continue
            }
            let began = message.time - start
            experience.record(.acknowledgement, from: began, to: time - start)
            let code = senders[message.sender].client.acknowledged[message.payload]
            if code?.isFailure == true {
                experience.record(.refusal, at: began)
                continue
            }
            let isDelayed = message.sender == senders.count - 1
            let due = began + (isDelayed ? Self.delaySeconds * 1_000 : 0)
            for (receiver, times) in zip(receivers, arrivals) {
                if let time = times[message.payload] {
                    experience.record(
                        isDelayed ? .delayedMessage : .delivery, from: due, to: time - start)
                } else if receiver.actor.isStored || receiver.actor.subscribedSince ?? .max < start
                {
                    journal.fail("\(receiver.client.clientID) lost \(message.payload) of \(began)")
                }
            }
        }
    }
}
