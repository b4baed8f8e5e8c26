import Base
import Inbox
import Policy

/// Closes the connections of a node that is drained, at its drain rate.
extension ConnectionHandler {
    /// Closes as many connections as the drain rate currently allows.
    func drainSome() {
        while let index = services.draining.nextSession(
            in: services.sessions, services.overload, now: services.now)
        {
            disconnectForDrain(services.sessions[index])
        }
    }

    /// Disconnects a client, with a Server Reference if other nodes advertise their addresses
    /// [MQTT5 4.11].
    private func disconnectForDrain(_ session: SessionHandle) {
        let isMajorityStopping = services.draining.mustPostponeWill(
            of: session, key: InboxKeys.routingKey(services.sessionName(session)))
        guard services.draining.closesAll || isMajorityStopping else { return }
        if services.draining.isActive || isMajorityStopping {
            services.sessions.wills[session]?.pointee.recordDrain()
        } else {
            services.sessions.wills[session]?.pointee.recordOutage()
        }
        let outage =
            isMajorityStopping ? DrainController.majorityStops : services.draining.outageCause
        let cause = services.draining.isActive ? nil : outage
        guard session.pointee.phase == .live, !isMajorityStopping,
            let reference = services.serverReference(for: session, turn: Int(session.index))
        else {
            return services.disconnect(
                session, .serverShuttingDown, .disconnect(.byServer), reason: cause?.text,
                because: cause)
        }
        let isForGood = host.nodeRegistry[services.address.node]?.isLeaving == true
        services.disconnect(
            session, isForGood ? .serverMoved : .useAnotherServer,
            .disconnect(
                .serverRedirected(isPermanent: isForGood, serverReference: reference)),
            reason: cause?.text, serverReference: Array(reference.utf8), because: cause)
    }
}
