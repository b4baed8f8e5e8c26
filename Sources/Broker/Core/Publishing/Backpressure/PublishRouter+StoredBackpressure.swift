import Base
import Inbox
import KV
import MQTT
import Policy

/// Applies backpressure to the publishers of a persistent session or shared group whose queue is
/// nearly full.
///
/// ```
///   publisher's worker                         leader of the queue's range
///     insert ─────────────────────────────────> stores it, responds `storedCongested`
///     ProgressQuery ──────────────────────────> responds with consumed count and target
///     ProgressQuery ... until the target is reached, then acknowledge
///     at the deadline: acknowledge, and ProgressQuery.timeout ──> disconnects the subscriber
/// ```
extension PublishRouter {
    /// The insert terms for a message that no publisher waits for, such as a replayed retained
    /// message.
    func insertTerms(_ tenant: TenantSlot) -> InsertTerms {
        let allowance = services.backlogAllowance(tenant)
        var terms = services.tenants.queuePolicy(tenant).storedTerms
        terms.backlogBytesMax = allowance.queueBytesMax
        terms.tenantLevel = allowance.level
        return terms
    }

    /// The insert terms for a published message.
    func insertTerms(_ tenant: TenantSlot, _ progress: FanOutProgress) -> InsertTerms {
        var terms = insertTerms(tenant)
        // A message that is returned to its shared group is retried until there is room.
        if case .group = progress.origin { return terms }
        terms.isAwaited = progress.waits
        if progress.hasSpace == false, terms.tenantLevel == .withinLimit {
            terms.tenantLevel = .atLimit
        }
        if progress.reserve == .granted { ignoreFreeSpace(in: &terms, tenant) }
        terms.hasStaleRoutes = !progress.waits && services.clock.readTime >= routeLease.expiresAt
        terms.holdsWhenFull =
            FullQueueRule.holds(services.tenants.queuePolicy(tenant).whenFull, .standard)
            && progress.origin.canBeHeld(services.sessions)
        return terms
    }

    /// Leaves only the tenant's quota and its share of the budget in force.
    @inline(never)
    private func ignoreFreeSpace(in terms: inout InsertTerms, _ tenant: TenantSlot) {
        let budget = nodeLoad.queueSpace(services.limits).budget
        let space = NodeLoad.QueueSpace(
            budget: budget, left: budget - max(nodeLoad.queuedBytes, 0))
        let allowance = services.tenants.backlogAllowance(tenant, space)
        terms.backlogBytesMax = allowance.queueBytesMax
        terms.tenantLevel = allowance.level
    }

    /// Delays a publish whose message was stored in a nearly full queue.
    func delayPublish(
        _ tracker: TrackerRef, for clientID: ArraySlice<UInt8>, _ receiver: FullQueueRule.Receiver,
        _ task: InsertTask
    ) {
        let (publish, tenant) = (trackers[tracker], task.tenant)
        let policy = services.tenants.queuePolicy(tenant)
        let isForGroup = isForEssentialGroup(task)
        let salt = UInt64(tenant.index) | (isForGroup ? 1 << 32 : 0)
        let key = clientID.withUnsafeBytes { services.hash.hash($0, salt: salt) }
        if receiver == .sink, storedBackpressure[key] == nil {
            services.events.report(.overflowed, tenant, client: key) {
                services.record(tenant, Array(clientID), because: .sinkHoldsPublishers) {
                    .session(.overflowed(isOldest: false, dropCount: 0))
                }
            }
        }
        let delays =
            storedBackpressure[key]
            ?? StoredQueueDelays(
                key: key,
                name: SessionName(
                    tenant: services.tenants.name(of: tenant), clientID: Array(clientID)),
                tenant: tenant, isForEssentialGroup: isForGroup)
        publish.pointee.remaining += 1
        services.isolation.recordDelay(
            of: publish, queue: key, services.tenants, &services.timers, now: services.now)
        let waitsWhileFull =
            FullQueueRule.holds(policy.whenFull, receiver)
            && publish.pointee.origin.canBeHeld(services.sessions)
        let deadline = policy.acknowledgementDeadline(from: services.now)
        storedBackpressure.delay(
            tracker, for: delays, deadline: deadline, waitsWhileFull: waitsWhileFull,
            &services.timers,
            now: services.now)
    }

    func storedDelaysTimerFired(_ key: UInt64) {
        guard let delays = storedBackpressure[key] else { return }
        delays.timer = .none
        let policy = services.tenants.queuePolicy(delays.tenant)
        if policy.isolates, !delays.isForEssentialGroup,
            isEssential(delays.name, delays.tenant) == false
        {
            delays.stopHolding()
            let key = SubscriberKey(delays.tenant, clientID: delays.name.clientID)
            if services.isolation.budgets.isolation(of: key, now: services.now) != nil {
                delays.stopDelaying()
            }
        }
        let releasesAll = services.isDraining || delays.isStopped
        let (expired, missed) = delays.expire(at: releasesAll ? .distantFuture : services.now)
        if let missed, !releasesAll {
            queryProgress(delays.name, timeout: missed) { _ in }
        }
        if delays.deadline != nil, !delays.isQueryInFlight,
            queryProgress(delays.name, then: { [self] in handleProgressResponse(delays, $0) })
        {
            delays.beginQuery()
        }
        storedBackpressure.scheduleQuery(delays, &services.timers, now: services.now)
        for tracker in expired { fanOutLegDone(tracker) }
    }

    /// Queries how far a queue has been consumed.
    @discardableResult
    func queryProgress(
        _ name: SessionName, timeout: ProgressQuery.Timeout? = nil,
        then handle: @escaping (QueueProgress?) -> Void
    ) -> Bool {
        let tenant = name.tenant.withRawSpan { TenantName(bytes: $0) }
        let allowance = services.backlogAllowance(tenant.flatMap { services.tenants.slot(of: $0) })
        let query = ProgressQuery(
            session: name, backlogBytesMax: allowance.queueBytesMax,
            tenantLevel: allowance.level, timeout: timeout)
        return services.query(.progress(query), about: name) { handle(.decode($0 ?? [])) }
    }

    private func handleProgressResponse(_ delays: StoredQueueDelays, _ progress: QueueProgress?) {
        let deadline = services.tenants.queuePolicy(delays.tenant).acknowledgementDeadline(
            from: services.now)
        let released = storedBackpressure.endQuery(
            of: delays, progress, deadline: deadline, &services.timers, now: services.now)
        for tracker in released { fanOutLegDone(tracker) }
    }
}
