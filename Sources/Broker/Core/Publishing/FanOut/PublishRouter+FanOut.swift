import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Fans out a message according to its route plan. The work is grouped by destination, never by
/// subscriber: local sessions get the message at once, each other worker gets one frame in this
/// turn's mail, and persistent sessions get one command per range.
extension PublishRouter {
    @inline(__always)
    func fanOut(_ message: inout Message, _ plan: RoutePlan, _ origin: PublishOrigin) {
        plan.isEmpty ? finishUnmatched(&message, plan, origin) : distribute(&message, plan, origin)
    }

    @inline(never)
    private func finishUnmatched(
        _ message: inout Message, _ plan: RoutePlan, _ origin: PublishOrigin
    ) {
        services.recordDisted(&message, plan, origin)
        // The broker publishes its statistics whether or not anybody subscribes.
        if !ReservedTopics.isBrokerStatistic(message.topicName) {
            services.metrics[.unmatched] &+= 1
        }
        if case .none = origin { return }
        finish(origin, .noMatchingSubscribers)
        if case .outbox(let task) = origin { outboxFannedOut(task) }
    }

    @inline(never)
    private func distribute(_ message: inout Message, _ plan: RoutePlan, _ origin: PublishOrigin) {
        let mayStore = !plan.stored.isEmpty || !plan.groups.isEmpty
        var directPublisher: SessionRef?
        // Only a connected publisher can wait for a subscriber's PUBACK instead of a commit.
        if mayStore, case .session(let ref, let serial) = origin {
            switch direct.choose(&message, plan, ref, serial: serial) {
            case .store: break
            case .direct: directPublisher = ref
            case .wait: return waitInLine(&message, plan, origin)
            }
        }
        services.recordDisted(&message, plan, origin)
        var progress = FanOutProgress(origin: origin, waits: message.qos != .atMostOnce)
        // An outbox keeps its message until the fan-out is done, also a will with QoS 0.
        if case .outbox = origin { progress.waits = true }
        progress.source = PublishSource(
            plan: plan, publisher: message.publisherHash, tenant: message.tenant)
        if services.isolation.plans.isObserving {
            services.isolation.plans.observe(message, plan, now: services.now)
            progress.topicHash = BucketHash.hash(message.topicName)
        }
        var isQueued = false
        if let directPublisher {
            direct.send(&message, from: directPublisher, &progress)
        } else if mayStore {
            if !progress.waits, case .admin = origin { progress.waits = awaitsQoS0(message) }
            switch storeForSessions(&message, plan, &progress) {
            case .refused: return
            case .queued: isQueued = true
            case .stored: break
            }
        }
        for address in plan.addresses { send(&message, plan, to: address, &progress) }
        // An outbox may repeat its message, which a clean session must get only once.
        if !plan.ownTokens.isEmpty, seenSources.take(origin),
            deliverLocal(&message, plan.ownTokens) == .later, progress.waits, !origin.isWill
        {
            endNewestFanOut(.publish(track(&progress)))
        }
        // A direct message has gone to its groups above.
        if !plan.groups.isEmpty, directPublisher == nil {
            if plan.groups.count > fanOuts.stored.groupsAbove,
                queuesGroups(&message, plan, &progress)
            {
                isQueued = true
            } else {
                shareNext(.max, from: 0, &message, plan, &progress)
            }
        }
        awaitCleanSessions(&progress)
        if progress.tracker == nil { finish(origin, .success) }
        if case .outbox(let task) = origin {
            releaseOrHoldLane(task, plan, isQueued: isQueued, isTracked: progress.tracker != nil)
        }
    }

    /// What has become of a message for the persistent sessions of its plan.
    private enum StoreOutcome {
        /// The publish has been refused, and no receiver gets the message.
        case refused
        /// The message waits to be inserted in slices; see `StoredFanOuts`.
        case queued
        /// Its inserts are proposed, if it needs any.
        case stored
    }

