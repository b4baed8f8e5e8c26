import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy
import Retain

/// Incoming retained messages. A message is first committed in its range and then matched against
/// subscriptions. Every subscriber therefore sees the latest message, either by replay or live.
///
/// A publisher's retained messages are proposed without waiting for each other, because a lane
/// applies them in order. Their results may arrive in any order. `RetainedOrder` orders the
/// fan-outs of different publishers.
extension PublishRouter {
    /// Commits a retained message that has just joined its line.
    @inline(never)
    func retain(_ message: inout Message, _ publish: WaitingPublish, isRepeated: Bool = false) {
        let task = RetainTask(publish, isRepeated: isRepeated)
        let topicKey = retained.topicKey(message.topicName, message.tenant)
        let previous = retained.order.add(publish, topicKey: topicKey)
        awaitsWorkers = true
        if case .outbox(let outbox) = task.origin, outbox.ready?.isOvertaken == true, !task.isWill {
            // The range may have forgotten the outbox, and would then replace a newer message.
            MessageRecord.setRetainVersion(1, in: task.record.mutableBytes)
            return endCommit(task, isRouted: true)
        }
        let tenant = services.tenants.name(of: message.tenant)
        let topic = [UInt8](message.topicName)
        let (record, origin, source) = (task.record, task.origin, task.origin.outboxSource)
        let expiry = message.remainingSeconds(services.messageTime)
        let isStatistic = ReservedTopics.isBrokerStatistic(topic)
        var command = RetainCommandEncoder(author: isStatistic ? .unknown : retained.author)
        var will: WillCondition?
        if case .outbox(let outbox) = origin, let endedAt = outbox.connectionEndedAt {
            MessageRecord.markAsWill(record.mutableBytes)
            will = WillCondition(
                publisherHash: message.publisherHash, endedAt: endedAt,
                dispatchedAt: message.publishedAt)
        } else if host.isClustered, source == nil, let reading = services.input.reading,
            services.sessions.wills.isRetained(on: topic, by: services.sessions[reading])
        {
            will = WillCondition(statusOf: message.publisherHash, at: message.publishedAt)
        }
        let isLarge = message.payload.count >= services.largeBytesMin
        if message.payload.isEmpty {
            command.clear(tenant: tenant, topic: topic, source: source, will: will)
        } else {
            if nodeLoad.isDiskFull,
                !services.mayRetainOnFullDisk(task, message.qos, isStatistic: isStatistic)
            {
                return retainRefused(task, .diskFull)
            }
            if !isStatistic {
                if !isRepeated, let resource = exceedsRetainRate(record.count, message.tenant) {
                    task.exhausted = resource
                    reportExhausted(resource, task)
                    retainRefused(task, .retainRefused)
                    return
                }
                reserveRetained(task, after: previous)
            }
            command.set(
                tenant: tenant, topic: topic, record: RawSpan(_unsafeBytes: record.bytes),
                expirySeconds: expiry ?? RetainCommandEncoder.never,
                topicsMax: task.exhausted == .totalRetainTopics || task.isOnFullDisk ? 0 : .max,
                bytesMax: task.exhausted == .totalRetainMessageSpaceBytes ? 0 : .max,
                source: source, will: will,
                isCopy: task.isCopy && sendBuffer.versions.active.marksCopiedRetained,
                omitsRecord: isLarge)
        }
        let key = RetainKeys.routingKey(tenant: tenant, topic: topic)
        propose(task, key, isLarge: isLarge) { $0.append(command.writer.bytes) }
    }

    /// A large record follows what `write` appends.
    @inline(__always)
    private func propose(
        _ task: RetainTask, _ key: [UInt8], isLarge: Bool, _ write: (inout ByteWriter) -> Void
    ) {
        let accepted =
            isLarge
            ? services.propose(
                .retain, key, .retain(task), record: LargeRecord(sharing: task.record), head: write,
                tail: { _ in })
            : services.propose(.retain, key, .retain(task), write)
        if !accepted {
            task.releaseQuota(&services.tenants)
            retainRefused(task, .storeError)
        }
    }

    /// Meters a retained message. Returns the exhausted rate limit, if any.
    private func exceedsRetainRate(_ size: Int, _ tenant: TenantSlot) -> ResourceType? {
        guard services.take(.totalRetainedMessagesPerSeconds, 1, tenant) else {
            return .totalRetainedMessagesPerSeconds
        }
        guard services.take(.totalRetainedBytesPerSecond, size, tenant) else {
            return .totalRetainedBytesPerSecond
        }
        return nil
    }

