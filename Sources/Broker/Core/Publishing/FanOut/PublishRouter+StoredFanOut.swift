import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Hands a message to the persistent sessions of its plan, at once or in slices, and to its shared
/// groups in slices. See `StoredFanOuts`.
extension PublishRouter {
    func hasStoredFanOuts(queuedBy moment: Instant) -> Bool {
        fanOuts.stored.hasMessages(queuedBy: moment)
    }

    /// Continues the large messages whose last step has been committed.
    func reviewCommitting() {
        fanOuts.stored.reviewCommitting(client, now: services.now) {
            services.port.mailInTransit(to: $0) + sendBuffer.block(to: $0).bytes.count
        }
        awaitCommitting()
    }

    private func awaitCommitting() {
        guard fanOuts.stored.hasCommitting else { return }
        services.reviewLargeRecords(by: services.now + LargeMemory.pollInterval)
    }

    /// Proposes the inserts for the next receivers, at most `most`. Returns their number.
    /// Sinks do not count: they get their own inserts, always as QoS 1 and beyond fan-out limits.
    @discardableResult
    func storeNext(
        _ most: Int, of receivers: inout StoredReceivers, _ message: inout Message,
        _ progress: inout FanOutProgress
    ) -> Int {
        var list = receiverList
        receiverList = []
        let count = collect(most, of: &receivers, into: &list, &message, &progress)
        store(&message, list, progress.origin.outboxSource, &progress)
        if list.count <= WorkerLimits.keptReceiversMax {
            list.removeAll(keepingCapacity: true)
            receiverList = list
        }
        return count
    }

    /// Does the work of `storeNext`, but leaves the sessions' inserts to the caller.
    @inline(__always)
    private func collect(
        _ most: Int, of receivers: inout StoredReceivers, into list: inout [StoredReceiver],
        _ message: inout Message, _ progress: inout FanOutProgress
    ) -> Int {
        while list.count < most, let receiver = receivers.next() {
            let id = receiver.clientID
            guard QueueRole(id).isPartitioned else {
                list.append(receiver)
                continue
            }
            guard SinkQueueID.takes(id, topic: message.topicName, publisher: message.publisher)
            else { continue }
            guard progress.waits || !nodeLoad.isDiskFull else {
                dropBeforeReceivers(.diskFull, message, 1)
                continue
            }
            var terms = insertTerms(message.tenant, progress)
                .forSink(receiver, canHoldPublisher: progress.origin.canBeHeld(services.sessions))
            if receiver.incarnation == 0, QueueRole(id).livesWithTenant {
                guard let own = allTenantsSinks.terms(terms, forQueue: id) else { continue }
                terms = own
            }
            services.metrics.storedOut &+= 1
            inserts.begin(
                tenant: services.tenants.name(of: message.tenant),
                source: progress.origin.outboxSource,
                expiry: message.remainingSeconds(services.messageTime), terms: terms)
            inserts.refer(to: services.largeRecord(of: &message))
            inserts.add(receiver, DeliveryOptions(qos: 1), message, by: client)
            inserts.forEach {
                propose($0, message.tenant, &progress, returning: nil, round: nil)
            }
        }
        let count = list.count
        if count > 1, progress.hasSpace == nil {
            progress.hasSpace = hasSpace(for: message, receivers.routeCount)
        }
        limitFanOut(&list, message)
        services.metrics.storedOut &+= UInt64(list.count)
        return count
    }

    /// Judges a fan-out as a whole, because usage is known only after its commands are applied.
    private func hasSpace(for message: borrowing Message, _ receivers: Int) -> Bool {
        let slice = fanOuts.stored.slice(payloadBytes: message.payload.count)
        let commands =
            client.map[.inbox].count * (receivers / slice + 1) + receivers
            / InboxLimits.receiversPerCommandMax
        return services.backlogAllowance(message.tenant).fits(
            size: message.recordSize, receivers: receivers, commands: commands)
    }

    /// Queues the message if it must be inserted in slices, or behind such a message. Until its
    /// last slice, its connection is paused, and its publisher's will and next connection wait.
    @inline(never)
    func queuesStored(
        _ message: inout Message, _ plan: RoutePlan, _ receivers: StoredReceivers,
        _ progress: inout FanOutProgress
    ) -> Bool {
        let key = fanOuts.stored.key(for: message, services.hash)
        let size = message.payload.count
        let routes = plan.stored.count
        let isLarge = fanOuts.stored.isLarge(
            size: size, routes: routes, ranges: client.map[.inbox].count)
        let retainedTopic = QueuedRetained.topic(of: &message, services.hash)
        let isPaced = fanOuts.stored.mustQueue(
            key, routes: routes, payloadBytes: size, isLarge: isLarge)
        guard joinsQueue(progress.origin, isPaced: isPaced, retainedTopic) else { return false }
        if progress.waits { _ = track(&progress) }
        let task = StoredFanOut(&message, plan, receivers, progress, isLarge: isLarge)
        enqueue(task, key, retainedTopic: retainedTopic)
        return true
    }

    /// Like `queuesStored`, for the plan's shared groups.
    @inline(never)
    func queuesGroups(
        _ message: inout Message, _ plan: RoutePlan, _ progress: inout FanOutProgress
    ) -> Bool {
        let key = fanOuts.stored.key(for: message, services.hash)
        let groups = plan.groups.count
        let isLarge = groups > fanOuts.stored.groupSlice(size: message.recordSize)
        let retainedTopic = QueuedRetained.topic(of: &message, services.hash)
        let isPaced = fanOuts.stored.mustQueue(
            key, routes: groups, payloadBytes: 0, isLarge: isLarge)
        guard joinsQueue(progress.origin, isPaced: isPaced, retainedTopic) else { return false }
        // The slices that `enqueue` may run must not take this delay for their own.
        awaitCleanSessions(&progress)
        if progress.waits { _ = track(&progress) }
        let receivers = StoredReceivers(
            plan, publisherHash: message.publisherHash,
            tenant: services.tenants.nameBytes(of: message.tenant))
        let task = StoredFanOut(&message, plan, receivers, progress, isLarge: false)
        task.nextGroup = 0
        enqueue(task, key, retainedTopic: retainedTopic)
        return true
    }