    /// Admits a message to the disk, and hands it to the plan's persistent sessions.
    @inline(__always)
    private func storeForSessions(
        _ message: inout Message, _ plan: RoutePlan, _ progress: inout FanOutProgress
    ) -> StoreOutcome {
        let isDiskFull = nodeLoad.isDiskFull
        if isDiskFull {
            if refusesToStore(&message, plan, progress.origin) { return .refused }
            progress.reserve = services.takeReserve(for: message, plan, progress.origin)
        } else if progress.origin.isWill {
            progress.reserve = services.takeReserve(forEarlyWill: message, plan)
        }
        guard !plan.stored.isEmpty else { return .stored }
        let isBroadcast = plan.stored.count > WorkerLimits.storedAtOnceMax
        if isBroadcast, refusesBroadcast(&message, plan, &progress) { return .refused }
        if isDiskFull, services.isDroppedOnFullDisk(message, progress) {
            dropBeforeReceivers(.diskFull, message, 1)
            return .stored
        }
        var receivers = StoredReceivers(
            plan, publisherHash: message.publisherHash,
            tenant: services.tenants.nameBytes(of: message.tenant))
        let mayNeedSlices =
            plan.stored.count > fanOuts.stored.queueAbove
            || message.payload.count >= services.largeBytesMin
        if mayNeedSlices, queuesStored(&message, plan, receivers, &progress) { return .queued }
        storeNext(.max, of: &receivers, &message, &progress)
        return .stored
    }

    /// Hands the message to the plan's groups from `first` on, at most `most` of them. Returns the
    /// index of the next group, or nil if none is left.
    @inline(__always)
    @discardableResult
    func shareNext(
        _ most: Int, from first: Int, _ message: inout Message, _ plan: RoutePlan,
        _ progress: inout FanOutProgress
    ) -> Int? {
        let limit = max(services.tenants[message.tenant].pointee.settings.groupFanoutMax, first)
        let last = min(plan.groups.count, limit)
        let end = first + min(most, last - first)
        for index in first..<end { share(&message, plan, index, progress.origin, &progress) }
        if end < last { return end }
        if plan.groups.count > limit { shareBeyondLimit(limit, &message, plan, &progress) }
        return nil
    }

    /// Makes the publish wait for the clean sessions that have just delayed it.
    @inline(__always)
    func awaitCleanSessions(_ progress: inout FanOutProgress) {
        guard let delayed = services.cleanBackpressure.takeCurrent() else { return }
        if progress.origin.isWill { return services.cleanBackpressure.seal(delayed, .nobody) }
        let tracker = track(&progress)
        services.isolation.recordDelay(
            of: trackers[tracker], services.tenants, &services.timers, now: services.now)
        services.cleanBackpressure.seal(delayed, .publish(tracker))
    }

    /// The groups' inboxes may be in different ranges, and one client may be a member of several
    /// groups. A queued message has not proposed its inserts yet. Both hold the outbox's lane.
    private func releaseOrHoldLane(
        _ task: OutboxTask, _ plan: RoutePlan, isQueued: Bool, isTracked: Bool
    ) {
        task.holdsLane =
            isTracked && plan.groups.count > 1
            && plan.groupsMayShareMember()
        if isQueued { task.holdsLane = true }
        if !task.holdsLane { outboxFannedOut(task) }
    }

    // MARK: Local sessions

    /// Delivers to the sessions of this worker that subscribe to the filters in `tokens`. Delivery
    /// is immediate, or in slices if there are many receivers.
    @discardableResult
    func deliverLocal(
        _ message: inout Message, _ tokens: UnsafeBufferPointer<UInt64>
    ) -> FanOutVerdict {
        deliverer.beginMessage()
        services.recordDelivered(message.tenant, tokens.count)
        if tokens.count == 1 {
            let subscribers = services.filters.subscribers(FilterToken(tokens[0]))
            if subscribers.count > sliceAbove {
                let verdict = sliceIfNeeded(&message, tokens, subscribers)
                if verdict != .now { return verdict }
            }
            deliverer.shareFrames(subscribers.count > 1)
            deliverer.deliverAll(&message, subscribers)
        } else {
            let verdict = deliverMerged(&message, tokens)
            if verdict != .now { return verdict }
        }
        deliverer.shareFrames(false)
        return .now
    }

