import Base
import Dist
import Inbox
import KV
import MQTT
import NodeAPI
import Policy

/// Inserts a message into the queues of persistent sessions, with one command for each range that
/// holds some of them, and handles the result for each session.
extension PublishRouter {
    func store(
        _ message: inout Message, _ receivers: some Collection<StoredReceiver>,
        _ source: OutboxSource?,
        _ progress: inout FanOutProgress, returning returned: GroupReturn? = nil,
        round: GroupDiversion.Round? = nil, grantedBytes: UInt64 = 0
    ) {
        let policy = services.tenants.queuePolicy(message.tenant)
        var terms = insertTerms(message.tenant, progress)
        terms.backlogBytesMax = max(terms.backlogBytesMax, grantedBytes)
        let isOnlyGroup = waitsForOnlyGroup(progress.origin, progress.source)
        let treatsAlike =
            !isOnlyGroup && !policy.hasEssentialSubscribers
            && !services.isolation.budgets.hasIsolated(in: message.tenant, now: services.now)
        if treatsAlike || !terms.isAwaited {
            return store(
                &message, receivers, source, terms, &progress, returning: returned, round: round)
        }
        let tenant = message.tenant
        let isForGroup = isOnlyGroup || services.isolation.isEssential(returned, tenant, policy)
        let treatments = receivers.map {
            isForGroup
                ? .essential
                : services.isolation.treatment(of: $0.clientID, tenant, policy, now: services.now)
        }
        for treatment in FullQueueRule.Receiver.allCases
        where treatments.contains(treatment) {
            terms.isAwaited = treatment != .isolated
            terms.holdsWhenFull =
                FullQueueRule.holds(policy.whenFull, treatment)
                && progress.origin.canBeHeld(services.sessions)
            let chosen = zip(receivers, treatments).filter { $1 == treatment }.map(\.0)
            store(&message, chosen, source, terms, &progress, returning: returned, round: round)
        }
    }

    private func store(
        _ message: inout Message, _ receivers: some Collection<StoredReceiver>,
        _ source: OutboxSource?,
        _ terms: InsertTerms, _ progress: inout FanOutProgress, returning returned: GroupReturn?,
        round: GroupDiversion.Round?
    ) {
        let isLogged = services.isLogged(message, progress)
        inserts.begin(
            tenant: services.tenants.name(of: message.tenant), source: source,
            expiry: message.remainingSeconds(services.messageTime), terms: terms,
            omitsRecord: isLogged && message.payload.count >= WorkerLimits.keptBatchBytesMax)
        if message.payload.count >= WorkerLimits.sharedPayloadMin, isLogged {
            inserts.refer(to: services.largeRecord(of: &message))
        }
        // Use a pointer, to avoid copying the tenant's many settings.
        let tenant = services.tenants[message.tenant]
        for receiver in receivers {
            if tenant.pointee.settings.totalPersistentFanOutBytesPerSecond != 0,
                !isExempt(receiver.clientID, message.tenant),
                exceedsStoredFanOut(message.record().count, message)
            {
                continue
            }
            let options = DeliveryOptions(
                qos: min(message.qos, receiver.maximumQoS).rawValue,
                retain: receiver.retainAsPublished && message.retain,
                queuesQoS0: tenant.pointee.settings.queueQoS0Offline)
            inserts.add(receiver, options, message, by: client)
        }
        inserts.forEach { batch in
            if isLogged {
                propose(batch, message.tenant, &progress, returning: returned, round: round) {
                    message.appendRecord(into: &$0)
                }
            } else {
                pushUnlogged(batch, message)
            }
        }
    }

    /// Whether a QoS 0 message of an admin request waits for its queues, as one with an idempotency
    /// key does. Only they know whether a subscriber is online, which the HTTP API reports.
    @inline(never)
    func awaitsQoS0(_ message: borrowing Message) -> Bool {
        message.publisher.elementsEqual(AdminMessage.apiPublisher)
            && sendBuffer.versions.active.reportsDroppedPublishes
    }

    func propose(
        _ batch: InsertBatches.Batch, _ tenant: TenantSlot, _ progress: inout FanOutProgress,
        returning returned: GroupReturn?, round: GroupDiversion.Round?,
        writeRecord: (inout ByteWriter) -> Void = { _ in }
    ) {
        let isJoinable = returned == nil && isJoinable(batch, progress)
        if isJoinable, joinLastInsert(batch, tenant, &progress, round: round) {
            round?.openInserts += 1
            return pauseIfRangeCongested(batch)
        }
        let task = InsertTask(
            tracker: progress.waits ? track(&progress) : nil, tenant: tenant,
            receivers: batch.receivers)
        task.isJoinable = isJoinable
        task.returning = returned
        task.topicHash = progress.topicHash
        task.isShared = returned != nil
        // An outbox or a source has a window, and would repeat a refused insert behind later ones.
        let isBounded =
            services.input.reading != nil || progress.origin.outboxSource != nil
            || progress.origin.isConnector || inserts.handedBack != nil
        guard propose(batch, task, mayExceedLimits: isBounded, writeRecord: writeRecord) else {
            // Fail the insert later, because other receiver groups of the same publish are still
            // being counted.
            return services.operations.refusedInserts.append(task)
        }
        if !progress.waits { departures.recordUntrackedInsert(of: tenant) }
        task.diversionRound = round
        round?.openInserts += 1
        pauseIfRangeCongested(batch)
    }

