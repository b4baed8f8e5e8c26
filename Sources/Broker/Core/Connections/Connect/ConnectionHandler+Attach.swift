import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy

/// Attaches a connection to its persistent session's inbox. CONNACK then reports whether the
/// session existed.
///
/// The session's queue is in an inbox range. The range's leader pushes entries within the credit
/// that this worker grants (`Deliverer+Push`). The client's acknowledgements are committed to that
/// range, in at most one command per session and turn (`Deliverer+StoredAcknowledge`).
/// `ConnectionHandler+Close` detaches the session when the connection closes.
extension ConnectionHandler {
    func attach(_ session: SessionHandle, after claim: ClaimResponse) {
        guard let cold = session.pointee.cold else { return }
        session.pointee.transition(.attachProposed)
        let name = services.sessionName(session)
        var command = AttachCommand(
            session: name, principal: session.pointee.principal,
            ownerEpoch: session.pointee.ownerEpoch, address: services.address,
            connectionToken: session.token,
            cleanStart: session.pointee.flags.contains(.cleanStart),
            expirySeconds: cold.handshake.expirySeconds,
            limits: services.tenants.queuePolicy(session.pointee.tenant).storedLimits,
            sentThrough: claim.sentThrough,
            will: services.sessions.wills.stored(
                of: session, tenant: name.tenant, at: services.messageTime))
        command.isTracked = services.isWanted(.disconnected, session.pointee.tenant)
        if var will = command.will {
            MessageEnvelope.wrap(
                &will.record, of: accessChecker.identity(session),
                certificate: services.storedCertificate(of: session), on: services.address.node)
            command.will = will
        }
        // A session that is resumed without an expiry interval needs its prefix too.
        if command.expirySeconds > 0 || claim.hasStoredSession && !command.cleanStart {
            command.login = login(after: claim, session)
            let window = session.pointee.windows.receiveMaximum
            if window < .max, services.sendBuffer.versions.active.boundsSentByWindow {
                command.sendWindow = window
            } else if window < .max {
                cold.handshake.owesSendWindow = true
                services.sweep.awaitsVersion = true
            }
        }
        if command.expirySeconds > 0 {
            command.isNewRefused = !cold.reservation.reserve(
                for: session.pointee.tenant, in: services.tenants, now: services.now)
        }
        cold.handshake.queueLimits = command.limits
        var charge = connecting.charge(session.pointee.tenant)
        let accepted = services.propose(
            .inbox, InboxKeys.routingKey(name), .attach(session.ref, charge)
        ) { InboxCommand.attach(command).encode(into: &$0) }
        guard accepted else {
            connecting.release(&charge)
            services.refuseConnect(
                session, .serverBusy,
                .disconnect(.inboxTransientError(reason: "attach refused")))
            return
        }
        session.pointee.flags.insert(.attached)
    }

    func attached(_ result: AttachResult, _ session: SessionHandle) {
        session.pointee.cold?.reservation.release(for: session.pointee.tenant, in: services.tenants)
        guard let cold = session.pointee.cold else { return }
        if result.isStored {
            cold.queueState = StoredState(
                result, limits: cold.handshake.queueLimits, senders: cold.handshake.senders)
            if cold.handshake.hasOtherMountPoint { cold.queueState?.hasOtherMountPoint = true }
            if cold.handshake.owesSendWindow { cold.queueState?.owesSendWindow = true }
        }
        if result.isStored, !session.pointee.windows.isStored {
            // The client set no expiry interval, but a persistent session exists. It is resumed
            // with all of its state and ends with this connection [MQTT-3.1.2-5].
            session.pointee.windows = InflightWindows(
                version: session.pointee.windows.version, isStored: true,
                receiveMaximum: session.pointee.windows.receiveMaximum)
        }
        for packetID in result.inboundPacketIDs {
            session.pointee.windows.restoreInbound(unreleased: packetID)
        }
        if result.isStored {
            accessChecker.checkAllDeliveries(session)
            subscriptionHandler.reviewSubscriptions(of: result, session)
        }
        if let move = result.move {
            services.sessions.mounts.setFormerGroups(move.formerGroups, of: session)
            if move.awaitsRoutes { return awaitInbox(result, session) }
        }
        if result.isLeavingGroups { return awaitInbox(result, session) }
        sessionOpened(result, session)
    }

    /// Sends CONNACK, and starts the deliveries of a persistent session.
    func accept(_ attachment: AttachResult?, _ session: SessionHandle) {
        guard let result = attachment else { return finishConnect(session, sessionPresent: false) }
        finishConnect(
            session, sessionPresent: result.isSessionPresent, resumesInput: !result.hasReplays)
        guard result.isStored, session.pointee.phase == .live else { return }
        if let move = result.move { releasePacketIDs(of: move, session) }
        deliverer.grantCredit(session, restarts: true)
        groupHandler.restoreMemberships(
            result.subscriptions, skip: 0, hasMore: result.hasMoreSubscriptions, session)
        replayer.resume(result.unfinishedReplays, session)
        if result.hasReplays { subscriptionHandler.streamReaders().restore(session) }
    }

    /// Continues a CONNECT once its client's earlier session has left its groups, and the routes of
    /// a moved session have changed. The connect timeout ends the wait.
    private func awaitInbox(_ attachment: AttachResult, _ session: SessionHandle) {
        guard session.pointee.phase == .attaching else { return }
        let name = services.sessionName(session)
        let ref = session.ref
        let retry = { [self] in
            services.retryLater { [self] in
                services.withSession(ref) { awaitInbox(attachment, $0) }
            }
        }
        let isSent = services.query(.show(name), about: name) { [self] response in
            guard let session = services.find(ref), session.pointee.phase == .attaching else {
                return
            }
            let isReady = response.map {
                InboxResult.status(of: $0) == .noSession
                    || SessionSummary.decode($0).map { !$0.isLeavingGroups && !$0.isMoving } == true
            }
            isReady == true ? sessionOpened(attachment, session) : retry()
        }
        if !isSent { retry() }
    }

    func handleAttachResponse(
        _ completion: Completion, _ response: [UInt8], _ session: SessionHandle
    ) {
        guard completion.status == .done, let result = AttachResult.decode(response) else {
            return attachFailed(completion, InboxResult.status(of: response), session)
        }
        router.setAwaitsEarlierWill(result.hasEarlierWill, session)
        if result.hasCancelledWill { services.sessions.wills[session]?.pointee.isSuccessor = true }
        attached(result, session)
    }

    private func attachFailed(
        _ completion: Completion, _ status: InboxStatus?, _ session: SessionHandle
    ) {
        // The attach was rejected or never proposed, so there is nothing to detach.
        if completion.status != .unknown { session.pointee.flags.remove(.attached) }
        guard status == .quotaExceeded else {
            let reason = "attach: \(status.map { "\($0)" } ?? "no response")"
            services.refuseConnect(
                session, .serverUnavailable, .disconnect(.inboxTransientError(reason: reason)))
            return
        }
        services.refuseConnect(
            session, .quotaExceeded,
            .session(
                .outOfTenantResource(
                    resource: session.pointee.cold?.reservation.exhausted
                        ?? .totalPersistentSessions)))
    }
}
