import Base
import Inbox
import KV
import MQTT
import Policy
import Retain

/// Incoming retained messages. A message is first committed in its range and then matched against
/// subscriptions. Every subscriber therefore sees the latest message, either by replay or live.
///
/// A connection's later publishes on the same topic wait for its retained message. Other topics are
/// not delayed.
extension Worker {
    /// Whether the message must wait because a retained message from the same publisher on the same
    /// topic is being committed.
    @inline(__always)
    func mustWaitForRetain(_ message: borrowing Message, _ origin: PublishOrigin) -> Bool {
        !retainOrder.isEmpty && isRetaining(message.topicName, queueKey(message, origin))
    }

    private func isRetaining(_ topic: UnsafeRawBufferPointer, _ key: RetainQueueKey) -> Bool {
        retainOrder.isCommitting(hash.hash(topic), key)
    }

    /// An outbox counts as a separate publisher: its messages are ordered only among themselves.
    @inline(__always)
    private func queueKey(
        _ message: borrowing Message, _ origin: PublishOrigin
    ) -> RetainQueueKey {
        if case .outbox = origin {
            return RetainQueueKey(publisherHash: message.publisherHash, isOutbox: true)
        }
        return RetainQueueKey(publisherHash: message.publisherHash, isOutbox: false)
    }

    /// Retains a message, or queues it behind the retained message that is being committed on its
    /// topic. Returns false if so much is in flight that the publisher must be paused.
    @discardableResult
    func retain(_ message: inout Message, _ origin: PublishOrigin) -> Bool {
        let key = queueKey(message, origin)
        let topicHash = hash.hash(message.topicName)
        if retainOrder.isCommitting(topicHash, key) {
            let record = message.record()
            record.retain()
            let parked = ParkedPublish(record: record, origin: origin, tenant: message.tenant)
            retainOrder.addWaiter(parked, topicHash, key)
        } else {
            retainOrder.beginCommit(topicHash, key)
            commitRetained(&message, origin, key, topicHash)
        }
        return retainOrder.hasRoom(key)
    }

    private func commitRetained(
        _ message: inout Message, _ origin: PublishOrigin, _ queue: RetainQueueKey,
        _ topicHash: UInt64
    ) {
        let tenant = tenants.name(of: message.tenant)
        let topic = [UInt8](message.topicName)
        let record = message.record()
        let settings = tenants[message.tenant].pointee.settings
        let expiry = message.remainingSeconds(messageTime)
        var command = RetainCommandEncoder()
        var source: OutboxSource?
        if case .outbox(let task) = origin { source = task.source }
        let task = RetainTask(
            record: record, origin: origin, queue: queue, topicHash: topicHash,
            tenant: message.tenant)
        if message.payload.isEmpty {
            command.clear(tenant: tenant, topic: topic, source: source)
        } else {
            if nodeLoad.isDiskFull, !origin.isStored {
                retainRefused(task, .diskFull)
                return
            }
            if !ReservedTopics.isBrokerStatistic(topic) {
                if let resource = exceedsRetainRate(record.count, message.tenant) {
                    task.exhausted = resource
                    reportExhausted(resource, task)
                    retainRefused(task, .retainRefused)
                    return
                }
                reserveRetained(task, settings)
            }
            command.set(
                tenant: tenant, topic: topic, record: RawSpan(_unsafeBytes: record.bytes),
                expirySeconds: expiry ?? RetainCommandEncoder.never,
                topicsMax: task.exhausted == .totalRetainTopics ? 0 : .max,
                bytesMax: task.exhausted == .totalRetainMessageSpaceBytes ? 0 : .max,
                source: source)
        }
        let key = RetainKeys.routingKey(tenant: tenant, topic: topic)
        let accepted = propose(.retain, key, .retain(task)) { $0.append(command.writer.bytes) }
        if !accepted {
            releaseRetainedQuota(task)
            retainRefused(task, .storeError)
        }
    }

    /// Meters a retained message. Returns the exhausted rate limit, if any.
    private func exceedsRetainRate(_ size: Int, _ tenant: TenantSlot) -> ResourceType? {
        guard take(.totalRetainedMessagesPerSeconds, 1, tenant) else {
            return .totalRetainedMessagesPerSeconds
        }
        guard take(.totalRetainedBytesPerSecond, size, tenant) else {
            return .totalRetainedBytesPerSecond
        }
        return nil
    }

    /// Reserves quota for a retained message until its range has accounted for it. If the quota is
    /// exhausted, the message may only replace an existing retained message on its topic that is at
    /// least as large.
    private func reserveRetained(_ task: RetainTask, _ settings: TenantSettings) {
        if settings.totalRetainTopics != 0 {
            if take(.totalRetainTopics, 1, task.tenant) {
                task.reservedTopics = 1
            } else {
                task.exhausted = .totalRetainTopics
            }
        }
        if settings.totalRetainMessageSpaceBytes != 0 {
            if take(.totalRetainMessageSpaceBytes, task.record.count, task.tenant) {
                task.reservedBytes = task.record.count
            } else {
                task.exhausted = task.exhausted ?? .totalRetainMessageSpaceBytes
            }
        }
    }