    /// Fails the inserts that could not be proposed, and notifies their publishers.
    func failRefusedInserts() {
        while !services.operations.refusedInserts.isEmpty {
            let refused = services.operations.refusedInserts
            services.operations.refusedInserts = []
            for task in refused {
                for copy in task.replay ?? [] { services.callUp { $0.replayInserted(copy, nil) } }
                insertFailed(task, .refused(.implementationSpecificError))
            }
        }
    }

    /// Sends a QoS 0 message to the range's leader, bypassing the log. The leader pushes it if the
    /// session is online and drops it otherwise.
    private func pushUnlogged(_ batch: InsertBatches.Batch, _ message: borrowing Message) {
        let stream = InboxKeys.withRoutingKey(batch.bucket) {
            client.stream(at: $0, sendBuffer, now: services.now)
        }
        guard let stream else {
            return dropBeforeReceivers(.storeError, message, batch.receivers.count)
        }
        let leader = stream.destination
        let tenant = message.tenant.index
        if let leader, services.isCrowded(leader) {
            return dropBeforeReceivers(.mailboxFull, message, batch.receivers.count)
        }
        let isSent = InboxKeys.withRoutingKey(batch.bucket) { key in
            client.unlogged.send(
                batch.encoder.bytes, key: key, on: stream, tenant: tenant, sendBuffer,
                now: services.now)
        }
        if !isSent { dropBeforeReceivers(.storeError, message, batch.receivers.count) }
        guard let leader else { return }
        let block = sendBuffer.block(to: leader)
        block.uncheckedBytesLeft &-= batch.encoder.bytes.count
        if block.uncheckedBytesLeft < 0 {
            services.pauseIfMailBehind(block, size: batch.encoder.bytes.count)
        }
    }

    /// Sends held QoS 0 messages to their new leaders, and counts those that had to be dropped.
    func reviewUnlogged() {
        for bytes in client.reviewUnlogged(sendBuffer, now: services.now) {
            guard case .insert(let command)? = InboxCommand.decode(bytes) else { continue }
            for one in command.messages where one.record.withRawSpan({ Message.isRecord($0) }) {
                one.record.withUnsafeBytes { record in
                    var message = Message(record: record, tenant: TenantSlot(0))
                    guard let tenant = services.tenants.register(tenantOf: message) else { return }
                    message.tenant = tenant
                    dropBeforeReceivers(.storeError, message, one.receivers.count)
                }
            }
        }
    }

    func insertFailed(_ task: InsertTask, _ outcome: PublishOutcome) {
        services.metrics[.insertsRefused] &+= 1
        reportUndelivered(task, outcome)
        guard let tracker = task.tracker else { return }
        // The connection must stop publishing now, and not only when the other legs have ended.
        let origin = trackers[tracker].pointee.origin
        if case .admin(let ticket) = origin { services.failedBatches.insert(ticket, .storeError) }
        if trackers[tracker].pointee.remaining > 1, origin.connection != nil {
            finish(origin, .unknown)
        }
        fanOutLegFailed(tracker, outcome)
    }

    /// Handles a range's result for an insert command. Counts stale routes and dropped messages.
    func insertDone(
        _ task: InsertTask, _ status: CompletionStatus, _ result: InsertResult?
    ) {
        task.diversionRound?.openInserts -= 1
        if let copies = task.replay {
            for (index, copy) in copies.enumerated() {
                services.callUp {
                    $0.replayInserted(
                        copy, result.flatMap { $0.count == copies.count ? $0[index] : nil })
                }
            }
        }
        guard let result, result.count == task.receivers.count, result.count > 0 else {
            if let result, batchInserted(task, result) { return }
            if let lease = task.lease {
                return services.callUp { $0.transferred(lease, nil, task) }
            }
            insertFailed(
                task,
                status == .unavailable ? .refused(.implementationSpecificError) : .unknown)
            return
        }
        countDroppedOldest(result, task)
        if let lease = task.lease {
            return services.callUp { $0.transferred(lease, result[0], task) }
        }
        if let returned = task.returning, let tracker = task.tracker, result[0] == .noSession {
            return handOvers.takeRefused(task, returned, tracker)
        }
        let failure = countOutcomes(result, task)
        guard let tracker = task.tracker else { return }
        if let failure {
            fanOutLegFailed(tracker, failure)
        } else {
            fanOutLegDone(tracker)
        }
    }

