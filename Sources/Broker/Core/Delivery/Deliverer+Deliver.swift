import Base
import MQTT
import Policy

/// The options with which one receiver gets a message.
struct Delivery {
    var qos: QoS
    var retain: Bool
    var subscriptionIDs: SubscriptionIDs
    var dup = false
    /// Whether this is a retained message for a new subscription. No publisher waits for such a
    /// message.
    var isReplay = false
    /// Set by `Deliverer.write`.
    var packetID: UInt16 = 0
}

/// Delivers the messages that go straight to a connection, and that no inbox or group takes back.
extension Deliverer {
    /// Sends, queues or drops a message of a fan-out, or a retained one for a new subscription.
    func deliver(_ message: inout Message, _ options: Delivery, to session: SessionHandle) {
        // A session gets its automatic subscriptions before CONNACK, and their messages wait.
        guard session.pointee.phase == .live || session.pointee.phase == .subscribing else {
            return services.drop(.sessionClosed, message, session)
        }
        follow(verdict(on: &message, options, by: .live, for: session), &message, options, session)
    }

    /// Carries out the verdict on a message that counts towards the fan-out limit.
    @inline(__always)
    func follow(
        _ verdict: DeliveryVerdict, _ message: inout Message, _ options: Delivery,
        _ session: SessionHandle
    ) {
        // A message that the client has had from a replay is no loss, whatever would stop it now.
        if message.retainVersion != 0, verdict.denial == nil, session.pointee.phase == .live,
            wasReplayed(message, options.qos, session)
        {
            return
        }
        switch verdict {
        case .send(let permit):
            allowBurst(&message, options.qos, session)
            send(&message, permit)
        case .wait:
            services.meterFanOut(message, session)
            enqueue(&message, options, session)
        case .refuse(let refusal): drop(&message, for: refusal, session)
        }
    }

    /// Writes a message with the connection's next packet ID, if it needs one.
    @inline(__always)
    func send(_ message: inout Message, _ permit: DeliveryPermit) {
        let qos = permit.delivery.qos
        let packetID = qos == .atMostOnce ? 0 : permit.session.pointee.windows.openOutbound(qos)
        write(&message, permit, packetID: packetID)
    }
}
