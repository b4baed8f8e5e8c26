import Base
import MQTT
import Policy

/// Chooses the mount point of a new connection: first by `MountPoints`, and again if it resumes a
/// persistent session, whose subscriptions and queue have the prefix with which it began.
extension ConnectionHandler {
    /// Returns false if the client was refused, because an entry applies that it cannot have.
    func applyMountRules(to principal: Principal, _ session: SessionHandle) -> Bool {
        let text = services.tenants[session.pointee.tenant].pointee.settings.mountPoints
        guard !text.isEmpty else { return true }
        let client = accessChecker.identity(principal, session)
        guard let rule = MountRule.list(text)?.first(where: { $0.applies(to: client) }) else {
            return true
        }
        guard sendBuffer.versions.active.hasMountPoints else {
            let reason = ClusterVersion.purges.refusal(of: "mount points")
            services.refuseConnect(
                session, .serverUnavailable, .channel(.authError(reason: reason)),
                because: EventCause(reason, "MountPoints"))
            return false
        }
        guard let mountPoint = rule.mountPoint(of: client) else {
            let reason =
                "the client ID or user of its mount point is empty, or has /, +, # or a leading $"
            services.refuseConnect(
                session, .notAuthorized, .channel(.notAuthorizedClient),
                because: EventCause(reason, "MountPoints"))
            return false
        }
        setMountPoint(mountPoint, session)
        return true
    }

    /// `prefix` is that of the resumed session, and empty if that has none.
    func keepMountPoint(_ prefix: [UInt8], _ session: SessionHandle) {
        let kept = prefix.isEmpty ? nil : MountPoint(prefix)
        guard kept != services.sessions.mounts[session] else { return }
        setMountPoint(kept, session)
        forgetWill(session)
        guard let will = accessChecker.requestedWill(session) else { return }
        // The callback has judged the will under the other prefix.
        let isUnjudged =
            session.pointee.access?.permissions != nil && session.pointee.access?.isAsked == true
        isUnjudged ? refuseWill(will, session) : keepWill(will, session)
    }

    private func setMountPoint(_ mountPoint: MountPoint?, _ session: SessionHandle) {
        services.sessions.mounts[session] = mountPoint
        session.pointee.flags.insert(.rewritesTopics)
    }
}