    /// Delivers a message that matches several filters. A session that subscribes to more than one
    /// of them gets one copy, with the highest QoS and all subscription identifiers [MQTT-3.3.4-2]
    /// to [MQTT-3.3.4-4].
    private func deliverMerged(
        _ message: inout Message, _ tokens: UnsafeBufferPointer<UInt64>
    ) -> FanOutVerdict {
        merging.begin()
        for token in tokens {
            for subscriber in services.filters.subscribers(FilterToken(token)) {
                let session = services.sessions[subscriber.session]
                let options = SubscriptionOptions(rawValue: subscriber.options)
                if options.noLocal, session.pointee.publisherHash == message.publisherHash {
                    continue
                }
                merging.add(
                    subscriber.session, &session.pointee.merge.stamp, &session.pointee.merge.index,
                    options, subscriber.subscriptionID)
            }
        }
        if merging.count > sliceAbove {
            let verdict = sliceMergedIfNeeded(&message, tokens)
            if verdict != .now { return verdict }
        }
        deliverer.shareFrames(merging.count > 1)
        for position in 0..<merging.count {
            let entry = merging[position]
            let delivery = Delivery(
                qos: min(message.qos, entry.maximumQoS),
                retain: entry.retainAsPublished && message.retain,
                subscriptionIDs: merging.subscriptionIDs(entry))
            deliverer.deliver(&message, delivery, to: services.sessions[entry.session])
            delivery.subscriptionIDs.free()
        }
        return .now
    }

    // MARK: Other workers

    /// ```
    ///   delivery:      flags u8 (`DeliveryFlags`) | tokens u16 | token u64 ... | record
    ///   deliveryDone:  count u32: acknowledges that many deliveries, in the order sent
    /// ```
    private func send(
        _ message: inout Message, _ plan: RoutePlan, to address: PlanDestination,
        _ progress: inout FanOutProgress
    ) {
        if services.cluster.isLost(address.address.node) { return }
        let tokens = plan.otherTokens
        var first = Int(address.firstToken)
        let end = first + Int(address.tokenCount)
        while first < end {
            let next = min(end, first + Int(UInt16.max))
            // All frames of a message have the same outbox source, so only the first frame carries
            // it and is deduplicated by it.
            sendTokens(
                &message, UnsafeBufferPointer(rebasing: tokens[first..<next]), to: address.address,
                isFirst: first == Int(address.firstToken), &progress)
            first = next
        }
    }

    private func sendTokens(
        _ message: inout Message, _ tokens: UnsafeBufferPointer<UInt64>, to address: WorkerAddress,
        isFirst: Bool, _ progress: inout FanOutProgress
    ) {
        if !progress.waits, services.isCrowded(address) {
            dropBeforeReceivers(.mailboxFull, message, tokens.count)
            return
        }
        var source: OutboxSource?
        if isFirst, case .outbox(let task) = progress.origin { source = task.source }
        if source != nil || message.series != 0 {
            return sendPrefixed(&message, source, tokens, to: address, &progress)
        }
        let isAttached = services.attachIfLarge(&message, to: address)
        sendDelivery(tokens, to: address, flags: [], count: 1, &progress) {
            if !isAttached { message.appendRecord(into: &$0) }
        }
    }

    /// Sends a message from an outbox or from the API.
    @inline(never)
    private func sendPrefixed(
        _ message: inout Message, _ source: OutboxSource?, _ tokens: UnsafeBufferPointer<UInt64>,
        to address: WorkerAddress, _ progress: inout FanOutProgress
    ) {
        var flags: DeliveryFlags = source == nil ? [] : .hasSource
        if message.series != 0 { flags.insert(.hasSeries) }
        let isAttached = services.attachIfLarge(&message, to: address)
        sendDelivery(tokens, to: address, flags: flags, count: 1, &progress) {
            source?.encode(into: &$0)
            if flags.contains(.hasSeries) { $0.append(bigEndian: message.series) }
            if !isAttached { message.appendRecord(into: &$0) }
        }
    }

