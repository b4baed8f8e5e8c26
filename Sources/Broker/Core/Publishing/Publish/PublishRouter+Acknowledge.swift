import Base
import MQTT
import Policy

/// Sends PUBACK or PUBREC for a client's publish, or disconnects a client whose publish has failed.
extension PublishRouter {
    /// Handles the outcome of a publish. MQTT 3.x cannot report a failure, and no version can
    /// report an unknown outcome. In those cases the connection is closed without an
    /// acknowledgement, so that the client publishes again.
    func finishPublish(
        _ serial: UInt32, count: UInt32 = 1, _ outcome: PublishOutcome, _ session: SessionHandle
    ) {
        if case .unknown = outcome {
            services.metrics[.outcomesUnknown] &+= 1
            CoverageMark.publishOutcomeUnknown.reach()
            services.disconnect(
                session, .serverBusy,
                .disconnect(.serverBusy(reason: "the outcome of a publish is unknown")))
        } else if case .queueFull = outcome, !refusesWhenFull(session) {
            return completePublish(serial, count: count, .success, session)
        } else if outcome.reasonCode.isFailure, session.pointee.windows.version != .v5 {
            services.closeConnection(
                session, .disconnect(.serverBusy(reason: "\(outcome.reasonCode)")),
                because: services.publishFailureCause(outcome.reasonCode, session.pointee.tenant))
        } else if case .refused(.implementationSpecificError) = outcome,
            session.pointee.windows.inbound.waitingCount > Int(count)
        {
            // The client would learn of the failure too late to keep its messages in order.
            services.disconnect(
                session, .serverBusy,
                .disconnect(.serverBusy(reason: "a publish has failed while others are in flight")),
                because: services.publishFailureCause(outcome.reasonCode, session.pointee.tenant))
        } else {
            return completePublish(serial, count: count, outcome.reasonCode, session)
        }
        finishClosed(session.ref, count: count, outcome)
    }

    /// Whether the publisher is denied a successful acknowledgement when a full queue rejects its
    /// message. MQTT 3.x has no negative acknowledgement, so by default Apus only counts and logs
    /// the drop.
    func refusesWhenFull(_ session: SessionHandle) -> Bool {
        session.pointee.windows.version == .v5
            || services.tenants[session.pointee.tenant].pointee.settings.slowConsumerPolicy == .hold
    }

    /// Records the outcome of one publish, or of a batch of `count`. Then sends, in order, every
    /// acknowledgement that no earlier pending publish blocks.
    func completePublish(
        _ serial: UInt32, count: UInt32 = 1, _ reasonCode: ReasonCode, _ session: SessionHandle
    ) {
        for number in 0..<count {
            session.pointee.windows.completeInbound(serial &+ number, reasonCode)
        }
        while let entry = session.pointee.windows.nextAcknowledgement() {
            if entry.reasonCode.isFailure, session.pointee.windows.version != .v5 {
                // MQTT 3.x cannot report a rejection, and a PUBACK would falsely confirm the
                // publish.
                services.closeConnection(
                    session,
                    .disconnect(.resourceThrottled(reason: "publish: \(entry.reasonCode)")),
                    because: services.publishFailureCause(entry.reasonCode, session.pointee.tenant))
                return
            }
            services.sendAcknowledgement(
                entry.qos == .atLeastOnce ? .puback : .pubrec, session, packetID: entry.packetID,
                reasonCode: entry.reasonCode)
            services.recordAcknowledged(entry, session)
            services.metrics.latency.recordAcknowledgement(readAt: entry.readAt, now: services.now)
        }
        // Time that the client spends waiting for the broker does not count towards keep alive.
        session.pointee.lastReceived = services.now
        // A client that was not told a receive maximum stays paused until its window has room
        // again.
        if !session.pointee.windows.pausesAtLimit
            || session.pointee.windows.inbound.waitingCount
                < Int(session.pointee.agreed.receiveMaximum)
        {
            session.pointee.flags.remove(.readsAhead)
            services.resumeInput(session, from: .publishWindow)
        } else if session.pointee.windows.inbound.waitingCount < session.pointee.receiveLimit {
            services.resumeInput(session, from: .publishWindow)
        }
    }
}