    /// A will is not paced, because its client's next connection waits for it. It still follows a
    /// queued retained message of its topic, or subscribers would end with the older value.
    private func joinsQueue(_ origin: PublishOrigin, isPaced: Bool, _ retainedTopic: UInt64?)
        -> Bool
    {
        isPaced && !origin.isWill || fanOuts.stored.retained.contains(retainedTopic)
    }

    private func enqueue(_ task: StoredFanOut, _ key: StoredFanOuts.Key, retainedTopic: UInt64?) {
        task.plan.retain()
        if let reading = services.input.reading,
            services.beginYield(services.sessions[reading], for: .storedFanOut)
        {
            task.publisher = services.sessions[reading].ref
        }
        let queue = fanOuts.stored.append(
            task, key, retainedTopic: retainedTopic, now: services.now)
        // Messages whose publishers cannot be paused have filled the queues.
        while fanOuts.stored.isOverLimit, queue.first !== task {
            storeSlice(of: fanOuts.stored.unblocked(queue))
        }
    }

    /// Resumes publishers and proposes slices, for the tenants whose windows have room. Returns
    /// true if more could be done at once.
    func advanceStoredFanOuts() -> Bool {
        var receiversLeft = services.options.fanOut.storedSlice
        var publishersLeft = WorkerLimits.windowResumedPerTurn
        while receiversLeft > 0, publishersLeft > 0 {
            switch fanOuts.stored.windows.next(now: services.now) {
            case nil: return false
            case .publisher(let publisher):
                publishersLeft -= 1
                services.input.waitForTurn(publisher)
            case .topic(let queue):
                if fanOuts.stored.suspendIfBlocked(queue) { continue }
                let slice = storeSlice(of: queue)
                receiversLeft -= max(slice.count, 1)
                guard queue.first != nil else { continue }
                fanOuts.stored.wait(queue, for: slice.ranges, now: services.now)
                awaitCommitting()
            }
        }
        return true
    }

    /// Proposes the next slice or step of a queue's first message. Returns the number of its
    /// receivers, and the ranges that the queue should wait for.
    @discardableResult
    private func storeSlice(of queue: StoredFanOuts.Queue) -> (count: Int, ranges: [RangeID]) {
        guard let task = queue.first else { return (0, []) }
        let record = task.record
        var message = Message(record: record.bytes, tenant: queue.tenant, block: record)
        let settings = services.tenants[queue.tenant]
        let routes = task.plan.stored.count
        // The tenant's fan-out limits apply to the whole list of receivers.
        let mayBeLimited =
            routes > settings.pointee.settings.persistentFanoutMax
            || routes > settings.pointee.settings.persistentFanoutBytesMax / record.count
        let most = mayBeLimited ? .max : fanOuts.stored.slice(payloadBytes: message.payload.count)
        var slice: (count: Int, ranges: [RangeID]) = (0, [])
        if isForeignWill(task.progress.origin), let tracker = task.progress.tracker {
            // A tracker that ended with success would remove the will from its outbox.
            trackers.recordLegFailure(.refused(.implementationSpecificError), of: tracker)
        } else if !cancel(message, task.progress.origin) {
            if let first = task.nextGroup {
                slice.count = shareSlice(of: task, from: first, &message)
            } else if task.isLarge {
                slice = storeStep(of: task, sliceSize: most, &message)
            } else {
                slice.count = storeNext(most, of: &task.receivers, &message, &task.progress)
                task.isLastSlice = slice.count < most
            }
            guard task.isLastSlice, task.steps.isEmpty else { return slice }
        }
        fanOuts.stored.removeFirst(of: queue, now: services.now)
        task.plan.release()
        if let publisher = task.publisher { services.input.waitForTurn(publisher) }
        publishesRouted(of: task.orderKey)
        if let tracker = task.progress.tracker { fanOutLegDone(tracker) }
        return slice
    }

    /// Hands a message to its next few groups, and returns their number.
    private func shareSlice(of task: StoredFanOut, from first: Int, _ message: inout Message) -> Int
    {
        let most = fanOuts.stored.groupSlice(size: task.record.count)
        let next = shareNext(most, from: first, &message, task.plan, &task.progress)
        awaitCleanSessions(&task.progress)
        task.isLastSlice = next == nil
        task.nextGroup = next ?? task.plan.groups.count
        return min(most, task.plan.groups.count - first)
    }

    /// Proposes a large message to its next few ranges.
    private func storeStep(of task: StoredFanOut, sliceSize: Int, _ message: inout Message) -> (
        count: Int, ranges: [RangeID]
    ) {
        if task.steps.isEmpty {
            var list: [StoredReceiver] = []
            let count = collect(
                sliceSize, of: &task.receivers, into: &list, &message, &task.progress)
            task.isLastSlice = count < sliceSize
            task.steps = InsertSteps(
                list, tenant: services.tenants.nameBytes(of: message.tenant), client)
            task.queueBytesMax = services.backlogAllowance(message.tenant).queueBytesMax
        }
        let step = task.steps.take(fanOuts.stored.commandsPerStep(size: task.record.count))
        store(
            &message, step.receivers, task.progress.origin.outboxSource, &task.progress,
            grantedBytes: task.queueBytesMax)
        return (step.receivers.count, step.ranges)
    }
}
