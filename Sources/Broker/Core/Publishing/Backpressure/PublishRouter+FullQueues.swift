import Base
import Inbox
import MQTT
import Policy

/// Carries out the decisions of `FullQueueRule`.
extension PublishRouter {
    /// `failure` is the outcome with which the publish fails, if any.
    func handleFullQueue(
        _ outcome: InsertOutcome, _ task: InsertTask, _ index: Int, _ failure: inout PublishOutcome?
    ) {
        if outcome == .droppedOverBudget, let tracker = task.tracker,
            trackers[tracker].pointee.source?.lacksMemory == true
        {
            failure = .refused(.quotaExceeded)
            return
        }
        let receiver = receiver(outcome, task, index)
        let policy = services.tenants.queuePolicy(task.tenant).whenFull
        let (loss, effect) = FullQueueRule.decide(policy, receiver, outcome)
        if loss != nil {
            services.overload.tenantOverBudget =
                loss == .overBudget ? (task.tenant, services.now) : nil
        }
        switch loss {
        case nil: break
        case .queueFull: reportOverflow(task, index, isOldest: false, 1)
        case .overBudget: countStored(.queueBudget, task, 1, receiver: index)
        }
        guard let tracker = task.tracker else { return }
        let clientID = task.receivers[index]
        if outcome == .storedCongested {
            // A client may not consume its own queue while it waits for its acknowledgement.
            let origin = trackers[tracker].pointee.origin
            if origin.isWill || services.isDraining
                || origin.isClient(clientID, in: services.sessions)
            {
                return
            }
            if policy == .isolate {
                services.isolation.delayers.insert(
                    SubscriberKey(task.tenant, clientID: clientID), now: services.now)
            }
        }
        switch effect {
        case .none: break
        case .delay: delayPublish(tracker, for: clientID, receiver, task)
        case .retry: failure = .refused(.implementationSpecificError)
        case .miss: recordMiss(of: tracker, by: receiver, task, index)
        case .essentialMiss: trackers.recordEssentialMiss(of: tracker)
        case .fail: failure = failure ?? .queueFull
        case .refuse: failure = .refused(.quotaExceeded)
        }
    }

    private func receiver(
        _ outcome: InsertOutcome, _ task: InsertTask, _ index: Int
    ) -> FullQueueRule.Receiver {
        if task.isForSink(index) { return .sink }
        if !outcome.isStored, outcome != .rejected, waitsForRoom(task) { return .returnToGroup }
        let policy = services.tenants.queuePolicy(task.tenant)
        if isForEssentialGroup(task) { return .essential }
        return services.isolation.treatment(
            of: task.receivers[index], task.tenant, policy, now: services.now)
    }

    func isForEssentialGroup(_ task: InsertTask) -> Bool {
        if let tracker = task.tracker,
            waitsForOnlyGroup(trackers[tracker].pointee.origin, trackers[tracker].pointee.source)
        {
            return true
        }
        return services.isolation.isEssential(
            task.returning, task.tenant, services.tenants.queuePolicy(task.tenant))
    }

    /// Whether the message is from a source or a sink, and only one group receives it. Such a group
    /// counts as essential: a client would be refused if it were full, and a source can wait.
    @inline(__always)
    func waitsForOnlyGroup(_ origin: PublishOrigin, _ source: PublishSource?) -> Bool {
        guard origin.isConnector, let source else { return false }
        let plan = source.plan
        return plan.groups.count == 1 && plan.stored.isEmpty && plan.ownTokens.isEmpty
            && plan.addresses.isEmpty
            && services.tenants.queuePolicy(source.tenant).whenFull.slowsPublishers
    }

    /// Whether a message that is being returned to its group waits for room in the group's inbox.
    /// It waits only if it can ever fit and the waiting messages are within their byte limit.
    private func waitsForRoom(_ task: InsertTask) -> Bool {
        guard let tracker = task.tracker,
            case .group(let returned) = trackers[tracker].pointee.origin
        else { return false }
        guard !groupReturns.isOverLimit else { return false }
        // The inbox would drop a repetition of this attempt even if it had room.
        returned.source?.sequence += 1
        let settings = services.tenants[task.tenant]
        return returned.record.count <= settings.pointee.settings.sessionQueueBytesMax
    }

    private func recordMiss(
        of tracker: TrackerRef, by receiver: FullQueueRule.Receiver, _ task: InsertTask,
        _ index: Int
    ) {
        let clientID = task.receivers[index]
        let key = SubscriberKey(task.tenant, clientID: clientID)
        let isSpent =
            receiver == .isolated || services.isolation.budgets.isSpent(key, now: services.now)
        let isFirst = trackers.recordMiss(
            of: tracker, by: isSpent ? nil : key,
            isShared: task.isShared || task.isForGroup(index),
            mayRefuse: services.tenants.queuePolicy(task.tenant).refusesWhenAllFull)
        if isFirst, receiver == .standard { services.isolation.lastMiss = (key, Array(clientID)) }
        guard services.tenants.queuePolicy(task.tenant).hasEssentialSubscribers else { return }
        let name = SessionName(
            tenant: services.tenants.name(of: task.tenant), clientID: Array(clientID))
        if task.returning.flatMap({ isEssential($0.group, task.tenant) }) == true
            || isEssential(name, task.tenant, missed: tracker) == true
        {
            trackers.recordEssentialMiss(of: tracker)
        }
    }
}
