import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy

/// Fans out the messages of outboxes whose home is this worker: QoS 2 messages of persistent
/// publishers, wills, and publishes made through the API.
///
/// Receivers deduplicate by the highest sequence that they have seen from a source. A source's
/// messages are therefore fanned out strictly in order: the next one starts only after the inserts
/// of the current one are proposed. A message that fails before that point is retried, and no later
/// message overtakes it. A proposed insert waits for its range without a timeout, and a queue that
/// has dropped a message drops it again in a repeated fan-out. Neither arrives behind newer ones.
///
/// If another node becomes leader of the outbox's range, messages that have not started here are
/// left to that node. Fanning them out here as well could replace retained messages with older
/// ones.
extension PublishRouter {
    /// Queues a message of a local outbox for fan-out, in source order.
    func receiveOutboxReady(_ bytes: RawSpan) {
        guard let ready = bytes.withUnsafeBytes({ OutboxReadyMessage.decode($0) }) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        queue(ready)
    }

    /// The same for a frame that lacks its large record. The record is copied, because a message
    /// that waits for a retry must hold no pool. Its fan-out charges the pool again.
    func receiveOutboxReady(_ bytes: RawSpan, attached: LargeRecord) {
        guard var ready = bytes.withUnsafeBytes({ OutboxReadyMessage.decode($0) }) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        attached.withBytes { ready.record += $0 }
        queue(ready)
    }

    @inline(__always)
    private func queue(_ ready: OutboxReadyMessage) {
        let source = ready.source
        var lane = outboxQueues[source.identity] ?? OutboxDispatchQueue(origin: source.origin)
        if lane.origin != source.origin { lane = OutboxDispatchQueue(origin: source.origin) }
        // The inbox has resent the message. Either its fan-out is in progress, or it is complete
        // and the completion was lost, or its outcome is unknown.
        if source.sequence <= lane.lastSequence, lane.unknown.remove(source.sequence) == nil {
            if !lane.unfinished.contains(source.sequence) {
                let task = OutboxTask(publisher: ready.publisher, source: source)
                task.isQueueFull = lane.queueFull.contains(source.sequence)
                outboxFinished(task)
            }
            return
        }
        lane.add(ready)
        outboxQueues.evictIdle(for: source.identity)
        outboxQueues[source.identity] = lane
        advanceOutbox(source.identity)
    }

    /// Starts the next message of a source, unless one is already in progress.
    private func advanceOutbox(_ identity: UInt64) {
        guard let next = outboxQueues[identity]?.next else { return }
        guard isOutboxHome(next.publisher) else {
            outboxQueues[identity]?.giveUpQueue()
            return
        }
        outboxQueues[identity]?.start()
        startOutbox(next)
    }

    func isOutboxHome(_ publisher: SessionName) -> Bool {
        host.isLeading(.inbox, at: InboxKeys.routingKey(publisher))
    }

    func receiveWillSearch(_ body: RawSpan, from sender: WorkerAddress) {
        willSearcher.receive(body, from: sender)
        awaitsWorkers = true
    }

    /// Cancels the will if the search has found a successor, and otherwise publishes it.
    func conclude(_ search: WillSearches.Search) {
        let task = search.task
        guard let ready = task.ready, isOutboxHome(task.publisher) else { return putBack(task) }
        guard search.match == .successor else { return startOutbox(ready, isSearched: true) }
        finishOutbox(task, .noMatchingSubscribers)
        outboxFannedOut(task)
    }

    /// `isSearched` is set for a will whose `WillSearch` has found no successor.
    private func startOutbox(_ ready: OutboxReadyMessage, isSearched: Bool = false) {
        let name = ready.publisher.tenant.withRawSpan { TenantName(bytes: $0) }
        guard let name else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        let task = OutboxTask(publisher: ready.publisher, source: ready.source)
        task.ready = ready
        services.clock.settleDowntime()
        // An earlier process may have begun this fan-out. The rules of an older version would
        // choose other receivers, which cannot recognize the repetition.
        guard knowsActiveVersion else {
            CoverageMark.outboxAwaitsVersion.reach()
            return putBack(task)
        }
        guard knowsAllSinks(), let tenant = services.tenants.register(name) else {
            return putBack(task)
        }
        if let command = DelayCommand(outboxEntry: ready.record) {
            return store(command, tenant, for: task)
        }
        // The message is acknowledged and stored, so it waits for space instead of being dropped. A
        // will must not wait, because the publishes of its client's next connection follow it.
        if !ready.isWill, nodeLoad.isDiskFull,
            nodeLoad.reserve.isSpent || !services.backlogAllowance(tenant).admitsEveryQueue
        {
            return putBack(task)
        }
        if QueueRole(ready.publisher.clientID).holdsDelayedMessages {
            return startDelayed(task, tenant)
        }
        let will = ready.isWill ? MessageEnvelope(ready.record) : nil
        if will?.hasIdentity == true, !services.port.hasCurrentAccessRules { return putBack(task) }
        if let node = will?.node,
            !wills.announceFence(of: node, ready.willCause, host, sendBuffer)
        {
            return putBack(task)
        }
        if let will, !isSearched, willSearcher.begin(for: will, task, tenant) {
            awaitsWorkers = true
            return
        }
        ready.record.withUnsafeBytes { stored in
            let record = UnsafeRawBufferPointer(rebasing: stored[(will?.recordOffset ?? 0)...])
            var message = Message(record: record, tenant: tenant)
            if let will {
                // The stored will has the time of its CONNECT.
                let end = wills.endTime(
                    on: will.node, ready.willCause, host, now: services.messageTime)
                task.connectionEndedAt = max(end, message.publishedAt)
                message.publishedAt = services.messageTime
                message.wallOffset = services.clock.wallOffset
                guard admitWill(message, will, of: ready.publisher.clientID) else {
                    finishOutbox(task, .noMatchingSubscribers)
                    return outboxFannedOut(task)
                }
                return message.withStamps(
                    services.tenants[tenant].pointee.settings.stamps, user: will.user
                ) { publish(&$0, .outbox(task)) }
            }
            services.chargeIfLarge(&message, in: .forwards)
            publish(&message, .outbox(task))
        }
    }

