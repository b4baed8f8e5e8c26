import Base
import Dist
import MQTT
import Policy

/// A route plan whose messages have had their acknowledgements delayed, and what is known about who
/// suffers from that.
///
/// A delayed publisher sends less on all of its topics. The delay therefore harms a subscriber of
/// this plan, or of another plan that the same publishers use, if that subscriber is keeping up.
/// Owned by `DelayedPlans`; holds a reference to each of its plans.
final class DelayedPlan {
    /// A question that shows whether a subscriber keeps up.
    enum Probe {
        /// Does a clean session of that worker with one of these filters keep up?
        case sessions(WorkerAddress, tokens: [UInt64], Sample)
        /// Does the queue of this persistent session or group keep up?
        case queue(clientID: [UInt8], Place)
    }

    /// A stored receiver's position among those of the watched plans.
    struct Place {
        let position: Int
    }

    /// What a subscriber must be able to receive, to be harmed by the delay.
    struct Sample: Equatable {
        let publisher: UInt64
        /// The hashes of a plan's latest topics. Empty if none is known.
        let topics: [UInt64]
    }

    let id: UInt32
    let tenant: TenantSlot
    let plan: RoutePlan
    let createdAt: Instant
    /// The number of publishes that are delayed now.
    private var delayedCount = 0
    private var delayedAt: Instant
    /// The publisher of the last delayed message. It selects the member of an ordered group.
    private var publisher: UInt64 = 0
    private(set) var publishers: [UInt64] = []
    /// Keys of `StoredBackpressure`.
    private(set) var queues: [UInt64] = []
    private var topics: [UInt64] = []
    private var otherPlans: [(plan: RoutePlan, usedAt: Instant, topics: [UInt64])] = []
    /// The harm since a first subscriber was isolated, and when that is forgotten.
    private var furtherHarm = (time: Duration.zero, until: Instant.zero)
    private var harmsUntil = Instant.zero
    /// The stored receiver at which the next probes begin. It stays at one that keeps up.
    private var cursor = 0

    init(id: UInt32, _ source: PublishSource, now: Instant) {
        source.plan.retain()
        (self.id, tenant, plan) = (id, source.tenant, source.plan)
        (createdAt, delayedAt) = (now, now)
    }

    deinit {
        plan.release()
        for other in otherPlans { other.plan.release() }
    }

    var isDelayed: Bool { delayedCount > 0 }
    func isHarmful(at now: Instant) -> Bool { now < harmsUntil }
    func isOutdated(at now: Instant) -> Bool {
        !isDelayed && now - delayedAt > IsolationLimits.planMemory
    }

    // MARK: Delays

    func beginDelay(of publisher: UInt64) {
        delayedCount += 1
        self.publisher = publisher
    }

    func endDelay(now: Instant) {
        delayedCount -= 1
        delayedAt = now
    }

    /// Returns false if too many publishers are observed already.
    func observe(_ publisher: UInt64) -> Bool {
        guard publishers.count < IsolationLimits.publishersPerPlan else { return false }
        publishers.append(publisher)
        return true
    }

    func add(queue: UInt64) {
        if queues.count < IsolationLimits.queuesPerPlan, !queues.contains(queue) {
            queues.append(queue)
        }
    }

    func keepQueues(where isDelaying: (UInt64) -> Bool) { queues.removeAll { !isDelaying($0) } }

    /// Records that one of the delayed publishers has published with another plan.
    func add(_ other: RoutePlan, now: Instant) {
        guard other.base != plan.base else { return }
        if let known = otherPlans.firstIndex(where: { $0.plan.base == other.base }) {
            otherPlans[known].usedAt = now
            return
        }
        if otherPlans.count == IsolationLimits.otherPlansPerPlan {
            // Keep the plans that have shown harm. Otherwise give each plan its turn.
            if isHarmful(at: now) { return }
            otherPlans.removeFirst().plan.release()
        }
        other.retain()
        otherPlans.append((other, now, []))
    }

    /// Takes over what is known from another plan that has delayed the same publisher.
    func succeed(_ other: DelayedPlan, now: Instant) {
        for (plan, topics) in other.watched {
            add(plan, now: now)
            for topic in topics { add(topic: topic, of: plan) }
        }
        if now < other.furtherHarm.until, other.furtherHarm.time > furtherHarm.time {
            furtherHarm = other.furtherHarm
        }
    }

    /// Records the topic of a delayed publisher's message, if its plan is watched.
    func add(topic: UInt64, of used: RoutePlan) {
        func add(to list: inout [UInt64]) {
            guard !list.contains(topic) else { return }
            if list.count == IsolationLimits.topicsPerPlan { list.removeFirst() }
            list.append(topic)
        }
        if used.base == plan.base {
            add(to: &topics)
        } else if let known = otherPlans.firstIndex(where: { $0.plan.base == used.base }) {
            add(to: &otherPlans[known].topics)
        }
    }

