import Base
import Policy

/// New connections, before their first packet.
extension Worker {
    /// Registers an accepted connection. Returns its slot, or -1 if it must be closed immediately.
    /// The client must complete CONNECT by `connectDeadline`. `isTooFast` means that its address
    /// has exceeded the connection rate limit, so its CONNECT will be rejected.
    package func accepted(
        _ key: ConnectionKey, listener: UInt16, peer: PeerName,
        connectDeadline: Instant? = nil, isTooFast: Bool = false
    ) -> Int32 {
        guard !isDraining, let index = services.sessions.insert(key, listener: listener, now: now)
        else {
            return -1
        }
        let session = services.sessions[index]
        services.coldState(session).peer = peer
        session.pointee.peerAddress = peer.address
        session.pointee.peerPort = peer.port
        metrics.connectionsAccepted &+= 1
        if isTooFast { session.pointee.flags.insert(.tooFast) }
        armConnectTimer(
            session,
            at: connectDeadline ?? now + .seconds(WorkerLimits.connectTimeoutSeconds))
        services.port.setInputLimit(key, limits.bytesBeforeConnect)
        return index
    }

    /// Reports a connection that was rejected before it was handed to the worker, because of a
    /// limit, its PROXY header or its TLS handshake. `isRoutine` means that it may have been a
    /// health check.
    package func turnedAway(_ peer: PeerName, because cause: EventCause, isRoutine: Bool = false) {
        let event = Event.channel(.channelError(cause: cause.text))
        if !isRoutine { events.refusals.add(.init(peer), event, because: cause, at: wallTime) }
        events.report(.channelError, TenantSlot(0), isRoutine: isRoutine) {
            var subject = EventSubject(user: "", clientID: "", peer: peer.text)
            subject.listener = peer.listener
            var record = EventRecord(
                milliseconds: wallTime.milliseconds, tenant: (peer.tenant ?? .standard).text,
                subject: subject, event: event)
            record.cause = cause
            return record
        }
    }

    /// The peer of a connection. Available at least until CONNACK has been sent.
    package func peer(of index: Int32) -> PeerName? { services.sessions[index].pointee.cold?.peer }

    /// Updates the peer after a WebSocket upgrade has revealed the client's real address.
    package func upgraded(_ index: Int32, from peer: PeerName, isTooFast: Bool) {
        let session = services.sessions[index]
        services.coldState(session).peer = peer
        session.pointee.peerAddress = peer.address
        session.pointee.peerPort = peer.port
        if isTooFast { session.pointee.flags.insert(.tooFast) }
    }
}
