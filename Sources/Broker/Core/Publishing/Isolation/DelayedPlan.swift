import Base
import Dist
import Inbox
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
        /// The publisher of the plan's latest message. It is no witness for its own messages.
        var publisher: UInt64 = 0
        /// The hashes of a plan's latest topics. Empty if none is known.
        var topics: [UInt64] = []
        /// A stored queue causes the delay, so a QoS 0 subscriber is no witness.
        var needsAcknowledgement = false

        func admits(_ options: UInt8, subscriber: UInt64) -> Bool {
            subscriber != publisher
                && !(needsAcknowledgement
                    && SubscriptionOptions(rawValue: options).maximumQoS == .atMostOnce)
        }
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
    private var otherPlans: [(plan: RoutePlan, usedAt: Instant, sample: Sample)] = []
    private var harmsUntil = Instant.zero
    /// Until then, a stored queue counts as a cause of the delay.
    private var isStoredUntil = Instant.zero
    private var promptProbeAt = Instant.zero
    /// Whether the next witness leads to a charge at once, without waiting for the review.
    private var isPrompt = false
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

    func add(queue: UInt64, now: Instant) {
        if now >= isStoredUntil { harmsUntil = .zero }
        isStoredUntil = now + IsolationLimits.delayerMemory
        if queues.count < IsolationLimits.queuesPerPlan, !queues.contains(queue) {
            queues.append(queue)
        }
    }

    func keepQueues(where isDelaying: (UInt64) -> Bool) { queues.removeAll { !isDelaying($0) } }

    /// Records that one of the delayed publishers has published with another plan.
    func add(_ other: RoutePlan, of publisher: UInt64, now: Instant) {
        guard other.base != plan.base else { return }
        if let known = otherPlans.firstIndex(where: { $0.plan.base == other.base }) {
            otherPlans[known].usedAt = now
            otherPlans[known].sample.publisher = publisher
            return
        }
        if otherPlans.count == IsolationLimits.otherPlansPerPlan {
            // Keep the plans that have shown harm. Otherwise give each plan its turn.
            if isHarmful(at: now) { return }
            otherPlans.removeFirst().plan.release()
        }
        other.retain()
        otherPlans.append((other, now, Sample(publisher: publisher)))
    }

    /// Takes over what is known from another plan that has delayed the same publisher.
    func succeed(_ other: DelayedPlan, now: Instant) {
        for (plan, sample) in other.watched(at: now) {
            add(plan, of: sample.publisher, now: now)
            for topic in sample.topics { add(topic: topic, of: plan) }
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
            add(to: &otherPlans[known].sample.topics)
        }
    }

    // MARK: Probes

    private func watched(at now: Instant) -> [(plan: RoutePlan, sample: Sample)] {
        var all =
            [(plan, Sample(publisher: publisher, topics: topics))]
            + otherPlans.map { ($0.plan, $0.sample) }
        for index in all.indices { all[index].1.needsAcknowledgement = now < isStoredUntil }
        return all
    }

    /// When to probe outside the reviews, because a subscriber without a budget may have begun a
    /// delay. Nil if such a probe is due already.
    func beginPromptProbe(now: Instant) -> Instant? {
        guard promptProbeAt < now else { return nil }
        promptProbeAt = max(now, promptProbeAt + IsolationLimits.promptProbeSpacing)
        isPrompt = true
        return promptProbeAt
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
        func isDelayer(_ id: [UInt8]) -> Bool {
            delayers.contains(SubscriberKey(tenant, clientID: id), now: now)
        }
        let watched = watched(at: now)
        var probes = watched.flatMap { plan, sample in
            plan.cleanReceivers(own: own, publisher: sample.publisher) {
                !isDelayer(plan.inboxID(of: $0))
            }
            .map { Probe.sessions($0.address, tokens: $0.tokens, sample) }
        }
        let total = watched.reduce(0) { $0 + $1.plan.stored.count + $1.plan.groups.count }
        let count = min(total, IsolationLimits.queueProbesPerReview)
        for step in 0..<count {
            let place = Place(position: (cursor + step) % total)
            guard let id = queue(at: place, tenantName, now: now, isDelayer) else { continue }
            probes.append(.queue(clientID: id, place))
        }
        if total > 0 { cursor = (cursor + count) % total }
        return probes
    }

    func topics(at place: Place, now: Instant) -> [UInt64] {
        locate(place, now: now)?.sample.topics ?? []
    }

    private func locate(_ place: Place, now: Instant) -> (
        plan: RoutePlan, sample: Sample, index: Int
    )? {
        var index = place.position
        for (plan, sample) in watched(at: now) {
            let count = plan.stored.count + plan.groups.count
            if index < count { return (plan, sample, index) }
            index -= count
        }
        return nil
    }

    /// The stored queue that shows whether a receiver keeps up. Nil if it can be no witness.
    private func queue(
        at place: Place, _ tenantName: [UInt8], now: Instant, _ isDelayer: ([UInt8]) -> Bool
    ) -> [UInt8]? {
        guard let (plan, sample, index) = locate(place, now: now) else { return nil }
        func witness(_ clientID: UnsafeRawBufferPointer, _ options: UInt8) -> [UInt8]? {
            let id = [UInt8](clientID)
            let hash = MessageRecord.publisherHash(tenant: tenantName, clientID: id)
            // A sink stores every message, whatever the QoS of its route is.
            return (QueueRole(id).storesEveryQoS || sample.admits(options, subscriber: hash))
                && !isDelayer(id) ? id : nil
        }
        if index < plan.stored.count {
            return witness(plan.string(plan.stored[index].clientID), plan.stored[index].options)
        }
        let group = plan.groups[index - plan.stored.count]
        guard group.memberCount > 0, !isDelayer(plan.inboxID(of: group)) else { return nil }
        if group.isOrdered {
            let member = plan.members[
                plan.orderedMember(of: group, publisherHash: sample.publisher)]
            return member.isStored ? witness(plan.string(member.clientID), member.options) : nil
        }
        let hasWitness = plan.members(of: group).contains {
            !$0.isStored || witness(plan.string($0.clientID), $0.options) != nil
        }
        return hasWitness ? plan.inboxID(of: group) : nil
    }

    /// The probe that confirms a group of clean members whose queue is short. Only their workers
    /// know who they are and which QoS they have. Nil for a group with a persistent member.
    func memberProbe(at place: Place, turn: Int, now: Instant) -> Probe? {
        guard let (plan, sample, index) = locate(place, now: now), index >= plan.stored.count else {
            return nil
        }
        let members = Array(plan.members(of: plan.groups[index - plan.stored.count]))
        guard !members.isEmpty, !members.contains(where: \.isStored) else { return nil }
        let address = members[turn % members.count].address
        let tokens = members.filter { $0.address == address }.map(\.token)
        return .sessions(
            address, tokens: Array(tokens.prefix(IsolationLimits.tokensPerMessage)), sample)
    }

    /// Records that a probe has found a subscriber that keeps up. Returns whether to charge at
    /// once.
    func recordWitness(at place: Place?, now: Instant) -> Bool {
        harmsUntil = now + IsolationLimits.witnessValidity
        if let place { cursor = place.position }
        return exchange(&isPrompt, with: false)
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
        own: WorkerAddress, publisher: UInt64, groups isWanted: (PlanGroup) -> Bool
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

    fileprivate func members(of group: PlanGroup) -> some Collection<PlanMember> {
        members.dropFirst(Int(group.firstMember)).prefix(Int(group.memberCount))
    }
}