    /// Sends one mail frame for `count` messages. `write` appends the bytes that follow the tokens.
    /// `message` is returned to its shared group if the destination node dies before acknowledging.
    @inline(__always)
    func sendDelivery(
        _ tokens: UnsafeBufferPointer<UInt64>, to address: WorkerAddress, flags: DeliveryFlags,
        count: Int,
        _ progress: inout FanOutProgress, returning message: GroupReturn? = nil,
        _ write: (inout ByteWriter) -> Void
    ) {
        services.metrics[.deliveriesSent] &+= UInt64(count)
        let block = sendBuffer.block(to: address)
        let start = block.bytes.count
        block.bytes.append(bigEndian: UInt32(0))
        block.bytes.append(MessageKind.delivery.rawValue)
        block.bytes.append((progress.waits ? flags.union(.acknowledge) : flags).rawValue)
        block.bytes.append(bigEndian: UInt16(truncatingIfNeeded: tokens.count))
        for token in tokens { block.bytes.append(bigEndian: token) }
        write(&block.bytes)
        let size = block.bytes.count - start - 4
        block.bytes.patch(bigEndian: UInt32(size), at: start)
        block.hasDeliveries = true
        block.uncheckedBytesLeft &-= size
        if block.uncheckedBytesLeft < 0 { services.pauseIfMailBehind(block, size: size) }
        guard progress.waits else { return }
        if let message {
            awaited.append(track(&progress), to: address, returning: message)
        } else {
            awaited.append(track(&progress, count), to: address, count)
        }
    }

    /// Counts and reports a message that is dropped before it reaches its receivers, such as QoS 0
    /// for a worker that is not keeping up.
    func dropBeforeReceivers(
        _ reason: DropReason, _ message: borrowing Message, _ count: Int,
        because cause: EventCause? = nil
    ) {
        let name = message.topicName
        let qos = Int(message.qos.rawValue)
        let publisher = message.publisher
        let tenant = message.tenant
        let client = message.publisherHash
        services.countDrop(reason, kind: .messageDropped, tenant, count: count, client: client) {
            let topic = String(decoding: name, as: UTF8.self)
            return services.record(tenant, [UInt8](publisher), because: cause) {
                .session(.messageDropped(topic: topic, qos: qos, reason: reason))
            }
        }
    }

    /// Returns the tenant of these filters in this worker's filter table, or nil if none of them
    /// has a subscriber left.
    func tenant(ofTokens tokens: UnsafeBufferPointer<UInt64>) -> TenantSlot? {
        for token in tokens {
            if let tenant = services.filters.tenant(of: FilterToken(token)) {
                return TenantSlot(Int32(bitPattern: tenant))
            }
        }
        return nil
    }

    /// `attached` is the record, if the frame ends without it.
    func receiveDelivery(_ body: RawSpan, attached: SharedBlock? = nil, from sender: WorkerAddress)
    {
        var reader = ByteReader(body)
        do throws(ByteShortage) {
            let flags = DeliveryFlags(rawValue: try reader.readUInt8(body))
            let count = Int(try reader.readUInt16(body))
            let tokens = try reader.take(count * 8)
            services.metrics[.deliveriesReceived] &+= 1
            if flags.contains(.groupMember), count == 1 {
                let token = body.unsafeLoadUnaligned(
                    fromByteOffset: Int(tokens.offset), as: UInt64.self)
                try receiveSharedDelivery(
                    body, &reader, UInt64(bigEndian: token), attached,
                    isAwaited: flags.contains(.acknowledge), from: sender)
                return
            }
            var isNew = true
            if flags.contains(.hasSource) {
                isNew = seenSources.take(try OutboxSource(body, &reader))
            }
            if !isNew {
                if flags.contains(.acknowledge) { awaited.countReceived(from: sender) }
                return
            }
            var series: UInt16 = 0
            if !flags.contains(.batch), flags.contains(.hasSeries) {
                series = try reader.readUInt16(body)
            }
            let bytes = body.borrowedBytes
            let rest = attached?.bytes ?? UnsafeRawBufferPointer(rebasing: bytes[reader.offset...])
            if !flags.contains(.batch) {
                try checkRecord(RawSpan(_unsafeBytes: rest), from: sender)
            }
            withTokens(bytes, tokens, count) {
                receive(rest, attached, flags, series: series, $0, from: sender)
            }
        } catch {
            services.metrics[.damagedFrames] &+= 1
        }
    }

