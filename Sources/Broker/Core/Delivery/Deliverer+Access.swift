import MQTT
import Policy

/// Checks each message for a client that may not read all of its subscribed topics.
extension Deliverer {
    /// Whether a message may be delivered to this client. Checked only if a rule denies some of its
    /// subscribed topics, or while sessions are being re-authorized.
    @inline(__always)
    func permitsDelivery(
        _ message: borrowing Message, _ qos: QoS, _ session: SessionHandle
    ) -> Bool {
        if !session.pointee.flags.contains(.checksDelivery),
            !accessChecker.isReauthorizing
        {
            return true
        }
        if authorizeDelivery(message, qos, session) { return true }
        services.isolation.recordDenial(of: message, to: session, now: services.now)
        services.drop(.noSubPermission, message, session)
        return false
    }

    private func authorizeDelivery(
        _ message: borrowing Message, _ qos: QoS, _ session: SessionHandle
    ) -> Bool {
        guard QueueRole(message.publisher).publishesReplays else {
            return accessChecker.authorizeDelivery(of: message.topicName, qos, session)
        }
        let origin = ReplayFilter.origin(of: message)
        let mayReadStream = (origin.streamTopic ?? []).withUnsafeBytes {
            accessChecker.authorizeDelivery(of: $0, qos, session)
        }
        guard mayReadStream else {
            services.callUp { $0.recordStreamLoss(of: message, session) }
            return false
        }
        return origin.inner.withUnsafeBytes {
            accessChecker.authorizeDelivery(of: $0, through: origin.kind, qos, session)
        }
    }
}
