import Base
import Inbox
import KV
import MQTT
import Policy

/// Puts the messages that members have given back into their groups' inboxes.
extension PublishRouter {
    var returningGroupCount: Int { groupReturns.groupCount }
    var hasTooManyReturns: Bool { groupReturns.isOverLimit }

    /// The threshold of `hasTooManyReturns`, which tests lower.
    var returnBytesMax: Int {
        get { groupReturns.bytesMax }
        set { groupReturns.bytesMax = newValue }
    }

    func returnToGroup(_ task: GroupReturn) {
        services.metrics.groupReturns &+= 1
        sendReturns(groupReturns.append(task))
    }

    private func finish(_ task: GroupReturn, of queue: GroupReturnQueue) {
        groupReturns.finish(task, of: queue)
        if let completion = task.step?.finishOne() { services.propose(completion) }
    }

    /// Sends as many returned messages as the group's inbox may take now.
    func sendReturns(_ queue: GroupReturnQueue) {
        guard queue.beginRound() else { return }
        while let task = queue.next() {
            if !put(task) { finish(task, of: queue) }
        }
        groupReturns.removeIfDone(queue)
    }

    /// Stores a returned message in its group's inbox. Returns false if the message was dropped, in
    /// which case no response follows.
    private func put(_ task: GroupReturn) -> Bool {
        if task.step?.dropsMessage(for: task.group.clientID) == true { return false }
        var message = Message(
            record: task.record.bytes, tenant: TenantSlot(0), block: task.record)
        guard let tenant = services.tenants.register(tenantOf: message) else { return false }
        message.tenant = tenant
        if message.qos == .exactlyOnce, task.source == nil {
            task.source = OutboxSource(
                identity: services.random.next(), origin: services.epoch.rawValue, sequence: 1)
        }
        let origin = PublishOrigin.group(task)
        var progress = FanOutProgress(origin: origin, waits: true)
        let tag = MemberTag(returning: message.publisherHash, to: task.group.clientID)
        storeForGroup(&message, task.group.clientID, origin, &progress, tag: tag)
        return progress.tracker != nil
    }

    /// Call it if the insert of a publish has found no inbox for its group.
    @inline(never)
    func foundNoGroup(_ tracker: TrackerRef) {
        guard case .group(let task) = trackers[tracker].pointee.origin else { return }
        task.step?.recordEnd(of: task.group.clientID)
    }

    /// Handles the outcome of returning a message to its group.
    func finishReturn(_ task: GroupReturn, _ outcome: PublishOutcome) {
        guard let queue = groupReturns[task.group] else { return }
        switch outcome {
        case .success, .noMatchingSubscribers, .dropped, .queueFull, .refused(.quotaExceeded):
            finish(task, of: queue)
        // After an unknown outcome the message may already be stored. QoS 1 allows the duplicate,
        // and QoS 2 has a source.
        case .refused, .unknown: if queue.refuse(task) { retryReturns(queue) }
        }
        sendReturns(queue)
    }

    private func retryReturns(_ queue: GroupReturnQueue) {
        services.retryLater { [self] in
            queue.retry(isUrgent: hasTooManyReturns) ? sendReturns(queue) : retryReturns(queue)
        }
    }
}
