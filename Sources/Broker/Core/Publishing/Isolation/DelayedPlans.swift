import Base
import Dist
import Policy

/// The route plans whose publishes this worker has recently delayed under the `isolate` policy.
///
/// Owned by one worker, and empty while all subscribers keep up. The review timer is set exactly
/// while there is a plan. Bounded by `IsolationLimits.plansPerTenant`.
struct DelayedPlans {
    /// A plan without a tenant's names in it can be shared by several tenants.
    private struct Key: Hashable {
        let plan: UnsafeMutableRawPointer
        let tenant: TenantSlot
    }

    /// In the order of their IDs, so that a review does not depend on hashing.
    private var plans: [DelayedPlan] = []
    private var byKey: [Key: DelayedPlan] = [:]
    private var byID: [UInt32: DelayedPlan] = [:]
    private var byPublisher: [SubscriberKey: DelayedPlan] = [:]
    private var countByTenant: [TenantSlot: Int] = [:]
    private var lastID: UInt32 = 0

    /// Whether `observe` has anything to do.
    private(set) var isObserving = false

    subscript(id: UInt32) -> DelayedPlan? { byID[id] }

    /// Records that the acknowledgement of a publish waits for a subscriber. `queue` is the key of
    /// a stored queue in `StoredBackpressure`, or nil if clean sessions cause the delay.
    mutating func recordDelay(
        of publish: UnsafeMutablePointer<PublishTracker>, queue: UInt64? = nil,
        _ tenants: borrowing TenantRegistry, _ budgets: borrowing DelayBudgets,
        _ timers: inout TimerWheel, now: Instant
    ) {
        guard let source = publish.pointee.source, tenants.queuePolicy(source.tenant).isolates,
            let entry = entry(for: source, &timers, now: now)
        else { return }
        if let queue { entry.add(queue: queue, now: now) }
        guard publish.pointee.delayedPlan != entry.id else { return }
        publish.pointee.delayedPlan = entry.id
        if !entry.isDelayed, budgets.hasSpent(in: source.tenant, now: now),
            let due = entry.beginPromptProbe(now: now)
        {
            _ = timers.schedule(
                at: due, token: UInt64(entry.id), kind: TimerKind.delayReview.rawValue)
        }
        entry.beginDelay(of: source.publisher)
        let publisher = SubscriberKey(tenant: source.tenant, hash: source.publisher)
        let first = byPublisher[publisher]
        guard first !== entry else { return }
        if let first { entry.succeed(first, now: now) }
        // Each change of subscriptions replaces a topic's plan, so follow the newer entry.
        if first.map({ $0.id < entry.id }) ?? true, entry.observe(source.publisher) {
            byPublisher[publisher] = entry
        }
    }

    /// Called when a publish that `recordDelay` has marked is finished.
    func endDelay(_ id: UInt32, now: Instant) { byID[id]?.endDelay(now: now) }

    /// Notes the plan of a message, if its publisher has recently been delayed.
    @inline(never)
    func observe(_ message: borrowing Message, _ plan: RoutePlan, now: Instant) {
        let publisher = SubscriberKey(tenant: message.tenant, hash: message.publisherHash)
        guard let entry = byPublisher[publisher] else { return }
        entry.add(plan, of: message.publisherHash, now: now)
        entry.add(topic: BucketHash.hash(message.topicName), of: plan)
    }

    /// Called when the review timer fires. Returns the plans that have a delayed publish.
    mutating func review(_ timers: inout TimerWheel, now: Instant) -> [DelayedPlan] {
        let isCrowded = countByTenant.filter { $0.value >= IsolationLimits.plansPerTenant }
        for entry in plans {
            let hasHadItsTurn =
                isCrowded[entry.tenant] != nil && !entry.isHarmful(at: now)
                && now - entry.createdAt > IsolationLimits.planTurn
            if hasHadItsTurn || entry.isOutdated(at: now) { forget(entry) }
        }
        plans = plans.filter { byID[$0.id] != nil }
        isObserving = !plans.isEmpty
        if isObserving { Self.armTimer(&timers, now: now) }
        return plans.filter(\.isDelayed)
    }

    private mutating func entry(
        for source: PublishSource, _ timers: inout TimerWheel, now: Instant
    ) -> DelayedPlan? {
        let key = Key(plan: source.plan.base, tenant: source.tenant)
        if let known = byKey[key] { return known }
        guard countByTenant[source.tenant, default: 0] < IsolationLimits.plansPerTenant else {
            return nil
        }
        lastID = lastID == .max ? 1 : lastID + 1
        let entry = DelayedPlan(id: lastID, source, now: now)
        if !isObserving { Self.armTimer(&timers, now: now) }
        isObserving = true
        plans.append(entry)
        (byKey[key], byID[entry.id]) = (entry, entry)
        countByTenant[source.tenant, default: 0] += 1
        return entry
    }

    private mutating func forget(_ entry: DelayedPlan) {
        byKey[Key(plan: entry.plan.base, tenant: entry.tenant)] = nil
        byID[entry.id] = nil
        for publisher in entry.publishers {
            let key = SubscriberKey(tenant: entry.tenant, hash: publisher)
            if byPublisher[key] === entry { byPublisher[key] = nil }
        }
        let count = countByTenant[entry.tenant, default: 1] - 1
        countByTenant[entry.tenant] = count == 0 ? nil : count
    }

    private static func armTimer(_ timers: inout TimerWheel, now: Instant) {
        _ = timers.schedule(
            at: now + IsolationLimits.reviewInterval, token: 0,
            kind: TimerKind.delayReview.rawValue)
    }
}
