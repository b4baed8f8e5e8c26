import Base
import Dist
import KV
import MQTT
import Policy

/// Sliced delivery of messages that have too many receivers on this worker to be delivered in one
/// step.
///
/// ```
///   deliverOwn ── few receivers ──────────────────────> delivered immediately
///       └──────── more than `receiversAtOnce`, or an earlier
///                 message of the topic is unfinished ──> fan-out queue of the topic
///   endTurn: the queues share the slice in round-robin order; the PUBACK, or the
///            acknowledgement to the sending worker, follows the last receiver
/// ```
/// Each receiver costs one socket write at the end of the turn, so the slice size bounds the delay
/// for all other clients. A publisher's later messages follow in the same queue, on any topic.
/// A publisher that is far ahead of its receivers is paused. If the queued bytes exceed their
/// limit, QoS 0 is dropped and counted, while QoS 1 and 2 force the oldest queue to finish
/// immediately.
extension PublishRouter {
    // MARK: Queueing

    /// Queues the message for the subscribers of one filter if necessary. Returns `now` if the
    /// caller must deliver it immediately.
    @inline(never)
    func sliceIfNeeded(
        _ message: inout Message, _ tokens: UnsafeBufferPointer<UInt64>,
        _ subscribers: UnsafeBufferPointer<Subscriber>
    ) -> FanOutVerdict {
        let key = laneKey(message)
        let lane = fanOuts.lane(key)
        let mustWait = lane != nil || followsRetained(&message)
        guard mustWait || subscribers.count > services.options.fanOut.receiversAtOnce else {
            return .now
        }
        if let last = lane?.tasks.last?.receivers,
            last.isSame(
                subscribers, tokens, unsubscriptions: services.unsubscriptions,
                { services.sessions.generation(at: $0) })
        {
            return take(&message, key, last, sharing: true)
        }
        let receivers = FanOutReceivers(
            tokens: tokens, count: subscribers.count, unsubscriptions: services.unsubscriptions)
        for (position, subscriber) in subscribers.enumerated() {
            receivers.set(
                position, subscriber,
                generation: services.sessions.generation(at: subscriber.session))
        }
        return take(&message, key, receivers, sharing: false)
    }

    /// Like `sliceIfNeeded`, for the subscribers of several filters. The merge table holds each of
    /// them once.
    @inline(never)
    func sliceMergedIfNeeded(
        _ message: inout Message, _ tokens: UnsafeBufferPointer<UInt64>
    ) -> FanOutVerdict {
        let key = laneKey(message)
        let mustWait = fanOuts.lane(key) != nil || followsRetained(&message)
        guard mustWait || merging.count > services.options.fanOut.receiversAtOnce else {
            return .now
        }
        let receivers = FanOutReceivers(
            tokens: tokens, count: merging.count, unsubscriptions: services.unsubscriptions)
        for position in 0..<merging.count {
            let entry = merging[position]
            let options = SubscriptionOptions(
                maximumQoS: entry.maximumQoS, noLocal: false,
                retainAsPublished: entry.retainAsPublished, retainHandling: .send)
            receivers.set(
                position,
                Subscriber(
                    session: entry.session, options: options.rawValue,
                    subscriptionID: entry.identifiers.0),
                generation: services.sessions.generation(at: entry.session),
                identifiers: entry.identifierCount > 1 ? merging.subscriptionIDs(entry) : nil)
        }
        return take(&message, key, receivers, sharing: false)
    }

    private func followsRetained(_ message: inout Message) -> Bool {
        fanOuts.retained.contains(QueuedRetained.topic(of: &message, services.hash))
    }

    /// A hash collision is harmless: the colliding topics only wait for each other.
    private func laneKey(_ message: borrowing Message) -> UInt64 {
        if let earlier = fanOuts.publishers.queue(before: message) { return earlier }
        return services.hash.hash(
            message.topicName, salt: UInt64(UInt32(bitPattern: message.tenant.index)))
    }