    /// Counts the result for each receiver. Returns the outcome with which the publish fails, or
    /// nil if it succeeded.
    private func countOutcomes(_ result: InsertResult, _ task: InsertTask) -> PublishOutcome? {
        var failure: PublishOutcome?
        var storedCount = 0
        var isTaken = false
        for index in 0..<result.count {
            switch result[index] {
            case .stored, .duplicate, .storedDroppingOldest: storedCount += 1
            case .storedCongested, .droppedFullMessages, .droppedFullBytes, .droppedOverBudget,
                .droppedAbandoned, .rejected:
                if result[index].isStored { storedCount += 1 }
                handleFullQueue(result[index], task, index, &failure)
            case .noSession:
                // A group without an inbox has no members.
                if task.isForGroup(index) {
                    countStored(.groupUnavailable, task, 1, receiver: index)
                    if let tracker = task.tracker { foundNoGroup(tracker) }
                } else {
                    // The session's own intents will remove this route; that just has not happened
                    // yet.
                    services.metrics[.staleRoutes] &+= 1
                }
            case .qos0NotQueued: isTaken = true
            case .qos0Offline: if !recordOffline(task, index) { isTaken = true }
            case .denied, .filtered: countDenied(task, index, isRoutine: result[index] == .filtered)
            case .expired: countStored(.expired, task, 1, receiver: index)
            }
        }
        if storedCount > 0 { services.recordDelivered(task.tenant, storedCount) }
        guard let tracker = task.tracker else { return failure }
        if isTaken || storedCount > 0 {
            trackers[tracker].pointee.isStored = true
        } else {
            recordUntaken(tracker, task.tenant)
        }
        return failure
    }

    /// Returns false unless the response reports drops. A client's PUBACK must not depend on
    /// whether a QoS 0 subscriber is online.
    @inline(never)
    private func recordOffline(_ task: InsertTask, _ receiver: Int) -> Bool {
        guard let tracker = task.tracker, trackers[tracker].pointee.origin.learnsOfDrops else {
            return false
        }
        if task.isShared || task.isForGroup(receiver) {
            trackers[tracker].pointee.missedGroups += 1
        }
        return true
    }

    /// Has `PublishTracker.finalOutcome` check whether any other receiver has taken the message.
    @inline(never)
    private func recordUntaken(_ tracker: TrackerRef, _ tenant: TenantSlot) {
        guard trackers[tracker].pointee.origin.learnsOfDrops else { return }
        trackers[tracker].pointee.isMissed = true
        trackers[tracker].pointee.mayRefuse =
            services.tenants.queuePolicy(tenant).refusesWhenAllFull
    }

    @inline(never)
    private func countDenied(_ task: InsertTask, _ receiver: Int, isRoutine: Bool) {
        if task.topicHash != 0 {
            let key = SubscriberKey(task.tenant, clientID: task.receivers[receiver])
            services.isolation.recordDenial(ofTopic: task.topicHash, to: key, now: services.now)
        }
        let reason = DropReason.noSubPermission
        dropStored(
            reason, task, receiver, 1, .storedDropped, .storedDropped(reason: reason),
            isRoutine: isRoutine)
    }

    private func countDroppedOldest(_ result: InsertResult, _ task: InsertTask) {
        for dropped in result.droppedOldest {
            let receiver = Int(dropped.receiver)
            reportOverflow(task, receiver, isOldest: true, Int(dropped.count))
        }
    }

    /// Counts and logs messages that a receiver of `task` did not get.
    func countStored(_ reason: DropReason, _ task: InsertTask, _ count: Int, receiver: Int = 0) {
        dropStored(reason, task, receiver, count, .storedDropped, .storedDropped(reason: reason))
    }

    /// Counts and logs messages that the full queue of a receiver of `task` has dropped.
    func reportOverflow(
        _ task: InsertTask, _ receiver: Int, isOldest: Bool, _ count: Int
    ) {
        dropStored(
            task.fullReason(receiver), task, receiver, count, .overflowed,
            .overflowed(isOldest: isOldest, dropCount: count))
    }

    private func dropStored(
        _ reason: DropReason, _ task: InsertTask, _ receiver: Int, _ count: Int, _ kind: EventKind,
        _ event: SessionEvent, isRoutine: Bool = false
    ) {
        let name = receiver < task.receivers.count ? Array(task.receivers[receiver]) : []
        services.countDrop(
            reason, kind: kind, task.tenant, count: count, client: BucketHash.hash(name),
            isRoutine: isRoutine, isClientMessage: trackers.isFromClient(task.tracker)
        ) {
            let cause = reason == .queueBudget ? services.backlogAllowance(task.tenant).cause : nil
            return services.record(task.tenant, name, because: cause) { .session(event) }
        }
    }

    /// Reports that a range rejected a message for its receivers, or that the outcome is unknown.
    private func reportUndelivered(_ task: InsertTask, _ outcome: PublishOutcome) {
        services.events.report(.deliverError, task.tenant) {
            services.record(task.tenant, []) {
                .dist(
                    .deliverError(
                        receiver: QueueRole.recordedName(of: task.receivers[0]),
                        messages: task.receivers.count,
                        reason: "\(outcome.reasonCode)"))
            }
        }
    }
}
