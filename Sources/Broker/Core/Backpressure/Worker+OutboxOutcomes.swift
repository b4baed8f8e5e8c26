import Base
import Inbox
import KV
import MQTT
import Policy

/// Delays the PUBREC of a persistent publisher until its outbox has fanned the message out, so that
/// QoS 2 is slowed and refused like QoS 1.
///
/// The inbox sends each outcome once. The connection asks for it if it has not come after a while,
/// if the leader has changed, or if the client has redelivered the message after a reconnect.
extension Worker {
    /// Under a drop policy no outcome concerns the publisher, so PUBREC follows the put.
    func awaitsOutcomes(_ session: UnsafeMutablePointer<Session>) -> Bool {
        session.pointee.cold?.stored?.limits.policy == .backpressure
    }

    /// The outbox has a publish under `sequence`, which is 0 if that is not known.
    func awaitOutcome(
        serial: UInt32, sequence: UInt64, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        guard let stored = session.pointee.cold?.stored else { return }
        stored.outcomes.add(serial: serial, sequence: sequence)
        if sequence == 0 { askOutcome(session, index) }
        scheduleOutcomeTimer(stored, session, index)
    }

    /// The client has sent a QoS 2 publish of an earlier connection again. It may not have had its
    /// PUBREC, so it waits for the outcome like a new one.
    func awaitRedelivered(
        _ packetID: UInt16, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        _ = session.pointee.windows.releaseInbound(packetID)
        guard
            let serial = session.pointee.windows.openInbound(packetID: packetID, qos: .exactlyOnce)
        else { return }
        awaitOutcome(serial: serial, sequence: 0, session, index)
    }

    private func scheduleOutcomeTimer(
        _ stored: StoredState, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        guard !stored.outcomes.hasTimer, let oldest = stored.outcomes.oldestSerial else { return }
        stored.outcomes.hasTimer = true
        stored.outcomes.oldestAtTimer = oldest
        _ = timers.schedule(
            at: now + WorkerLimits.outcomeQueryAfter, token: connectionToken(session, index),
            kind: TimerKind.outboxOutcome.rawValue)
    }

    func outcomeTimerFired(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard let stored = session.pointee.cold?.stored else { return }
        stored.outcomes.hasTimer = false
        if stored.outcomes.oldestSerial == stored.outcomes.oldestAtTimer {
            askOutcome(session, index)
        }
        scheduleOutcomeTimer(stored, session, index)
    }

    /// Asks about the oldest publish that waits. PUBREC keeps the order, so no other could leave.
    func askOutcome(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard let stored = session.pointee.cold?.stored, !stored.outcomes.isQueryOpen,
            let serial = stored.outcomes.oldestSerial,
            let packetID = session.pointee.windows.inbound.packetID(of: serial)
        else { return }
        let name = sessionName(session)
        stored.outcomes.isQueryOpen = ask(
            .inbox, InboxKeys.routingKey(name), .outboxOutcome(ref(session, index), serial: serial),
            InboxQuery.outboxOutcome(name, packetID: packetID).encoded)
    }

    func outcomeAnswered(
        _ serial: UInt32, _ outcome: OutboxOutcome?, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) {
        guard let stored = session.pointee.cold?.stored else { return }
        stored.outcomes.isQueryOpen = false
        guard let outcome else { return }
        guard outcome.state != .pending else {
            return stored.outcomes.setSequence(outcome.sequence, of: serial)
        }
        if stored.outcomes.remove(serial: serial) { complete(serial, outcome, session, index) }
        if session.pointee.phase == .live { askOutcome(session, index) }
    }

    func receiveOutboxOutcome(_ body: RawSpan) {
        guard let (token, outcome) = body.withUnsafeBytes({ OutboxOutcome.decode(message: $0) })
        else {
            metrics.damagedFrames &+= 1
            return
        }
        // The answer to the put may be in the same mail.
        drainCompletions()
        withSession(sessionRef(ofToken: token)) { session, index in
            guard let stored = session.pointee.cold?.stored,
                let serial = stored.outcomes.remove(sequence: outcome.sequence)
            else { return }
            complete(serial, outcome, session, index)
            if stored.outcomes.isOldestUnnamed, session.pointee.phase == .live {
                askOutcome(session, index)
            }
        }
    }

    private func complete(
        _ serial: UInt32, _ outcome: OutboxOutcome, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) {
        finishPublish(serial, outcome.state == .refused ? .queueFull : .success, session, index)
    }
}