    /// Validates a record from another node. A record that this process wrote needs no validation.
    func checkRecord(_ bytes: RawSpan, from sender: WorkerAddress) throws(ByteShortage) {
        if sender.node != services.address.node, !Message.isRecord(bytes) { throw ByteShortage() }
    }

    private func receive(
        _ rest: UnsafeRawBufferPointer, _ block: SharedBlock?, _ flags: DeliveryFlags,
        series: UInt16, _ tokens: UnsafeBufferPointer<UInt64>, from sender: WorkerAddress
    ) {
        let isAwaited = flags.contains(.acknowledge)
        if flags.contains(.batch) {
            let isOwn = sender.node == services.address.node
            guard
                let batch = isOwn ? EncodedPublishBatch(rest) : EncodedPublishBatch(foreign: rest),
                !tokens.isEmpty
            else {
                services.metrics[.damagedFrames] &+= 1
                return
            }
            return receiveBatch(batch, tokens, isAwaited: isAwaited, from: sender)
        }
        var verdict = FanOutVerdict.now
        if let tenant = tenant(ofTokens: tokens) {
            var message = Message(record: rest, tenant: tenant, block: block)
            message.series = series
            verdict = deliverLocal(&message, tokens)
        }
        if isAwaited { acknowledgeDelivery(verdict, to: sender) }
    }

    func acknowledgeDelivery(_ verdict: FanOutVerdict, to sender: WorkerAddress) {
        if verdict == .later {
            endNewestFanOut(deferResponse(to: sender))
        } else if let delayed = services.cleanBackpressure.takeCurrent() {
            services.cleanBackpressure.seal(delayed, deferResponse(to: sender))
        } else {
            awaited.countReceived(from: sender)
        }
    }

    private func withTokens(
        _ bytes: UnsafeRawBufferPointer, _ range: ByteRange, _ count: Int,
        _ body: (UnsafeBufferPointer<UInt64>) -> Void
    ) {
        withUnsafeTemporaryAllocation(of: UInt64.self, capacity: count) { tokens in
            for index in 0..<count {
                tokens[index] = UInt64(
                    bigEndian: bytes.loadUnaligned(
                        fromByteOffset: Int(range.offset) + index * 8, as: UInt64.self))
            }
            body(UnsafeBufferPointer(tokens))
        }
    }

    /// Called at the end of the turn. Reports to each sender how many of its deliveries have
    /// reached their sessions' queues.
    func sendDeliveryDone() {
        awaited.forEachReceived { position, count in
            sendBuffer.send(.deliveryDone, to: position) { $0.append(bigEndian: count) }
        }
    }