    /// Counts one review that has found harm although a subscriber is isolated already. Returns
    /// false once those exceed `budget`, so that the budgets of many subscribers do not add up.
    func spendCommonBudget(_ budget: Duration, now: Instant) -> Bool {
        if now >= furtherHarm.until { furtherHarm = (.zero, now + IsolationLimits.window) }
        furtherHarm.time += IsolationLimits.reviewInterval
        return furtherHarm.time <= budget
    }

    // MARK: Probes

    private var watched: [(plan: RoutePlan, topics: [UInt64])] {
        [(plan, topics)] + otherPlans.map { ($0.plan, $0.topics) }
    }

    /// Returns the probes of one review. `own` is the address of this worker.
    func nextProbes(
        own: WorkerAddress, tenantName: [UInt8], _ delayers: inout RecentKeys, now: Instant
    ) -> [Probe] {
        otherPlans.removeAll { other in
            guard now - other.usedAt > IsolationLimits.planMemory else { return false }
            other.plan.release()
            return true
        }
        var probes = watched.flatMap { plan, topics in
            let sample = Sample(publisher: publisher, topics: topics)
            return plan.cleanReceivers(own: own, publisher: publisher).map {
                Probe.sessions($0.address, tokens: $0.tokens, sample)
            }
        }
        let total = watched.reduce(0) { $0 + $1.plan.stored.count + $1.plan.groups.count }
        let count = min(total, IsolationLimits.queueProbesPerReview)
        func isDelayer(_ id: [UInt8]) -> Bool {
            delayers.contains(SubscriberKey(tenant, clientID: id), now: now)
        }
        for step in 0..<count {
            let place = Place(position: (cursor + step) % total)
            guard let id = queue(at: place, tenantName, isDelayer), !isDelayer(id) else { continue }
            probes.append(.queue(clientID: id, place))
        }
        if total > 0 { cursor = (cursor + count) % total }
        return probes
    }

    func topics(at place: Place) -> [UInt64] { locate(place)?.topics ?? [] }

    private func locate(_ place: Place) -> (plan: RoutePlan, topics: [UInt64], index: Int)? {
        var index = place.position
        for (plan, topics) in watched {
            let count = plan.stored.count + plan.groups.count
            if index < count { return (plan, topics, index) }
            index -= count
        }
        return nil
    }

    /// Returns nil for the publisher's No Local subscription, and for a group of delaying members.
    private func queue(
        at place: Place, _ tenantName: [UInt8], _ isDelayer: ([UInt8]) -> Bool
    ) -> [UInt8]? {
        guard let (plan, _, index) = locate(place) else { return nil }
        if index < plan.stored.count {
            let id = [UInt8](plan.string(plan.stored[index].clientID))
            let isOwn = MessageRecord.publisherHash(tenant: tenantName, clientID: id) == publisher
            let options = SubscriptionOptions(rawValue: plan.stored[index].options)
            return isOwn && options.noLocal ? nil : id
        }
        let group = plan.groups[index - plan.stored.count]
        let members = plan.members.dropFirst(Int(group.firstMember)).prefix(Int(group.memberCount))
        let isDelaying = members.allSatisfy {
            $0.isStored && isDelayer([UInt8](plan.string($0.clientID)))
        }
        return isDelaying ? nil : plan.queue(of: group, publisher: publisher)
    }

    /// Records that a probe has found a subscriber that keeps up.
    func recordWitness(at place: Place?, now: Instant) {
        harmsUntil = now + IsolationLimits.witnessValidity
        if let place { cursor = place.position }
    }

    /// The clean sessions that may cause the delay. Members of essential groups are left out.
    func suspects(
        own: WorkerAddress, _ names: EssentialSubscribers
    ) -> [(address: WorkerAddress, tokens: [UInt64])] {
        plan.cleanReceivers(own: own, publisher: publisher) {
            !names.contains(plan.string($0.name), as: .group)
        }
    }
}

extension RoutePlan {
    /// The filters through which clean sessions get this publisher's messages, by worker. A
    /// `$share` group is judged by its queue instead.
    fileprivate func cleanReceivers(
        own: WorkerAddress, publisher: UInt64, groups isWanted: (PlanGroup) -> Bool = { _ in true }
    ) -> [(address: WorkerAddress, tokens: [UInt64])] {
        let most = IsolationLimits.tokensPerMessage
        var found = addresses.map { ($0.address, Array(otherTokens[$0.tokenRange].prefix(most))) }
        if !ownTokens.isEmpty { found.append((own, Array(ownTokens.prefix(most)))) }
        for group in groups where group.isOrdered && group.memberCount > 0 && isWanted(group) {
            let member = members[orderedMember(of: group, publisherHash: publisher)]
            if !member.isStored { found.append((member.address, [member.token])) }
        }
        return found
    }

    /// The stored queue that shows whether a group keeps up with this publisher, if there is one.
    fileprivate func queue(of group: PlanGroup, publisher: UInt64) -> [UInt8]? {
        guard group.memberCount > 0 else { return nil }
        guard group.isOrdered else { return inboxID(of: group) }
        let member = members[orderedMember(of: group, publisherHash: publisher)]
        return member.isStored ? [UInt8](string(member.clientID)) : nil
    }
}
