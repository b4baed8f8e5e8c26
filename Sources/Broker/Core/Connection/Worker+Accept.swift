import Base
import Policy

/// New connections, before their first packet.
extension Worker {
    /// A connection was accepted. Returns its slot; -1 if it is to be closed at once.
    /// `connectDeadline`: by then it must be through with CONNECT. `isTooFast`: its address has
    /// connected more often than it may, which its CONNECT is told.
    package func accepted(
        _ key: ConnectionKey, listener: UInt16, peer: PeerName,
        connectDeadline: Instant? = nil, isTooFast: Bool = false
    ) -> Int32 {
        guard !isDraining, let index = sessions.insert(key, listener: listener, now: now) else {
            return -1
        }
        let session = sessions[pointer: index]
        coldState(session).peer = peer
        session.pointee.peerAddress = peer.address
        session.pointee.peerPort = peer.port
        metrics.connectionsAccepted &+= 1
        if isTooFast { session.pointee.flags.insert(.tooFast) }
        armConnectTimer(
            session, index,
            at: connectDeadline ?? now + .seconds(WorkerLimits.connectTimeoutSeconds))
        port.setInputLimit(key, limits.bytesBeforeConnect)
        return index
    }

    /// A connection ended before it was handed over: a limit, its PROXY header or its TLS
    /// handshake refused it. `isRoutine`: it may have been a health check.
    package func turnedAway(_ peer: PeerName, because cause: EventCause, isRoutine: Bool = false) {
        events.report(.channelError, TenantSlot(0), isRoutine: isRoutine) {
            var subject = EventSubject(user: "", clientID: "", peer: peer.text)
            subject.listener = peer.listener
            var record = EventRecord(
                milliseconds: wallTime.milliseconds, tenant: (peer.tenant ?? .standard).text,
                subject: subject, event: .channel(.channelError(cause: cause.text)))
            record.cause = cause
            return record
        }
    }

    /// Where a connection comes from; known at least until its CONNECT has been answered.
    package func peer(of index: Int32) -> PeerName? { sessions[pointer: index].pointee.cold?.peer }

    /// A WebSocket upgrade has shown where the connection really comes from.
    package func upgraded(_ index: Int32, from peer: PeerName, isTooFast: Bool) {
        let session = sessions[pointer: index]
        coldState(session).peer = peer
        session.pointee.peerAddress = peer.address
        session.pointee.peerPort = peer.port
        if isTooFast { session.pointee.flags.insert(.tooFast) }
    }
}
