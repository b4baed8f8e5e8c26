import Base
import MQTT
import Policy

/// Subscribes a new connection to its tenant's `AutoSubscribe` list. The list takes the path of a
/// SUBSCRIBE packet, with all its checks, and gets no SUBACK.
extension Worker {
    /// Reads the packets after CONNECT, once the automatic subscriptions hold.
    func beginInput(_ session: SessionHandle) {
        if tenants[session.pointee.tenant].pointee.settings.autoSubscribe.isEmpty
            || !subscribeAutomatically(session)
        {
            resumeInput(session, from: .controlPacket)
        }
    }

    private func subscribeAutomatically(_ session: SessionHandle) -> Bool {
        guard session.pointee.phase == .live else { return false }
        let list =
            AutoSubscription.list(tenants[session.pointee.tenant].pointee.settings.autoSubscribe)
            ?? []
        let entries = list.compactMap { one -> SubscribeRequest.Entry? in
            if let filter = one.filter.expand(
                clientID: session.pointee.clientID, user: session.pointee.principal),
                TopicFilter.isValid(filter)
            {
                return SubscribeRequest.Entry(filter: filter, options: one.options)
            }
            let cause = EventCause(
                "the client ID or user is empty, or has /, +, # or a leading $", "AutoSubscribe")
            report(.subscribeRefused, session, because: cause) {
                .packet(
                    .subscribeRefused(
                        packetType: "SUBSCRIBE", filter: one.text,
                        code: ReasonCode.topicFilterInvalid.logText))
            }
            return nil
        }
        guard !entries.isEmpty else { return false }
        var writer = ByteWriter()
        SubscribeRequest(packetID: 1, entries: entries).encode(.v5, into: &writer)
        return writer.array.withRawSpan { bytes in
            guard
                case .frame(let header) = FixedHeader.decode(
                    bytes, offset: 0, maximumPacketSize: .max),
                case .subscribe(let packet)? = try? Packet.decode(header, bytes, .server(.v5))
            else { return false }
            handleSubscribe(packet, bytes, session, isAutomatic: true)
            return true
        }
    }
}
