import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// The `isolate` policy: a slow subscriber may delay its publishers, but it may keep messages from
/// other subscribers only within its budget.
///
/// ```
///   publisher's worker, while a publish is delayed          the receivers' workers and ranges
///     every review: probe the receivers of its plans ───────> does one keep up?
///     if one does: charge the stored queues that delay it,
///                  and send `charge` ───────────────────────> charge the clean sessions that do
///   the worker that charges ── balance ──> every worker of the cluster
/// ```
/// An isolated clean session is disconnected when its queue is nearly full. An isolated stored
/// queue gets its messages on terms that never delay a publisher. Nothing here runs while all
/// subscribers keep up.
extension PublishRouter {
    /// Reviews all plans if `id` is 0, and otherwise only probes that one.
    func reviewDelays(of id: UInt32) {
        let due =
            id == 0
            ? services.isolation.plans.review(&services.timers, now: services.now)
            : [services.isolation.plans[id]].compactMap { $0 }
        for entry in due {
            if id == 0, entry.isHarmful(at: services.now) { chargeDelayers(of: entry) }
            let name = services.tenants.name(of: entry.tenant)
            let probes = entry.nextProbes(
                own: services.address, tenantName: name, &services.isolation.delayers,
                now: services.now)
            for probe in probes { send(probe, for: entry) }
        }
    }

    private func send(_ probe: DelayedPlan.Probe, for entry: DelayedPlan) {
        switch probe {
        case .sessions(let worker, let tokens, let sample):
            guard !services.cluster.isLost(worker.node) else { return }
            IsolationMessage.probe(plan: entry.id, tokens: tokens, sample)
                .send(to: worker, sendBuffer)
        case .queue(let clientID, let place):
            let name = SessionName(
                tenant: services.tenants.name(of: entry.tenant), clientID: clientID)
            let isGroup = QueueRole(clientID).hasMembers
            let query: InboxQuery = isGroup ? .progress(ProgressQuery(session: name)) : .show(name)
            services.query(query, about: name) { [self, id = entry.id] in
                if let response = $0 {
                    queueProbed(response, plan: id, at: place, isGroup: isGroup)
                }
            }
        }
    }

    // MARK: Charging

    private func recordWitness(_ id: UInt32, at place: DelayedPlan.Place?) {
        if let entry = services.isolation.plans[id],
            entry.recordWitness(at: place, now: services.now)
        {
            chargeDelayers(of: entry)
        }
    }

    private func chargeDelayers(of entry: DelayedPlan) {
        let names = services.tenants[entry.tenant].pointee.settings.essentialSubscribers
        for (worker, tokens) in entry.suspects(own: services.address, names)
        where !services.cluster.isLost(worker.node) {
            IsolationMessage.charge(tokens: tokens, hasBudget: true)
                .send(to: worker, sendBuffer)
        }
        entry.keepQueues { storedBackpressure[$0] != nil }
        for queue in entry.queues.compactMap({ storedBackpressure[$0] })
        where !queue.isForEssentialGroup && isEssential(queue.name, queue.tenant) == false {
            let key = SubscriberKey(queue.tenant, clientID: queue.name.clientID)
            if charge(key, clientID: queue.name.clientID) {
                queue.stopDelaying()
            }
        }
    }

    private func chargeSessions(with tokens: [UInt64], hasBudget: Bool) {
        let sharing = services.cleanBackpressure.delayingSessions(
            with: tokens, services.filters, services.sessions)
        for ref in sharing {
            guard let session = services.find(ref) else { continue }
            let policy = services.tenants.queuePolicy(session.pointee.tenant)
            guard policy.isolates, !policy.isEssential(session) else { continue }
            // A client that takes a new ID for each connection must not get a new budget.
            let origin = SubscriberKey(originOf: session)
            let (key, clientID) = (SubscriberKey(session), session.pointee.clientID)
            if charge(
                key, origin: origin, clientID: clientID, hasBudget: hasBudget)
            {
                services.cleanBackpressure.disconnectLater(ref, because: .subscriberIsolated)
            }
        }
    }

    /// Charges a subscriber for one review interval. Returns whether it is isolated. It has no
    /// budget of its own once its `origin`, or its whole tenant, has used up the common one.
    func charge(
        _ key: SubscriberKey, origin: SubscriberKey? = nil, clientID: [UInt8],
        hasBudget: Bool = true
    ) -> Bool {
        let tenant = services.tenants[key.tenant]
        func debit(_ key: SubscriberKey, _ budgets: Int) -> DelayBudgets.Balance? {
            let budget = Duration.seconds(
                budgets * tenant.pointee.settings.slowConsumerBudgetSeconds)
            guard
                let balance = services.isolation.budgets.charge(
                    key, budget: budget, now: services.now)
            else {
                return nil
            }
            let message = IsolationMessage.balance(
                tenant.pointee.name, subscriber: key.hash, balance)
            for node in [services.address.node]
                + host.nodeRegistry.alive.filter({ $0 != services.address.node })
            {
                let worker = WorkerAddress(node: node, worker: WorkerIndex(0))
                message.send(to: worker, sendBuffer)
            }
            return balance
        }
        let wasSpent = services.isolation.budgets.isSpent(key, now: services.now)
        var hasBudget = hasBudget && !wasSpent
        for case (let common?, let budgets) in [
            (SubscriberKey(allOf: key.tenant), IsolationLimits.commonBudgets), (origin, 1),
        ] where hasBudget {
            _ = debit(common, budgets)
            hasBudget = !services.isolation.budgets.isSpent(common, now: services.now)
        }
        guard let balance = debit(key, hasBudget ? 1 : 0) else {
            return services.isolation.budgets.isolation(of: key, now: services.now) != nil
        }
        guard balance.isIsolated, !wasSpent else { return balance.isIsolated }
        let seconds = Int(IsolationLimits.window.components.seconds)
        services.events.report(.subscriberIsolated, key.tenant, client: key.hash) {
            services.record(key.tenant, clientID) {
                .session(.subscriberIsolated(seconds: seconds))
            }
        }
        return true
    }

