import Base
import Inbox
import MQTT
import Policy

/// Chooses the mount point of a new connection. Only `MountPoints` decides it. A persistent session
/// follows its connection; see `InboxMachine+MountPoints`.
extension ConnectionHandler {
    /// Returns false if the client was refused, because an entry applies that it cannot have.
    func applyMountRules(to principal: Principal, _ session: SessionHandle) -> Bool {
        let text = services.tenants[session.pointee.tenant].pointee.settings.mountPoints
        guard !text.isEmpty else { return true }
        let client = accessChecker.identity(principal, session)
        // A listener that a reload has renamed keeps its old name until a restart. An entry may
        // have either name, because stored settings do not change together with the configuration.
        let renamed = services.port.accessInspector?.listenerRenames.applied(to: client) ?? client
        let rule = MountRule.list(text)?.first { $0.applies(to: client) || $0.applies(to: renamed) }
        guard let rule else { return true }
        guard let mountPoint = rule.mountPoint(of: client) else {
            let reason =
                "the client ID or user of its mount point is empty, or has /, +, # or a leading $"
            services.refuseConnect(
                session, .notAuthorized, .channel(.notAuthorizedClient),
                because: EventCause(reason, "MountPoints"))
            return false
        }
        services.sessions.mounts[session] = mountPoint
        session.pointee.flags.insert(.rewritesTopics)
        return true
    }

    /// The `AttachCommand.login` of a connection that may resume the session of `claim`.
    ///
    /// Before `ClusterVersion.movesMountPoints`, the inbox cannot move the session's filters. The
    /// login then keeps their prefix, so that a later connection can move them.
    func login(after claim: ClaimResponse, _ session: SessionHandle) -> [UInt8] {
        guard let stored = claim.mountPoint, !sendBuffer.versions.active.movesMountPoints,
            !session.pointee.flags.contains(.cleanStart),
            stored != services.sessions.mounts[session]?.prefix ?? []
        else { return accessChecker.sessionLogin(session) }
        services.coldState(session).handshake.hasOtherMountPoint = true
        services.sweep.awaitsVersion = true
        return accessChecker.sessionLogin(session, storedPrefix: stored)
    }

    /// Only a new connection moves a session. Until then its filters deliver nothing, and the
    /// entries of its old prefix keep their packet IDs. Returns whether the client must reconnect.
    func disconnectIfUnmoved(_ session: SessionHandle) -> Bool {
        guard session.pointee.stored?.hasOtherMountPoint == true,
            sendBuffer.versions.active.movesMountPoints
        else { return false }
        services.disconnect(
            session, .serverBusy, .disconnect(.byServer),
            because: EventCause("its session can now move to its mount point", "MountPoints"))
        return true
    }

    /// Call it after CONNACK, and before the first delivery.
    @inline(never)
    func releasePacketIDs(of move: MoveResult, _ session: SessionHandle) {
        for packetID in move.contestedPacketIDs where session.pointee.phase == .live {
            services.sendAcknowledgement(.pubrel, session, packetID: packetID, reasonCode: .success)
        }
    }
}