    private func take(
        _ message: inout Message, _ key: UInt64, _ receivers: FanOutReceivers, sharing: Bool
    ) -> FanOutVerdict {
        let record = message.record()
        let size =
            record.count + WorkerLimits.fanOutTaskBytes + (sharing ? 0 : receivers.byteCount)
        if fanOuts.byteCount + size > services.options.fanOut.bytesMax {
            if message.qos == .atMostOnce {
                dropBeforeReceivers(.loopLate, message, receivers.count)
                return .dropped
            }
            while fanOuts.byteCount + size > services.options.fanOut.bytesMax,
                let lane = fanOuts.first
            {
                services.metrics.fanOutsRushed &+= 1
                while !lane.isEmpty { advance(lane, upTo: .max) }
            }
        }
        services.metrics.fanOutsSliced &+= 1
        let task = FanOutTask(&message, receivers: receivers, byteCount: size)
        let retainedTopic = QueuedRetained.topic(of: &message, services.hash)
        let lane = fanOuts.append(task, key, retainedTopic: retainedTopic)
        sliceAbove = 0
        if lane.tasks.count >= WorkerLimits.fanOutAheadMax { pauseCurrentPublisher(lane) }
        return .later
    }

    /// Pauses the publisher whose packets are being read, because it is far ahead of its receivers.
    private func pauseCurrentPublisher(_ lane: FanOutQueue) {
        guard let reading = services.input.reading else { return }
        let session = services.sessions[reading]
        guard session.pointee.phase == .live else { return }
        services.pauseInput(session, for: .fanOutQueue)
        let publisher = session.ref
        if !lane.held.contains(publisher) { lane.held.append(publisher) }
    }

    /// Sets how the most recently queued message is acknowledged after it reaches its last
    /// receiver.
    func endNewestFanOut(_ end: FanOutEnd) { fanOuts.newest?.end = end }

    // MARK: Slices

    /// Delivers one slice, shared among the fan-out queues in round-robin order. Returns true if
    /// work remains.
    func advanceFanOuts() -> Bool {
        guard !fanOuts.isEmpty else { return false }
        var left = services.options.fanOut.slice
        let part = max(
            services.options.fanOut.slice / fanOuts.count,
            min(services.options.fanOut.slice, WorkerLimits.fanOutPartMin))
        var turns = fanOuts.count
        while left > 0, turns > 0, let lane = fanOuts.next() {
            left -= advance(lane, upTo: min(left, part))
            turns -= 1
        }
        return !fanOuts.isEmpty
    }

    /// Delivers the current batch of a fan-out queue to its next receivers. Returns the number of
    /// those receivers. A blocked queue gives its turn to the one that it waits for.
    @discardableResult
    private func advance(_ lane: FanOutQueue, upTo most: Int) -> Int {
        let lane = fanOuts.unblocked(lane)
        lane.formBatch(
            messagesMax: WorkerLimits.fanOutAheadMax, bytesMax: WorkerLimits.fanOutTrainBytes)
        guard let first = lane.tasks.first else { return 0 }
        let start = lane.position
        let end = start + min(most, first.receivers.count - start)
        for number in 0..<lane.batchMessageCount { deliverSlice(lane.tasks[number], start..<end) }
        services.metrics.fanOutSlices &+= 1
        lane.position = end
        if end == first.receivers.count { finishTrain(lane) }
        return end - start
    }

    private func finishTrain(_ lane: FanOutQueue) {
        // These have waited only for the batch. With one in each turn, they would never catch up.
        let following = lane.tasks[lane.batchMessageCount...]
            .prefix {
                $0.receivers.count <= services.options.fanOut.receiversAtOnce && !$0.isBlocked
            }.count
        for task in lane.tasks[lane.batchMessageCount...].prefix(following) {
            deliverSlice(task, 0..<task.receivers.count)
        }
        let done = lane.takeCompletedBatch(following: following)
        fanOuts.finished(done, of: lane)
        if fanOuts.isEmpty { sliceAbove = services.options.fanOut.receiversAtOnce }
        for task in done {
            if task.delayed != nil, case .publish(let tracker) = task.end {
                services.isolation.recordDelay(
                    of: trackers[tracker], services.tenants, &services.timers, now: services.now)
            }
            if let delayed = task.delayed {
                services.cleanBackpressure.seal(delayed, task.end)
            } else {
                endFanOut(task.end)
            }
        }
        if !lane.held.isEmpty { resumePublishers(of: lane) }
    }

