import MQTT
import Policy

/// Counts the messages that the verdict has refused, and that nobody else gets instead.
extension Deliverer {
    @inline(never)
    func drop(
        _ message: inout Message, for refusal: DeliveryVerdict.Refusal, _ session: SessionHandle
    ) {
        // The client must not count as harmed when such a message is delayed for another.
        if refusal.deniesAccess {
            services.isolation.recordDenial(of: message, to: session, now: services.now)
        }
        switch refusal {
        case .loginRevoked, .denied: services.drop(.noSubPermission, message, session)
        case .outsideMountPoint:
            let cause = EventCause("the topic is outside the client's mount point", "MountPoints")
            services.drop(.noSubPermission, message, session, because: cause)
        case .streamDenied:
            services.callUp { $0.recordStreamLoss(of: message, session) }
            services.drop(.noSubPermission, message, session)
        case .expired: services.drop(.expired, message, session)
        case .tooLarge:
            // A replay has queued it for an earlier connection, which accepted larger packets.
            if session.pointee.windows.isStored, QueueRole(message.publisher).publishesReplays {
                services.callUp { $0.recordStreamLoss(of: message, session) }
            }
            countOversize(message, session)
        case .fanOutLimit:
            let resource = ResourceType.totalTransientFanOutBytesPerSeconds
            services.reportExhausted(resource, session)
            services.drop(.resourceExhausted, message, session, because: resource.cause)
        case .slowConsumer:
            let tenant = session.pointee.tenant
            services.reportSlowConsumer(session)
            services.drop(
                .slowConsumer, message, session,
                because: services.output.memory.isFull(tenant)
                    ? services.memoryVerdict(tenant).cause : nil)
        }
    }

    func countOversize(_ message: borrowing Message, _ session: SessionHandle) {
        let size = message.payload.count
        services.report(.oversizePacketDropped, session) {
            .packet(.oversizePacketDropped(packetType: "PUBLISH", size: size))
        }
        services.drop(
            .oversize, message, session,
            because: EventCause(
                "the message is too large for the subscriber, whose Maximum Packet Size is "
                    + "\(session.pointee.packetSizeMax)"))
    }
}