    /// Reserves quota for a retained message until its range has accounted for it. If the quota is
    /// exhausted, the message may only replace an existing retained message on its topic that is at
    /// least as large.
    private func reserveRetained(_ task: RetainTask, after previous: WaitingPublish?) {
        let tenant = services.tenants[task.tenant]
        // The message takes the place of the one before it, which has its own reservation.
        let replaced = previous?.coveredBytes
        if tenant.pointee.settings.totalRetainTopics != 0, replaced == nil {
            if services.take(.totalRetainTopics, 1, task.tenant) {
                task.reservedTopics = 1
            } else {
                task.exhausted = .totalRetainTopics
            }
        }
        let growth = task.record.count - (replaced ?? 0)
        if tenant.pointee.settings.totalRetainMessageSpaceBytes != 0, growth > 0 {
            if services.take(.totalRetainMessageSpaceBytes, growth, task.tenant) {
                task.reservedBytes = growth
            } else {
                task.exhausted = task.exhausted ?? .totalRetainMessageSpaceBytes
            }
        }
        if task.exhausted == nil, !task.isOnFullDisk {
            // Nobody repeats a will, and without it a device's status would stay "online".
            let isSmallWill = task.isWill && task.record.count <= WorkerLimits.resumedWillBytesMax
            if growth > 0, !isSmallWill, !services.backlogAllowance(task.tenant).hasDiskSpace {
                task.exhausted = .totalRetainMessageSpaceBytes
            } else if replaced == nil, !services.mayGrow(task.tenant) {
                task.exhausted = .totalRetainTopics
            }
            task.isShareExhausted = task.exhausted != nil
        }
        guard task.exhausted == nil, !task.isOnFullDisk else { return }
        task.publish.coveredBytes = task.record.count
    }

    private func reportExhausted(_ resource: ResourceType, _ task: RetainTask) {
        let message = Message(record: task.record.bytes, tenant: task.tenant, block: task.record)
        let publisher = message.publisher
        services.events.report(.outOfTenantResource, task.tenant) {
            services.record(
                task.tenant, [UInt8](publisher),
                because: task.isShareExhausted ? task.refusalCause : nil
            ) {
                .session(.outOfTenantResource(resource: resource))
            }
        }
    }

    /// Handles the result of a task's command.
    func retainDone(_ task: RetainTask, _ status: CompletionStatus, _ result: RawSpan) {
        task.releaseQuota(&services.tenants)
        switch status {
        case .unknown:
            reportRetainFailure(task)
            if case .outbox = task.origin {
                // Retry before any other message of the outbox. A later retry could replace a newer
                // retained message.
                finish(task.origin, .refused(.implementationSpecificError))
            } else {
                finish(task.origin, .unknown)
            }
            endCommit(task, isRouted: false)
        case .unavailable: retainRefused(task, .storeError)
        case .done:
            let first = RetainResultDecoder.results(result)?.first
            let code = first?.code ?? .malformed
            if code == .kept, case .outbox(let outbox) = task.origin {
                willOutdated(task, outbox)
            } else if code == .kept {
                finish(task.origin, .dropped)
                endCommit(task, isRouted: false)
            } else if code.isDone {
                if let first, code != .overtaken {
                    if !task.isRepeated { reportRetained(task, code) }
                    retained.orderCommit(task, first)
                }
                MessageRecord.setRetainVersion(first?.version ?? 0, in: task.record.mutableBytes)
                let isRouted = !task.isRetainOnly
                if !isRouted { finish(task.origin, .noMatchingSubscribers) }
                if isRouted, let bucket = first?.willBucket {
                    task.replacedWill = (bucket, services.now + WorkerLimits.replacedWillTimeMax)
                    return queryReplacedWill(task)
                }
                endCommit(task, isRouted: isRouted)
            } else if task.isOnFullDisk, code == .topicsFull {
                retainRefused(task, .diskFull)
            } else {
                if let resource = task.exhausted { reportExhausted(resource, task) }
                retainRefused(task, .retainRefused)
            }
        }
    }

    func receiveRetainedOrder(_ body: RawSpan) {
        retained.receive(body)
        awaitsWorkers = true
    }

    /// Called when the node registry has changed.
    func learnRetainedWriters() { retained.learnWriters() }

    /// Commits a message again that has yielded, and is now first in its line. Returns false if a
    /// later message of the line has the same topic, because that one must stay in the store.
    func repeatCommit(of publish: WaitingPublish, _ message: inout Message) -> Bool {
        let topicKey = publish.place.topicKey
        let isReplaced = publish.line.contains {
            $0 !== publish && $0.place.topicKey == topicKey && $0.place.version != 0
        }
        if isReplaced { return false }
        MessageRecord.setRetainVersion(0, in: publish.record.mutableBytes)
        retain(&message, publish, isRepeated: true)
        return true
    }

