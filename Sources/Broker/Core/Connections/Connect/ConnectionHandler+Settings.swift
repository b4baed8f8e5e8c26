import Base
import Inbox
import MQTT
import Policy

/// The progress of applying changed tenant settings to connected sessions.
///
/// Settings that are read from the tenant's record for each packet need no update. Values that a
/// session caches (its meters, its send window and the limits of its persistent queue) are updated
/// by a sweep over all sessions, some in each turn. Values that CONNACK announced do not change
/// (`AgreedLimits`).
struct SettingsSweep {
    /// Tenants whose settings have changed since their sessions were last swept.
    var tenants: Set<TenantSlot> = []
    /// The index of the next session cell to visit.
    var next: Int32 = 0
    /// The node's rule file has changed, which the inboxes of its persistent sessions must know.
    var renewsLogins = false
    /// Some connection has had `StoredState.hasOtherMountPoint` or `owesSendWindow`.
    var awaitsVersion = false
}

extension ConnectionHandler {
    func refreshTenants() {
        services.reportChangedSettings()
        if services.tenants.hasStaleSettings { adoptSettings() }
    }

    @inline(never)
    private func adoptSettings() {
        let changed = services.tenants.refreshSettings()
        router.reviewSinks()
        guard !changed.isEmpty else { return }
        for tenant in changed { services.isolation.settingsChanged(of: tenant) }
        // If a sweep is in progress, restart it so that it covers both changes.
        services.sweep.tenants.formUnion(changed)
        services.sweep.next = 0
    }

    /// Starts a sweep once the cluster has the version that some sessions wait for.
    func reviewSessionsOfOldVersion() {
        let version = sendBuffer.versions.active
        guard services.sweep.awaitsVersion, version.movesMountPoints, version.boundsSentByWindow
        else { return }
        services.sweep.awaitsVersion = false
        services.sweep.tenants.formUnion((0..<services.tenants.count).map { TenantSlot(Int32($0)) })
        services.sweep.next = 0
    }

    /// Continues the sweep. Returns true if more work is ready.
    func sweepSettings() -> Bool {
        guard !services.sweep.tenants.isEmpty else { return false }
        var budget = WorkerLimits.sweptPerTurn
        while budget > 0, Int(services.sweep.next) < services.sessions.cellCount {
            let index = services.sweep.next
            budget -= 1
            if let session = services.sessions.session(at: Int(index)) {
                if session.pointee.phase == .live,
                    services.sweep.tenants.contains(session.pointee.tenant),
                    !applySettings(session)
                {
                    // The session's range accepts no proposals at the moment. Retry in the next
                    // turn.
                    return true
                }
            }
            services.sweep.next += 1
        }
        guard Int(services.sweep.next) >= services.sessions.cellCount else { return true }
        services.sweep.tenants.removeAll()
        services.sweep.renewsLogins = false
        return false
    }

    /// Returns false if the update must be retried.
    private func applySettings(_ session: SessionHandle) -> Bool {
        if disconnectIfUnmoved(session) { return true }
        guard refreshSessionSettings(session) else { return false }
        if session.pointee.phase == .live { deliverer.resumeOutput(session) }
        return true
    }

    /// Updates the tenant settings that a connected session caches. Returns false if its range
    /// accepts no proposals at the moment.
    @discardableResult
    func refreshSessionSettings(_ session: SessionHandle) -> Bool {
        let tenant = services.tenants[session.pointee.tenant]
        guard tenant.pointee.settings.allows(session.pointee.windows.version) else {
            services.disconnect(
                session, .administrativeAction,
                .disconnect(.kicked(kicker: "tenant settings")))
            return true
        }
        let window = groupHandler.sendWindow(of: session)
        guard applyQueueLimits(session, window: window) else { return false }
        refreshMeters(session)
        session.pointee.windows.receiveMaximum = window
        session.pointee.setPacing(windowMin: tenant.pointee.settings.sendWindowMin)
        return true
    }

    /// Sends a persistent session's new queue limits to its inbox, and a first or wider window.
    private func applyQueueLimits(_ session: SessionHandle, window: UInt16) -> Bool {
        guard let stored = session.pointee.stored, session.pointee.windows.isStored else {
            return true
        }
        let limits = services.tenants.queuePolicy(session.pointee.tenant).storedLimits
        let sendsWindow =
            (window > session.pointee.windows.receiveMaximum || stored.owesSendWindow)
            && services.sendBuffer.versions.active.boundsSentByWindow
        if limits == stored.limits, !sendsWindow, !services.sweep.renewsLogins { return true }
        let name = services.sessionName(session)
        var command = LimitsCommand(
            session: name, ownerEpoch: session.pointee.ownerEpoch, limits: limits)
        if sendsWindow { command.sendWindow = window }
        if services.sweep.renewsLogins, !stored.hasOtherMountPoint {
            command.login = accessChecker.sessionLogin(session)
        }
        let isAccepted = services.propose(.limits(command), about: name) { _ in }
        guard isAccepted else { return false }
        stored.limits = limits
        if sendsWindow { stored.owesSendWindow = false }
        return true
    }

    /// Sets the flags that select which of a session's bytes are metered. Sessions without limits
    /// pay nothing for metering.
    func refreshMeters(_ session: SessionHandle) {
        let settings = services.tenants[session.pointee.tenant]
        let input =
            settings.pointee.settings.inboundBytesPerSecond
            | settings.pointee.settings.totalInboundBytesPerSecond
        let output = settings.pointee.settings.outboundBytesPerSecond
        let fanOut = settings.pointee.settings.totalTransientFanOutBytesPerSecond
        // Keep metering while the queue is not empty, so that later QoS 0 messages do not overtake
        // queued ones.
        let hasMeteredQueue =
            !session.pointee.windows.queue.isEmpty && session.pointee.flags.contains(.metersOutput)
        let isStored = session.pointee.windows.isStored
        session.pointee.flags.set(.metersInput, to: input != 0 || services.tenants.hasThrottler)
        session.pointee.flags.set(.metersFanOut, to: fanOut != 0 && !isStored)
        session.pointee.flags.set(.metersOutput, to: output != 0 || hasMeteredQueue)
        if session.pointee.pause.isFor(.bandwidth) { services.inputDue(session) }
        if session.pointee.flags.contains(.outputHeld) { deliverer.outputDue(session) }
    }
}
