import Base
import Inbox
import KV
import MQTT
import Policy

/// Delays the PUBREC for a publisher with a persistent session until its outbox has fanned the
/// message out, so that QoS 2 publishes are slowed and rejected in the same way as QoS 1.
///
/// The inbox sends each outcome once. The connection queries the outcome if it has not arrived
/// after a while, if the leader has changed, or if the client has redelivered the message after a
/// reconnect.
extension PublishRouter {
    /// Waits for the outcome of a publish that the outbox stores under `sequence` (0 if the
    /// sequence is not known).
    func awaitOutcome(serial: UInt32, sequence: UInt64, _ session: SessionHandle) {
        guard let stored = session.pointee.stored else { return }
        stored.outcomes.add(serial: serial, sequence: sequence)
        if sequence == 0 { queryOutcome(session) }
        stored.outcomes.armTimer(token: session.token, &services.timers, now: services.now)
    }

    /// Handles a QoS 2 publish that the client first sent on an earlier connection. The client may
    /// not have received its PUBREC, so the publish waits for the outcome like a new one.
    func awaitRedelivered(_ packetID: UInt16, _ session: SessionHandle) {
        _ = session.pointee.windows.releaseInbound(packetID)
        guard
            let serial = session.pointee.windows.openInbound(
                packetID: packetID, qos: .exactlyOnce, readAt: LatencyMetrics.stamp(services.now))
        else { return }
        awaitOutcome(serial: serial, sequence: 0, session)
    }

    func outcomeTimerFired(_ session: SessionHandle) {
        guard let stored = session.pointee.stored else { return }
        if stored.outcomes.timerFired() { queryOutcome(session) }
        stored.outcomes.armTimer(token: session.token, &services.timers, now: services.now)
    }

    /// Queries the outcome of the oldest waiting publish. PUBRECs are sent in order, so no later
    /// publish could be acknowledged first.
    func queryOutcome(_ session: SessionHandle) {
        guard let stored = session.pointee.stored, !stored.outcomes.isQueryInFlight,
            let serial = stored.outcomes.oldestSerial,
            let packetID = session.pointee.windows.inbound.packetID(of: serial)
        else { return }
        let (name, ref) = (services.sessionName(session), session.ref)
        let query = InboxQuery.outboxOutcome(name, packetID: packetID)
        stored.outcomes.isQueryInFlight = services.query(query, about: name) { [self] response in
            services.withSession(ref) {
                handleOutcomeResponse(serial, .decode(response: response ?? []), $0)
            }
        }
    }

    private func handleOutcomeResponse(
        _ serial: UInt32, _ outcome: OutboxOutcome?, _ session: SessionHandle
    ) {
        guard let stored = session.pointee.stored else { return }
        stored.outcomes.isQueryInFlight = false
        guard let outcome else { return }
        guard outcome.state != .pending else {
            return stored.outcomes.setSequence(outcome.sequence, of: serial)
        }
        if stored.outcomes.remove(serial: serial) { complete(serial, outcome, session) }
        if session.pointee.phase == .live { queryOutcome(session) }
    }

    func complete(_ serial: UInt32, _ outcome: OutboxOutcome, _ session: SessionHandle) {
        finishPublish(serial, outcome.state == .refused ? .queueFull : .success, session)
    }
}
