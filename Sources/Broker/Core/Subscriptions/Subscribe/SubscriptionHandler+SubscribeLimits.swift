import Base
import MQTT
import Policy

/// Enforces a tenant's subscription limits: rates per second and total subscriptions.
///
/// A rejected filter gets its own code in SUBACK, and the packet's other filters are still
/// processed. A subscription that replaces an existing one does not count as new.
extension SubscriptionHandler {
    // MARK: Rates

    /// Rejects the filters that exceed one of the tenant's rate limits.
    func limitSubscribing(
        _ task: SubscribeTask, _ settings: TenantSettings, _ session: SessionHandle
    ) {
        let tenant = session.pointee.tenant
        let rate: ResourceType =
            session.pointee.windows.isStored
            ? .totalPersistentSubscribePerSecond : .totalTransientSubscribePerSecond
        let isMatchLimited =
            settings.totalRetainMatchPerSecond | settings.totalRetainMatchBytesPerSecond != 0
        var exhausted: ResourceType?
        // A connection needs all its automatic subscriptions. If refused ones kept what they had
        // taken, none might ever get enough.
        let hasAll =
            task.isAutomatic
            ? services.take(rate, task.entries.count { !$0.code.isFailure }, tenant) : nil
        for position in task.entries.indices where !task.entries[position].code.isFailure {
            if !(hasAll ?? services.take(rate, 1, tenant)) {
                exhausted = rate
            } else if isMatchLimited, settings.retainEnabled,
                task.entries[position].mayMatchRetained,
                let used = replayer.exceedsMatchRate(tenant)
            {
                exhausted = used
            } else {
                continue
            }
            task.entries[position].code = .quotaExceeded
        }
        guard let exhausted else { return }
        task.refusedFor = exhausted
        services.reportExhausted(exhausted, session)
    }

    /// Applies the tenant's unsubscribe rate limit. Returns false if it closed an MQTT 3.x
    /// connection, whose UNSUBACK has no reason codes.
    func limitUnsubscribing(_ task: SubscribeTask, _ session: SessionHandle) -> Bool {
        let rate: ResourceType =
            session.pointee.windows.isStored
            ? .totalPersistentUnsubscribePerSecond : .totalTransientUnsubscribePerSecond
        if services.take(rate, task.entries.count, session.pointee.tenant) { return true }
        task.refusedFor = rate
        services.reportExhausted(rate, session)
        guard session.pointee.windows.version == .v5 else {
            services.closeConnection(session, .disconnect(.resourceThrottled(reason: rate.name)))
            return false
        }
        for position in task.entries.indices where !task.entries[position].code.isFailure {
            task.entries[position].code = .implementationSpecificError
        }
        return true
    }

    // MARK: Totals

    /// Counts a transient session's new subscription against the tenant's quotas. Returns the
    /// exhausted quota, or nil on success.
    func takeSubscription(_ filter: [UInt8], _ session: SessionHandle) -> ResourceType? {
        let exhausted =
            services.mayGrow(session.pointee.tenant) ? takeQuota(filter, session) : .memoryShare
        if exhausted == nil {
            services.chargeClient(WorkerLimits.subscriptionBytes + filter.count, session)
        }
        return exhausted
    }

    private func takeQuota(_ filter: [UInt8], _ session: SessionHandle) -> ResourceType? {
        let tenant = session.pointee.tenant
        guard services.take(.totalTransientSubscriptions, 1, tenant) else {
            return .totalTransientSubscriptions
        }
        guard SharedName.hasPrefix(filter) else { return nil }
        guard services.take(.totalSharedSubscriptions, 1, tenant) else {
            services.tenants.giveBack(.totalTransientSubscriptions, 1, tenant)
            return .totalSharedSubscriptions
        }
        return nil
    }

    func giveBackSubscription(_ filter: [UInt8], _ session: SessionHandle) {
        services.chargeClient(-WorkerLimits.subscriptionBytes - filter.count, session)
        services.tenants.giveBack(.totalTransientSubscriptions, 1, session.pointee.tenant)
        if SharedName.hasPrefix(filter) {
            services.tenants.giveBack(.totalSharedSubscriptions, 1, session.pointee.tenant)
        }
    }

    /// Reserves quota for a persistent session's subscription until its range counts it. Returns
    /// false if the quota is exhausted, in which case the filter can only replace an existing
    /// subscription.
    func reserveSubscription(
        _ task: SubscribeTask, _ position: Int, _ session: SessionHandle
    ) -> Bool {
        let tenant = session.pointee.tenant
        guard services.mayGrow(tenant) else {
            task.exhausted = .memoryShare
            return false
        }
        let filterBytes = task.entries[position].filter.count
        guard services.hasDiskSpace(nameBytes: session.pointee.names.clientID.count + filterBytes)
        else {
            task.exhausted = .diskReserve
            return false
        }
        let settings = services.tenants[tenant]
        let isShared = SharedName.hasPrefix(task.entries[position].filter)
        if settings.pointee.settings.totalPersistentSubscriptions != 0 {
            guard services.take(.totalPersistentSubscriptions, 1, tenant) else {
                task.exhausted = .totalPersistentSubscriptions
                return false
            }
            task.entries[position].isReserved = true
        }
        if isShared, settings.pointee.settings.totalSharedSubscriptions != 0 {
            guard services.take(.totalSharedSubscriptions, 1, tenant) else {
                task.exhausted = .totalSharedSubscriptions
                giveBackReservations(task, [position], tenant)
                return false
            }
            task.entries[position].isSharedReserved = true
        }
        return true
    }

    /// Releases reservations after the inbox has responded, or if the command was never proposed.
    /// The range now counts any subscriptions that were added.
    func giveBackReservations(_ task: SubscribeTask, _ positions: [Int], _ tenant: TenantSlot) {
        for position in positions {
            if task.entries[position].isReserved {
                task.entries[position].isReserved = false
                services.tenants.giveBack(.totalPersistentSubscriptions, 1, tenant)
            }
            if task.entries[position].isSharedReserved {
                task.entries[position].isSharedReserved = false
                services.tenants.giveBack(.totalSharedSubscriptions, 1, tenant)
            }
        }
    }
}