    // MARK: Essential subscribers

    /// Returns nil while the user of the session is being queried. If `missed` is set, that publish
    /// then waits for the response.
    func isEssential(
        _ name: SessionName, _ tenant: TenantSlot, missed: TrackerRef? = nil
    ) -> Bool? {
        let known = services.tenants.queuePolicy(tenant).isEssential(
            name.clientID, tenant, services.isolation.essential)
        let key = SubscriberKey(tenant, clientID: name.clientID)
        if let known, services.isolation.essential.isOutdated(key, now: services.now) {
            services.isolation.essential.record(key, isEssential: known, now: services.now)
        } else if known != nil {
            return known
        }
        let waiting = known == nil ? missed : nil
        let isSent = services.query(.show(name), about: name) { [self] in
            userFetched($0, of: key, missed: waiting)
        }
        if isSent, let waiting { trackers.addLegs(1, to: waiting) }
        // If the user cannot be found out, the subscriber must not lose the message silently.
        return isSent ? known : known ?? true
    }

    // MARK: Responses

    /// Judges whether a stored queue keeps up.
    private func queueProbed(
        _ result: [UInt8], plan id: UInt32, at place: DelayedPlan.Place, isGroup: Bool
    ) {
        guard let entry = services.isolation.plans[id],
            services.tenants.queuePolicy(entry.tenant).keepsUp(
                response: result, isGroup: isGroup)
        else { return }
        if isGroup,
            let probe = entry.memberProbe(
                at: place, turn: services.random.below(1 << 30), now: services.now)
        {
            return send(probe, for: entry)
        }
        // Only the session's worker knows whether the rules discard what its queue receives.
        guard !isGroup, let session = SessionSummary.decode(result), let owner = session.owner
        else { return recordWitness(id, at: place) }
        let key = SubscriberKey(entry.tenant, clientID: session.clientID)
        let topics = entry.topics(at: place, now: services.now)
        // Its range tells the publisher's worker what the rules keep out of the queue.
        if services.isolation.isDenied(topics, to: key, now: services.now) { return }
        IsolationMessage.confirm(
            plan: id, place: UInt32(clamping: place.position),
            services.tenants[entry.tenant].pointee.name,
            subscriber: key.hash, topics: topics
        ).send(to: owner, sendBuffer)
    }

    /// `result` is nil if the query has failed. `missed` is a publish that the full queue has
    /// refused. It fails if the user is essential.
    private func userFetched(_ result: [UInt8]?, of key: SubscriberKey, missed: TrackerRef?) {
        let user = result.flatMap { SessionSummary.decode($0) }?.principal
        let isEssential = user.map {
            services.tenants.queuePolicy(key.tenant).isEssential(user: $0)
        }
        if result != nil {
            services.isolation.essential.record(
                key, isEssential: isEssential == true, now: services.now)
        }
        guard let missed else { return }
        if isEssential ?? (result == nil) { trackers.recordEssentialMiss(of: missed) }
        fanOutLegDone(missed)
    }

    func receiveIsolation(_ body: RawSpan, from sender: WorkerAddress) {
        guard let message = try? IsolationMessage(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        switch message {
        case .probe(let plan, let tokens, let sample):
            guard
                services.isolation.anyKeepsUp(
                    tokens, sample, services.filters, services.sessions, now: services.now)
            else { return }
            IsolationMessage.keepsUp(plan: plan, place: nil)
                .send(to: sender, sendBuffer)
        case .confirm(let plan, let place, let name, let subscriber, let topics):
            guard let tenant = services.tenants.slot(of: name) else { return }
            let key = SubscriberKey(tenant: tenant, hash: subscriber)
            guard !services.isolation.isDenied(topics, to: key, now: services.now) else { return }
            IsolationMessage.keepsUp(plan: plan, place: place)
                .send(to: sender, sendBuffer)
        case .keepsUp(let plan, let position):
            let place = position.map { DelayedPlan.Place(position: Int($0)) }
            recordWitness(plan, at: place)
        case .charge(let tokens, let hasBudget): chargeSessions(with: tokens, hasBudget: hasBudget)
        case .balance(let name, let subscriber, let balance):
            if let tenant = services.tenants.register(name) {
                let key = SubscriberKey(tenant: tenant, hash: subscriber)
                services.isolation.budgets.merge(balance, of: key, now: services.now)
            }
            guard services.address.worker == WorkerIndex(0) else { return }
            for number in 1..<max(host.workers, 1) {
                let worker = WorkerAddress(
                    node: services.address.node, worker: WorkerIndex(UInt16(number)))
                message.send(to: worker, sendBuffer)
            }
        }
    }
}