    private func releaseRetainedQuota(_ task: RetainTask) {
        tenants.giveBack(.totalRetainTopics, task.reservedTopics, task.tenant)
        tenants.giveBack(.totalRetainMessageSpaceBytes, task.reservedBytes, task.tenant)
        task.reservedTopics = 0
        task.reservedBytes = 0
    }

    private func reportExhausted(_ resource: ResourceType, _ task: RetainTask) {
        let message = Message(record: task.record.bytes, tenant: task.tenant, block: task.record)
        let publisher = message.publisher
        events.report(.outOfTenantResource, task.tenant) {
            record(task.tenant, [UInt8](publisher)) {
                .session(.outOfTenantResource(resource: resource))
            }
        }
    }

    func retainDone(_ task: RetainTask, _ status: CompletionStatus, _ result: RawSpan) {
        releaseRetainedQuota(task)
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
            advanceRetained(task)
        case .unavailable: retainRefused(task, .storeError)
        case .done:
            let first = RetainResultDecoder.results(result)?.first
            let code = first?.code ?? .malformed
            if code.isDone {
                if code != .overtaken { reportRetained(task, code) }
                MessageRecord.setRetainVersion(first?.version ?? 0, in: task.record.mutableBytes)
                if RetainOnlyPublisher.hasSent(task) {
                    finish(task.origin, .noMatchingSubscribers)
                } else {
                    routeRecord(task.record, task.tenant, task.origin)
                }
                advanceRetained(task)
            } else {
                if let resource = task.exhausted { reportExhausted(resource, task) }
                retainRefused(task, .retainRefused)
            }
        }
    }

    /// Handles a message that cannot be retained because a quota is exceeded or the disk is full.
    /// If no publisher waits for it, or it was already acknowledged, it is still delivered but not
    /// retained. Otherwise the publisher gets an error and the message has no effect.
    private func retainRefused(_ task: RetainTask, _ reason: DropReason) {
        let message = Message(record: task.record.bytes, tenant: task.tenant, block: task.record)
        let topic = message.topicText
        let isRefused = reason != .storeError
        let kind: EventKind = isRefused ? .retainedDropped : .msgRetainedError
        let cause = reason == .retainRefused ? task.exhausted?.cause : nil
        countDrop(reason, kind: kind, task.tenant, client: message.publisherHash) {
            record(task.tenant, [UInt8](message.publisher), because: cause) {
                isRefused
                    ? .session(.retainedDropped(topic: topic, reason: reason))
                    : .retain(
                        .msgRetainedError(
                            topic: topic, isWill: task.isWill, reason: reason.name))
            }
        }
        switch task.origin {
        case .none: routeRecord(task.record, task.tenant, task.origin)
        case .outbox where isRefused, .group where isRefused:
            routeRecord(task.record, task.tenant, task.origin)
        case .outbox, .session, .batch, .group, .admin:
            finish(
                task.origin,
                .refused(isRefused ? .quotaExceeded : .implementationSpecificError))
        }
        advanceRetained(task)
    }

    private func reportRetainFailure(_ task: RetainTask) {
        let message = Message(record: task.record.bytes, tenant: task.tenant, block: task.record)
        let topic = message.topicText
        events.report(.msgRetainedError, task.tenant) {
            record(task.tenant, [UInt8](message.publisher)) {
                .retain(
                    .msgRetainedError(
                        topic: topic, isWill: task.isWill, reason: "the outcome is unknown"))
            }
        }
    }

    private func reportRetained(_ task: RetainTask, _ code: RetainCode) {
        let message = Message(record: task.record.bytes, tenant: task.tenant, block: task.record)
        guard !ReservedTopics.isBrokerStatistic(message.topicName) else { return }
        metrics.retainedSet &+= 1
        let topic = message.topicText
        let qos = Int(message.qos.rawValue)
        let size = message.payload.count
        let isCleared = code == .cleared || code == .absent
        let kind: EventKind = isCleared ? .retainMsgCleared : .msgRetained
        events.report(kind, task.tenant, debugMode: tenants.isDebugged(task.tenant)) {
            record(task.tenant, [UInt8](message.publisher)) {
                isCleared
                    ? .retain(.retainMsgCleared(topic: topic, isWill: task.isWill))
                    : .retain(.msgRetained(topic: topic, isWill: task.isWill, qos: qos, size: size))
            }
        }
    }

    private func routeRecord(_ block: SharedBlock, _ tenant: TenantSlot, _ origin: PublishOrigin) {
        var message = Message(record: block.bytes, tenant: tenant, block: block)
        route(&message, origin)
    }

    /// Called when a topic's retained message is committed. Releases the publishes that waited for
    /// it, up to the next retained one.
    private func advanceRetained(_ task: RetainTask) {
        retainOrder.endCommit(task.topicHash, task.queue)
        while let parked = retainOrder.nextWaiter(task.topicHash, task.queue) {
            var message = Message(
                record: parked.record.bytes, tenant: parked.tenant, block: parked.record)
            let isRetained = message.retain
            if isRetained {
                retain(&message, parked.origin)
            } else {
                route(&message, parked.origin)
            }
            parked.record.release()
            if isRetained { break }
        }
        for publisher in retainOrder.takeResumable(task.queue) {
            withSession(publisher) { session in resumeInput(session, from: .openPublishes) }
        }
        for owner in retainOrder.removeIfEmpty(task.queue) { freeClientID(of: owner) }
    }
}
