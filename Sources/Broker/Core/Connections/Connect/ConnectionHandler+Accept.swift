import Base
import Policy

/// New connections, before their first packet.
extension ConnectionHandler {
    /// Registers an accepted connection. Returns its slot, or -1 if it must be closed immediately.
    /// The client must complete CONNECT by `connectDeadline`. `isTooFast` means that its address
    /// has exceeded the connection rate limit, so its CONNECT will be rejected.
    func accepted(
        _ key: ConnectionKey, listener: UInt16, peer: PeerName,
        connectDeadline: Instant? = nil, isTooFast: Bool = false
    ) -> Int32 {
        guard !services.isDraining,
            let index = services.sessions.insert(key, listener: listener, now: services.now)
        else {
            return -1
        }
        let session = services.sessions[index]
        services.coldState(session).peer = peer
        session.pointee.peerAddress = peer.address
        session.pointee.peerPort = peer.port
        if let certificate = peer.certificate {
            services.sessions.certificates.add(certificate, at: index)
        }
        services.metrics[.connectionsAccepted] &+= 1
        if isTooFast { session.pointee.flags.insert(.tooFast) }
        armConnectTimer(
            session,
            at: connectDeadline ?? services.now + .seconds(WorkerLimits.connectTimeoutSeconds))
        services.port.setInputLimit(key, services.limits.bytesBeforeConnect)
        return index
    }

    /// Reports a connection that was rejected before it was handed to the worker, because of a
    /// limit, its PROXY header or its TLS handshake. `isRoutine` means that it may have been a
    /// health check.
    func turnedAway(
        _ peer: PeerName, because cause: EventCause, isRoutine: Bool = false,
        certificate: RefusalHistory.Certificate? = nil
    ) {
        var attempt = RefusalHistory.Attempt(peer)
        if let certificate, let inspector = services.port.accessInspector {
            attempt.identify(by: certificate, inspector)
        }
        let event = Event.channel(.channelError(cause: cause.text))
        if !isRoutine {
            services.events.refusals.add(attempt, event, because: cause, at: services.wallTime)
        }
        services.events.report(.channelError, TenantSlot(0), isRoutine: isRoutine) {
            var subject = EventSubject(user: "", clientID: "", peer: peer.text)
            subject.listener = peer.listener
            var record = EventRecord(
                milliseconds: services.wallTime.milliseconds,
                tenant: (attempt.isTenantEvident ? attempt.tenant : peer.tenant ?? .standard).text,
                subject: subject, event: event)
            record.cause = cause
            return record
        }
    }

    /// The peer of a connection. Available at least until CONNACK has been sent.
    func peer(of index: Int32) -> PeerName? { services.sessions[index].pointee.cold?.peer }

    /// Updates the peer after a WebSocket upgrade has revealed the client's real address.
    func upgraded(_ index: Int32, from peer: PeerName, isTooFast: Bool) {
        let session = services.sessions[index]
        services.coldState(session).peer = peer
        session.pointee.peerAddress = peer.address
        session.pointee.peerPort = peer.port
        if isTooFast { session.pointee.flags.insert(.tooFast) }
    }
}