    func receiveDeliveryDone(_ body: RawSpan, from sender: WorkerAddress) {
        var reader = ByteReader(body)
        guard let count = try? reader.readUInt32(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        for _ in 0..<count {
            guard let tracker = awaited.removeFirst(from: sender) else { return }
            fanOutLegDone(tracker)
        }
    }

    // MARK: Tracking responses

    /// Makes the publish wait for `count` more responses from a receiver group. Creates the tracker
    /// on first use.
    func track(_ progress: inout FanOutProgress, _ count: Int = 1) -> TrackerRef {
        if let tracker = progress.tracker {
            trackers.addLegs(count, to: tracker)
            return tracker
        }
        let tracker = trackers.open(progress.origin, progress.source, legs: count)
        progress.tracker = tracker
        return tracker
    }

    func fanOutLegDone(_ tracker: TrackerRef) {
        guard let done = trackers.finishLeg(of: tracker) else { return }
        if done.delayedPlan != 0 {
            services.isolation.plans.endDelay(done.delayedPlan, now: services.now)
        }
        // Once others have moved on, a backlog that grew offline must not delay them on its return.
        if done.missedBy != 0, let full = services.isolation.takeBypassed(by: done),
            !services.isolation.budgets.isSpent(full.key, now: services.now)
        {
            _ = charge(full.key, clientID: full.clientID, hasBudget: false)
        }
        if direct.awaitsOutcomes { direct.recordOutcome(of: done) }
        finish(done.origin, done.outcome)
    }

    /// Records that a receiver group failed to store the message. The publish must not be
    /// acknowledged as successful.
    func fanOutLegFailed(_ tracker: TrackerRef, _ outcome: PublishOutcome) {
        trackers.recordLegFailure(outcome, of: tracker)
        fanOutLegDone(tracker)
    }

    /// Sends the acknowledgements that are no longer delayed by any queue. Called at the end of the
    /// turn.
    func sendDueAcknowledgements() {
        while services.cleanBackpressure.hasDue {
            for acknowledgement in services.cleanBackpressure.takeDue() {
                endFanOut(acknowledgement.end)
            }
        }
    }

    /// Stops waiting for the deliveries that a node's process has not acknowledged. It never will,
    /// and its sessions are gone. Shared-group messages that may go to another member are returned
    /// to their groups.
    func forgetDeliveries(of node: NodeID) {
        let lost = awaited.removeAll(from: node) + deferred.removeAll(to: node)
        services.metrics[.deliveriesLost] &+= UInt64(
            lost.count { $0.tracker != departures.roundTracker })
        for block in sendBuffer.blocks where block.address.node == node {
            block.hasDeliveries = false
        }
        client.unlogged.forget(node, now: services.now)
        groupOrder.forgetMembers(of: node)
        retained.forgetWriters(of: node)
        direct.forgetLegs(to: node)
        for one in lost {
            if let message = one.message { returnToGroup(message, of: one.tracker) }
            fanOutLegDone(one.tracker)
        }
    }
}

/// Flags that describe the body of a `MessageKind.delivery` frame.
struct DeliveryFlags: OptionSet {
    let rawValue: UInt8
    static let acknowledge = DeliveryFlags(rawValue: 1)
    /// The delivery is for one member of a shared group; see PublishRouter+Share.
    static let groupMember = DeliveryFlags(rawValue: 2)
    /// The delivery holds a batch of messages; see `PublishRouter+PublishBatch`.
    static let batch = DeliveryFlags(rawValue: 4)
    /// An `OutboxSource` precedes the record.
    static let hasSource = DeliveryFlags(rawValue: 8)
    /// A `PublishSeries` u16 precedes the record.
    static let hasSeries = DeliveryFlags(rawValue: 16)
}

/// The fan-out state of a publish: whether it waits for its receiver groups, and its tracker once a
/// response is pending.
struct FanOutProgress {
    let origin: PublishOrigin
    /// True for QoS 1 and 2: every receiver group must respond.
    var waits: Bool
    /// Whether the tenant has space for all stored copies; nil until the first are proposed.
    var hasSpace: Bool?
    var reserve = ReserveUse.unused
    var tracker: TrackerRef?
    var source: PublishSource?
    /// Set while some publish is delayed: a subscriber that may not read the topic is no witness.
    var topicHash: UInt64 = 0

    init(origin: PublishOrigin, waits: Bool) {
        self.origin = origin
        self.waits = waits
    }
}