    /// Messages from other workers can keep a queue long, so a publisher also resumes once its own
    /// messages have been delivered.
    private func resumePublishers(of lane: FanOutQueue) {
        let isShort = lane.tasks.count < WorkerLimits.fanOutAheadMax
        for publisher in exchange(&lane.held, with: []) {
            guard let session = services.find(publisher) else { continue }
            if isShort || fanOuts.publishers.queue(of: session.pointee.publisherHash) == nil {
                services.resumeInput(session, from: .fanOutQueue)
            } else {
                lane.held.append(publisher)
            }
        }
    }

    func endFanOut(_ end: FanOutEnd) {
        switch end {
        case .nobody: break
        case .publish(let tracker): fanOutLegDone(tracker)
        case .worker(let address, let number):
            sendBuffer.send(.deliveryFinished, to: address) {
                $0.append(bigEndian: number)
            }
        }
    }

    private func deliverSlice(_ task: FanOutTask, _ range: Range<Int>) {
        var message = Message(
            record: task.record.bytes, tenant: task.tenant, block: task.record)
        services.cleanBackpressure.swapCurrent(with: &task.delayed)
        defer { services.cleanBackpressure.swapCurrent(with: &task.delayed) }
        deliverer.beginMessage()
        deliverer.shareFrames(true)
        let receivers = task.receivers
        let mayHaveLeft = receivers.unsubscriptions != services.unsubscriptions
        var start = range.lowerBound
        for position in range {
            let isHere = receivers.isStillSubscribed(
                at: position, mayHaveLeft: mayHaveLeft, services.sessions, services.filters)
            let identifiers = isHere ? receivers.identifiers(at: position) : nil
            if isHere, identifiers == nil { continue }
            deliverer.deliverAll(&message, receivers.subscribers(start..<position))
            start = position + 1
            if let identifiers { deliver(&message, receivers[position].subscriber, identifiers) }
        }
        deliverer.deliverAll(&message, receivers.subscribers(start..<range.upperBound))
        deliverer.shareFrames(false)
    }

    private func deliver(
        _ message: inout Message, _ subscriber: Subscriber, _ identifiers: SubscriptionIDs
    ) {
        let options = SubscriptionOptions(rawValue: subscriber.options)
        let delivery = Delivery(
            qos: min(message.qos, options.maximumQoS),
            retain: options.retainAsPublished && message.retain, subscriptionIDs: identifiers)
        deliverer.deliver(&message, delivery, to: services.sessions[subscriber.session])
    }

    // MARK: Between workers

    /// Defers the acknowledgement of another worker's delivery, so that it can be sent out of
    /// order. Earlier deliveries are acknowledged first, because the sender matches
    /// acknowledgements by counting.
    ///
    /// ```
    ///   deliveryDeferred:  number u32: the oldest unacknowledged delivery will be
    ///                      acknowledged by this number
    ///   deliveryFinished:  number u32
    /// ```
    func deferResponse(to sender: WorkerAddress) -> FanOutEnd {
        if let count = awaited.takeReceived(from: sender) {
            sendBuffer.send(.deliveryDone, to: sender) { $0.append(bigEndian: count) }
        }
        let number = deferred.nextNumber()
        sendBuffer.send(.deliveryDeferred, to: sender) { $0.append(bigEndian: number) }
        return .worker(sender, number: number)
    }

    func receiveDeliveryDeferred(_ body: RawSpan, from sender: WorkerAddress) {
        var reader = ByteReader(body)
        guard let number = try? reader.readUInt32(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        let message = awaited.firstReturn(from: sender)
        if let tracker = awaited.removeFirst(from: sender) {
            if trackers[tracker].pointee.origin.isWill { return fanOutLegDone(tracker) }
            services.isolation.recordDelay(
                of: trackers[tracker], services.tenants, &services.timers, now: services.now)
            deferred.add(LostDelivery(tracker: tracker, message: message), at: sender, number)
        }
    }

    func receiveDeliveryFinished(_ body: RawSpan, from sender: WorkerAddress) {
        var reader = ByteReader(body)
        guard let number = try? reader.readUInt32(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        if let delivery = deferred.remove(at: sender, number) { fanOutLegDone(delivery.tracker) }
    }
}

/// How a message for sessions of this worker is handled.
enum FanOutVerdict {
    /// The message is delivered immediately.
    case now
    /// The message was queued and is delivered in slices.
    case later
    /// The message was dropped because the fan-out queues are full.
    case dropped
}
