import Base
import Dist
import Inbox
import MQTT
import Policy

/// A worker's state of the `isolate` policy. `PublishRouter+Isolation` describes how its parts work
/// together.
struct SubscriberIsolation: ~Copyable {
    var plans = DelayedPlans()
    var budgets = DelayBudgets()
    /// The subscribers that have recently delayed a publisher. They do not count as keeping up.
    var delayers = RecentKeys()
    /// Pairs of a subscriber and a topic that the access rules have recently kept from it.
    private var denials = RecentKeys()
    var essential = EssentialQueues()
    /// The full queue that has last dropped a message, unless it is isolated or may be essential.
    var lastMiss: (key: SubscriberKey, clientID: [UInt8])?

    /// Records that the acknowledgement of a publish waits for a subscriber.
    mutating func recordDelay(
        of publish: UnsafeMutablePointer<PublishTracker>, queue: UInt64? = nil,
        _ tenants: borrowing TenantRegistry, _ timers: inout TimerWheel, now: Instant
    ) {
        plans.recordDelay(of: publish, queue: queue, tenants, budgets, &timers, now: now)
    }

    /// Returns the full queue that has missed this finished publish, if another subscriber took it.
    mutating func takeBypassed(
        by publish: PublishTracker
    ) -> (key: SubscriberKey, clientID: [UInt8])? {
        guard !publish.outcome.reasonCode.isFailure, lastMiss?.key.hash == publish.missedBy,
            lastMiss?.key.tenant == publish.source?.tenant
        else { return nil }
        return lastMiss.take()
    }

    /// Returns `standard`, `isolated` or `essential`.
    func treatment(
        of clientID: some BidirectionalCollection<UInt8>, _ tenant: TenantSlot,
        _ policy: SessionQueuePolicy,
        now: Instant
    ) -> FullQueueRule.Receiver {
        guard policy.isolates || QueueRole(clientID).isAlwaysEssential else { return .standard }
        let isEssential = policy.isEssential(clientID, tenant, essential)
        if isEssential != true, budgets.hasIsolated(in: tenant, now: now),
            budgets.isolation(of: SubscriberKey(tenant, clientID: clientID), now: now) != nil
        {
            return .isolated
        }
        return isEssential == false ? .standard : .essential
    }

    /// Whether a message for a persistent member belongs to an essential group.
    func isEssential(
        _ message: GroupReturn?, _ tenant: TenantSlot, _ policy: SessionQueuePolicy
    ) -> Bool {
        guard let message, policy.isolates else { return false }
        return policy.isEssential(message.group.clientID, tenant, essential) == true
    }

    func isIsolated(_ session: SessionHandle, _ policy: SessionQueuePolicy, now: Instant) -> Bool {
        budgets.hasIsolated(in: session.pointee.tenant, now: now) && policy.isolates
            && budgets.isolation(of: SubscriberKey(session), now: now) != nil
            && !policy.isEssential(session)
    }

    @inline(never)
    mutating func recordDenial(
        of message: borrowing Message, to session: SessionHandle, now: Instant
    ) {
        let key = SubscriberKey(session.pointee.tenant, clientID: session.pointee.names.clientID)
        recordDenial(ofTopic: BucketHash.hash(message.topicName), to: key, now: now)
    }

    mutating func recordDenial(ofTopic hash: UInt64, to client: SubscriberKey, now: Instant) {
        denials.insert(client.paired(with: hash), now: now)
    }

    /// Whether a client is known to be denied all these topics, so a delay does not harm it.
    mutating func isDenied(_ topics: [UInt64], to client: SubscriberKey, now: Instant) -> Bool {
        for topic in topics where !denials.contains(client.paired(with: topic), now: now) {
            return false
        }
        return !topics.isEmpty
    }

    /// Whether a clean session with one of these filters takes its messages as they come. Of a
    /// filter with very many subscribers, each call inspects a different part.
    mutating func anyKeepsUp(
        _ tokens: [UInt64], _ sample: DelayedPlan.Sample, _ filters: borrowing FilterTable,
        _ sessions: borrowing LocalSessionTable, now: Instant
    ) -> Bool {
        let round = Int((now - .zero) / IsolationLimits.reviewInterval)
        var left = IsolationLimits.subscribersPerProbe
        for token in tokens {
            let subscribers = filters.subscribers(FilterToken(token))
            let count = min(subscribers.count, max(left, 1))
            left -= count
            for step in 0..<count {
                let position = (round * count + step) % subscribers.count
                let session = sessions[subscribers[position].session]
                guard session.pointee.phase == .live, session.pointee.windows.queue.isEmpty,
                    !session.pointee.isOutputFull
                else { continue }
                let member = session.pointee.cold?.share?.membership(slot: FilterToken(token).slot)
                let options = member?.options.rawValue ?? subscribers[position].options
                guard sample.admits(options, subscriber: session.pointee.publisherHash) else {
                    continue
                }
                if delayers.contains(SubscriberKey(session), now: now) { continue }
                let client = SubscriberKey(
                    session.pointee.tenant, clientID: session.pointee.names.clientID)
                if !isDenied(sample.topics, to: client, now: now) { return true }
            }
        }
        return false
    }

    /// Changed settings may name other essential subscribers or another budget.
    mutating func settingsChanged(of tenant: TenantSlot) {
        budgets.reset(tenant)
        essential.reset(tenant)
    }
}