    /// Asks whether the will that a message has replaced has reached its subscribers. If the
    /// message overtook it, they would end up with the will, and the store with the message.
    func queryReplacedWill(_ task: RetainTask) {
        // The query also counts a later will of that client, which waits for this message.
        guard let (bucket, deadline) = task.replacedWill, services.now < deadline,
            !retained.order.isReplaced(task.publish)
        else {
            return endCommit(task, isRouted: true)
        }
        let query = InboxQuery.pendingWills(
            tenant: services.tenants.name(of: task.tenant), bucket: bucket)
        let retry = { [self] in services.retryLater { [self] in queryReplacedWill(task) } }
        let isSent =
            client.canRetryQuery
            && services.sendQuery(.inbox, InboxKeys.bucketStart(bucket), query.encoded) { [self] in
                let isDue = OutboxOutcome.decode(response: $1.array) == .willsPublished
                isDue ? endCommit(task, isRouted: true) : retry()
            }
        if !isSent { retry() }
    }

    /// Drops a will whose topic has a newer retained message, so that subscribers agree with the
    /// store.
    private func willOutdated(_ task: RetainTask, _ outbox: OutboxTask) {
        let message = Message(record: task.record.bytes, tenant: task.tenant)
        let (topic, qos) = (message.topicText, Int(message.qos.rawValue))
        let cause = EventCause("the will's topic has a newer retained message")
        let reason = DropReason.willSuppressed
        services.countDrop(reason, kind: .willDistError, task.tenant) {
            services.record(task.tenant, outbox.publisher.clientID, because: cause) {
                .publish(.willDistError(topic: topic, qos: qos, reason: reason.name))
            }
        }
        endCommit(task, isRouted: false)
        finishOutbox(outbox, .noMatchingSubscribers)
        outboxFannedOut(outbox)
    }

    /// Handles a message that cannot be retained because a quota is exceeded or the disk is full.
    /// If no publisher waits for it, or it was already acknowledged, it is still delivered but not
    /// retained. Otherwise the publisher gets an error and the message has no effect.
    private func retainRefused(_ task: RetainTask, _ reason: DropReason) {
        let message = Message(record: task.record.bytes, tenant: task.tenant, block: task.record)
        let topic = message.topicText
        let isRefused = reason != .storeError
        let kind: EventKind = isRefused ? .retainedDropped : .msgRetainedError
        let cause = reason == .retainRefused ? task.refusalCause : nil
        services.countDrop(reason, kind: kind, task.tenant, client: message.publisherHash) {
            services.record(task.tenant, [UInt8](message.publisher), because: cause) {
                isRefused
                    ? .session(.retainedDropped(topic: topic, reason: reason))
                    : .retain(
                        .msgRetainedError(
                            topic: topic, isWill: task.isWill, reason: reason.name))
            }
        }
        switch task.origin {
        case .none: endCommit(task, isRouted: true)
        // A source would repeat the message for as long as the quota lasts, and send no other.
        case .outbox where isRefused, .group where isRefused,
            .admin where reason == .retainRefused && task.origin.isConnector,
            .admin where isRefused && message.qos == .atMostOnce && task.origin.isConnector:
            endCommit(task, isRouted: true)
        case .outbox, .session, .batch, .group, .admin:
            finish(
                task.origin,
                .refused(isRefused ? .quotaExceeded : .implementationSpecificError))
            endCommit(task, isRouted: false)
        }
    }

    private func reportRetainFailure(_ task: RetainTask) {
        let message = Message(record: task.record.bytes, tenant: task.tenant, block: task.record)
        let topic = message.topicText
        services.events.report(.msgRetainedError, task.tenant) {
            services.record(task.tenant, [UInt8](message.publisher)) {
                .retain(
                    .msgRetainedError(
                        topic: topic, isWill: task.isWill, reason: "the outcome is unknown"))
            }
        }
    }

    private func reportRetained(_ task: RetainTask, _ code: RetainCode) {
        let message = Message(record: task.record.bytes, tenant: task.tenant, block: task.record)
        guard !ReservedTopics.isBrokerStatistic(message.topicName) else { return }
        services.metrics[.retainedSet] &+= 1
        let qos = Int(message.qos.rawValue)
        let size = message.payload.count
        let isCleared = code == .cleared || code == .absent
        let kind: EventKind = isCleared ? .retainMsgCleared : .msgRetained
        services.events.report(
            kind, task.tenant, debugMode: services.tenants.isDebugged(task.tenant)
        ) {
            let topic = message.topicText
            return services.record(task.tenant, [UInt8](message.publisher)) {
                isCleared
                    ? .retain(.retainMsgCleared(topic: topic, isWill: task.isWill))
                    : .retain(.msgRetained(topic: topic, isWill: task.isWill, qos: qos, size: size))
            }
        }
    }

    /// Ends a commit. A message that is not routed must have its outcome already.
    private func endCommit(_ task: RetainTask, isRouted: Bool) {
        if task.publish.place.version == nil {
            retained.order.recordCommit(of: task.publish, version: 0)
        }
        guard isRouted else { return settle(task.publish, as: .finished) }
        var message = task.publish.message()
        findRoutes(of: task.publish, &message)
    }
}