    /// Authorizes and reports a will that is due. Returns false if the will is dropped.
    private func admitWill(
        _ message: borrowing Message, _ will: MessageEnvelope, of clientID: [UInt8]
    ) -> Bool {
        let (tenant, topic, size) = (message.tenant, message.topicText, message.payload.count)
        let qos = Int(message.qos.rawValue)
        if let (reason, cause) = accessChecker.refusal(ofWill: message, will) {
            services.countDrop(reason, kind: .willDistError, tenant) {
                services.record(tenant, clientID, because: cause) {
                    .publish(.willDistError(topic: topic, qos: qos, reason: reason.name))
                }
            }
            return false
        }
        services.events.report(.willDisted, tenant) {
            services.record(tenant, clientID) {
                .publish(.willDisted(topic: topic, qos: qos, size: size))
            }
        }
        return true
    }

    /// Called when all inserts of the message are proposed. Starts the source's next message.
    func outboxFannedOut(_ task: OutboxTask) {
        let identity = task.source.identity
        guard outboxQueues[identity]?.origin == task.source.origin else { return }
        outboxQueues[identity]?.fannedOut(task.source.sequence)
        advanceOutbox(identity)
    }

    /// Handles the outcome of an outbox message.
    func finishOutbox(_ task: OutboxTask, _ outcome: PublishOutcome) {
        if task.holdsLane {
            outboxQueues[task.source.identity]?.fannedOut(task.source.sequence)
            groupOrder.freeOutbox(task.source.identity)
        }
        switch outcome {
        case .success, .noMatchingSubscribers, .dropped, .queueFull:
            outboxQueues[task.source.identity]?.unfinished.remove(task.source.sequence)
            task.isQueueFull = outcome.reasonCode.isFailure
            if task.isQueueFull {
                outboxQueues[task.source.identity]?.queueFull.insert(task.source.sequence)
            }
            if task.isKeyed, sendBuffer.versions.active.reportsDroppedPublishes {
                task.keyedOutcome = outcome.keyedState
            }
            outboxFinished(task)
        case .refused: putBack(task)
        case .unknown:
            // The inbox resends the message after its timeout. Receivers that already have it drop
            // the duplicate.
            outboxQueues[task.source.identity]?.giveUp(task.source.sequence)
            services.metrics[.outcomesUnknown] &+= 1
        }
    }

    /// Schedules a retry of the message, at its original position among the messages of its source.
    func putBack(_ task: OutboxTask) {
        let identity = task.source.identity
        guard let ready = task.ready, outboxQueues[identity]?.origin == task.source.origin,
            outboxQueues[identity]?.putBack(ready) == true
        else { return }
        outboxQueues.retries.append(identity, &services.timers, now: services.now)
    }

    /// Called at the end of the turn. Starts the messages that were waiting for their predecessor
    /// to complete.
    func advanceFreedOutboxes() {
        for identity in groupOrder.takeFreedOutboxes() { advanceOutbox(identity) }
    }

    func retryOutboxes() {
        let retries = outboxQueues.retries.takeDue(&services.timers, now: services.now)
        for identity in retries {
            outboxQueues[identity]?.resume()
            advanceOutbox(identity)
        }
    }

    /// Reports to the outbox's range that the message is complete. Until the range has applied
    /// this, the message occupies a slot in the outbox's window.
    func outboxFinished(_ task: OutboxTask) {
        var command = OutboxDoneCommand(
            tenant: task.publisher.tenant,
            items: [
                OutboxDoneCommand.Item(
                    clientID: task.publisher.clientID, sequences: [task.source.sequence])
            ], isQueueFull: task.isQueueFull,
            origin: task.source.origin)
        command.outcome = task.keyedOutcome
        let isAccepted = services.propose(
            .inbox, InboxKeys.routingKey(task.publisher), .outboxDone(task)
        ) { InboxCommand.outboxDone(command).encode(into: &$0) }
        if !isAccepted { services.retryLater { [self] in outboxFinished(task) } }
    }

    func outboxDoneCompleted(_ task: OutboxTask, _ status: CompletionStatus) {
        // A command that was proposed still reaches its range, so it needs no retry.
        if status == .unavailable { services.retryLater { [self] in outboxFinished(task) } }
        if status == .done, task.isQueueFull {
            outboxQueues[task.source.identity]?.queueFull.remove(task.source.sequence)
        }
    }

    /// Until the node registry arrives, a process that has started assumes the oldest version.
    var knowsActiveVersion: Bool {
        if sendBuffer.versions.active == sendBuffer.versions.supported.newest {
            return true
        }
        if services.options.isClustered { return host.isKnown }
        return services.options.versions == nil || host.nodeRegistry.activeVersion != nil
    }
}

extension PublishOutcome {
    /// What `OutboxDoneCommand.outcome` says of it.
    fileprivate var keyedState: KeyedPublishState? {
        switch self {
        case .success: .delivered
        case .noMatchingSubscribers: .noMatchingSubscribers
        case .dropped: .dropped
        case .queueFull, .refused, .unknown: nil
        }
    }
}
