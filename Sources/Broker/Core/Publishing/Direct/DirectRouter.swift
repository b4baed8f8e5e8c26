import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Sends a QoS 1 message straight to its persistent subscribers, and stores it only for those that
/// do not acknowledge it quickly. This is the publisher's side; `DirectDeliverer` is the other.
///
/// ```
///  publisher      this worker            queue's leader     subscriber's worker   subscriber
///      |---m1------->|-------insert---------->|-------push-------->|------m1------->|
///      |<--PUBACK----|<------result-----------|                    |<----PUBACK-----|
///      |             |<--query: connections-->|                    |                |
///      |             |<-----------------invitation---------------->|                |
///      |---m2------->|--------------------direct------------------>|------m2------->|
///      |<--PUBACK----|<--------------------done--------------------|<----PUBACK-----|
///      |---m3------->|--------------------direct------------------>|------m3------->|
///      |             |<-----------------handed back----------------| (deadline)     |
///      |             |-----insert, mark------>|-----push, mark---->| (not resent)   |
///      |<--PUBACK----|<------result-----------|<----acknowledge----|<----PUBACK-----|
/// ```
/// These rules keep a publisher's messages in order:
/// - A message goes directly only if all earlier open publishes of its connection have.
/// - The shortcut's query must follow the connection's CONNACK, any earlier will of its client, and
///   its last stored publish. The message then waits at the subscriber for the entries that the
///   query has found. Those include the publishes of earlier connections.
/// - Open messages to one queue take one way. Any other message for a queue waits in its
///   `PublishLine` until they have their responses, and so does the connection's departure.
///
/// The packets that follow a direct message to one session in the same read travel as one batch.
///
/// Owned by a `PublishRouter`. Bounded by its parts.
final class DirectRouter {
    enum Verdict {
        case store
        /// The caller must call `send`.
        case direct
        /// The message must wait in its line, which is resumed later.
        case wait
    }

    /// A queue of the current message, and the way to it.
    private struct Choice {
        let shortcut: Shortcut
        let place: PlanPlace
        let subscriptionIDs: [UInt32]
        var way: Shortcut.Way
    }

    let services: WorkerServices
    let deliverer: DirectDeliverer
    private let sendBuffer: SendBuffer
    private let limits: DirectLimits
    unowned(unsafe) var router: PublishRouter!

    let shortcuts: ShortcutTable
    var legs: DirectLegs
    /// How long this worker's stored publishes take.
    private var storeTime = AverageTime()
    /// From `choose` to `send`.
    private var choices: [Choice] = []
    private var isPatient = false
    /// Times of `DirectLimits` in the units of `LatencyMetrics.stamp`.
    private let patientPause: UInt32
    private let drain: (interval: UInt32, timeMax: UInt32)

    init(_ services: WorkerServices, _ deliverer: DirectDeliverer) {
        self.services = services
        self.deliverer = deliverer
        sendBuffer = services.sendBuffer
        limits = services.options.direct
        patientPause = LatencyMetrics.stamp(.zero + limits.patientPause)
        drain = (
            LatencyMetrics.stamp(.zero + limits.drainInterval),
            LatencyMetrics.stamp(.zero + limits.drainTimeMax)
        )
        shortcuts = ShortcutTable(services)
        legs = DirectLegs(seed: services.hash.hash(services.epoch.rawValue))
    }

    func hasLegs(of publisher: SessionRef) -> Bool { legs[publisher]?.hasLegs == true }

    /// Whether `recordOutcome` must be called.
    var awaitsOutcomes: Bool { shortcuts.queryCount > 0 || legs.hasPublishers }

    /// Called at CONNACK, and again when an earlier will has been published. All that the client ID
    /// has sent before is in its queues then.
    @inline(__always)
    func recordStart(of ref: SessionRef) {
        if !shortcuts.isEmpty || legs[ref] != nil { start(ref, pause: 0) }
    }

    /// Makes the connection's next message wait for a query, instead of being stored.
    @inline(never)
    private func start(_ ref: SessionRef, pause: UInt32) {
        legs.add(ref)
        legs.change(ref) {
            $0.storedAtQuery = shortcuts.queryCount
            $0.staleCount = .max
            $0.idleSince = LatencyMetrics.stamp(services.now) &- pause
        }
    }

    // MARK: Choosing

    /// Chooses for a client's QoS 1 or 2 publish whose plan has queues.
    @inline(never)
    func choose(_ message: inout Message, _ plan: RoutePlan, _ ref: SessionRef, serial: UInt32)
        -> Verdict
    {
        choices.removeAll(keepingCapacity: true)
        let known = legs[ref]
        let otherwise: Verdict = known?.hasLegs == true ? .wait : .store
        guard mayBypassQueues(&message, plan), let session = services.find(ref),
            session.pointee.phase == .live
        else { return otherwise }
        let earlier = session.pointee.windows.inbound.position(of: serial)
        guard earlier == Int(known?.openCount ?? 0) else {
            return known?.hasLegs == true || drains(&message, plan, ref, behind: earlier)
                ? .wait : .store
        }
        guard findShortcuts(&message, plan) else { return otherwise }
        // It has connected before this worker had a shortcut, and has no publish open.
        if known == nil { start(ref, pause: patientPause) }
        guard let publisher = known ?? legs[ref] else { return otherwise }
        let pause = LatencyMetrics.stamp(services.now) &- publisher.idleSince
        isPatient = publisher.openCount == 0 && pause >= patientPause
        if publisher.openCount > 0 { return continueRun(of: publisher, ref) ? .direct : otherwise }
        guard
            choices.allSatisfy({
                $0.shortcut.pace.suits(pause: pause, storeTime: storeTime, limits)
            }) || publisher.runLength > 1 && suitsOverlapping
        else { return otherwise }
        guard let stale = staleShortcut(for: publisher) else {
            return areResponsive() ? .direct : otherwise
        }
        guard publisher.staleCount < limits.storedBeforeHold || publisher.storedAtQuery == .max
        else {
            legs.change(ref) { $0.staleCount = .max }
            shortcuts.hold(line: message.publisherHash, for: stale)
            recordBypass(of: message, plan)
            return .wait
        }
        legs.change(ref) { $0.staleCount = min($0.staleCount, .max - 2) + 1 }
        for choice in choices { shortcuts.refreshSoon(choice.shortcut) }
        return otherwise
    }

    /// How many publishes may follow the connection's open direct ones as a batch. `message` has
    /// their common fields. Unless that is 0, the caller may call `send` with the batch.
    func chooseForBatch(
        _ message: inout Message, _ plan: RoutePlan, _ ref: SessionRef, serial: UInt32
    ) -> Int {
        guard choose(&message, plan, ref, serial: serial) == .direct, let publisher = legs[ref]
        else { return 0 }
        return limits.openMax.session - Int(publisher.openCount)
    }

    /// A connection that always has a stored publish open would never go directly. Now and then,
    /// its next message therefore waits for those commits and a query. Returns whether it does.
    private func drains(
        _ message: inout Message, _ plan: RoutePlan, _ ref: SessionRef, behind openCount: Int
    ) -> Bool {
        let now = LatencyMetrics.stamp(services.now)
        var (isDue, isUnderWay) = (false, false)
        legs.add(ref)
        legs.change(ref) {
            $0.staleCount = 0
            let isBusy = now &- $0.idleSince < patientPause && now &- $0.drainedAt >= drain.interval
            isDue = isBusy && $0.overlapCount >= limits.storedBeforeHold
            isUnderWay = now &- $0.drainedAt < drain.timeMax
            $0.overlapCount = isBusy && !isDue ? $0.overlapCount + 1 : 0
        }
        guard isDue || isUnderWay, openCount < limits.openMax.session,
            findShortcuts(&message, plan), choices.count == 1, suitsOverlapping
        else { return false }
        legs.change(ref) {
            if isDue { $0.drainedAt = now }
            $0.runLength = limits.runMax
        }
        let span = min(LatencyMetrics.span(ofStamps: storeTime.value), limits.drainTimeMax)
        shortcuts.hold(line: message.publisherHash, for: choices[0].shortcut, after: span)
        return true
    }

    /// A group's members would work on stored messages at the same time.
    private var suitsOverlapping: Bool {
        choices.allSatisfy {
            !$0.shortcut.isOfGroup && $0.shortcut.pace.suitsOverlapping(storeTime: storeTime)
        }
    }

    /// False if a check or a limit applies on the way into a queue.
    private func mayBypassQueues(_ message: inout Message, _ plan: RoutePlan) -> Bool {
        let count = plan.stored.count + plan.groups.count
        guard message.qos == .atLeastOnce, !message.retain, count <= DirectLimits.queuesMax,
            limits.isEnabled, !services.nodeLoad.isDiskFull, !services.isolation.plans.isObserving
        else { return false }
        let size = message.appendedSize
        let tenant = services.tenants[message.tenant]
        return size < DirectLimits.recordBytesMax && message.expirySeconds != 0
            && tenant.pointee.settings.totalPersistentFanOutBytesPerSecond == 0
            && plan.groups.count <= tenant.pointee.settings.groupFanoutMax
            && plan.stored.count <= tenant.pointee.settings.persistentFanoutMax
            && plan.stored.count * size <= tenant.pointee.settings.persistentFanoutBytesMax
    }

    /// Fills `choices`. Returns whether every queue of the plan has an open shortcut.
    private func findShortcuts(_ message: inout Message, _ plan: RoutePlan) -> Bool {
        var isComplete = true
        func add(_ name: QueueName, _ place: PlanPlace, _ identifiers: [UInt32]) {
            guard let shortcut = shortcuts.open(name) else { return isComplete = false }
            choices.append(
                Choice(
                    shortcut: shortcut, place: place, subscriptionIDs: identifiers,
                    way: shortcut.nextWay))
        }
        func add(_ receiver: StoredReceiver, _ place: PlanPlace) -> Bool {
            guard receiver.maximumQoS != .atMostOnce, QueueRole(receiver.clientID).isClient else {
                return false
            }
            let name = QueueName(
                message.tenant, clientID: receiver.clientID, incarnation: receiver.incarnation)
            add(name, place, receiver.subscriptionIDs)
            return true
        }
        var receivers = StoredReceivers(
            plan, publisherHash: message.publisherHash, tenant: message.tenantName)
        var position: UInt8 = 0
        while let receiver = receivers.next() {
            guard add(receiver, .session(position)) else { return false }
            position += 1
        }
        for index in plan.groups.indices where plan.groups[index].memberCount > 0 {
            let (group, place) = (plan.groups[index], PlanPlace.group(UInt8(index)))
            guard !group.isDeclared else { return false }
            if group.isOrdered {
                guard let member = router.settledMember(for: &message, of: group, plan),
                    add(plan.receiver(member, inbox: plan.inboxID(of: group)), place)
                else { return false }
            } else {
                guard group.transientCount == 0 else { return false }
                add(QueueName(message.tenant, group, plan), place, [])
            }
        }
        return isComplete && !choices.isEmpty
    }

    private func staleShortcut(for publisher: DirectPublisher) -> Shortcut? {
        choices.first { $0.shortcut.queryNumber <= publisher.storedAtQuery }?.shortcut
    }

    /// Chooses the ways for a publisher with open direct messages. Returns false if there are none.
    private func continueRun(of publisher: DirectPublisher, _ ref: SessionRef) -> Bool {
        let hasGroup = choices.contains { $0.shortcut.isOfGroup }
        guard publisher.openCount < (hasGroup ? limits.openMax.group : limits.openMax.session)
        else {
            legs.change(ref) { $0.storedAtQuery = .max }
            return false
        }
        guard publisher.runLength < limits.runMax || suitsOverlapping,
            staleShortcut(for: publisher) == nil
        else { return false }
        for index in choices.indices {
            guard let way = legs.way(of: publisher, through: choices[index].shortcut) else {
                continue
            }
            guard way.isCurrent else { return false }
            choices[index].way = way
        }
        return areResponsive()
    }

    /// Closes a shortcut whose way leads to a worker that hangs, and then returns false.
    private func areResponsive() -> Bool {
        guard
            let hanging = choices.first(where: {
                $0.way.openLegs > 0 && $0.way.progressAt + limits.overdueTime < services.now
            })
        else { return true }
        shortcuts.close(hanging.shortcut)
        return false
    }

    // MARK: Sending

    /// Starts the legs of the message for which `choose` has just returned `direct`. For an
    /// `EncodedPublishBatch`, `message` has the common fields.
    @inline(never)
    func send(
        _ message: inout Message, batch: SharedBlock? = nil, from ref: SessionRef,
        _ progress: inout FanOutProgress
    ) {
        let count = progress.origin.publishCount
        let tracker = router.trackDirect(&progress, choices.count)
        legs.change(ref) {
            $0.runLength = $0.openCount == 0 ? 1 : min($0.runLength + 1, limits.runMax)
            $0.openCount += UInt16(count)
        }
        // Each message counts like a stored copy towards the connection's share of the turn.
        services.metrics.storedOut &+= UInt64(choices.count * count)
        if let plan = progress.source?.plan { recordBypass(of: message, plan) }
        for choice in choices { send(&message, batch, count: count, choice, from: ref, tracker) }
    }

    /// Describes the current read, which a message that has waited in its line is not part of.
    @inline(__always)
    private func recordBypass(of message: borrowing Message, _ plan: RoutePlan) {
        let publisher = message.publisherHash
        guard plan.ownTokens.isEmpty, plan.addresses.isEmpty, !router.hasLine(publisher)
        else { return }
        services.input.wakeUps.recordBypass()
    }

    private func send(
        _ message: inout Message, _ batch: SharedBlock?, count: Int, _ choice: Choice,
        from ref: SessionRef, _ tracker: TrackerRef
    ) {
        let (shortcut, way) = (choice.shortcut, choice.way)
        shortcut.endTurn(of: way)
        shortcut.pace.recordSent(at: services.now)
        shortcut.openLegs += 1
        if way.openLegs == 0 { way.progressAt = services.now }
        way.openLegs += 1
        let record = batch ?? message.record()
        record.retain()
        let leg = DirectLeg(
            tracker: tracker, publisher: ref, record: record, shortcut: shortcut, way: way,
            place: choice.place, sentAt: isPatient ? nil : LatencyMetrics.stamp(services.now),
            charge: router.chargeStored(1 + count / 4, to: message.tenant))
        let frame = DirectFrame(
            ticket: legs.open(leg), connection: SessionRef(token: way.connection.token),
            invitation: way.invitation, after: way.connection.after, isPatient: isPatient,
            isBatch: batch != nil, subscriptionIDs: choice.subscriptionIDs)
        guard way.connection.address != services.address else {
            return frame.isBatch
                ? deliverer.deliver(
                    EncodedPublishBatch(record.bytes), frame, from: services.address)
                : deliverer.deliver(&message, frame, from: services.address)
        }
        deliverer.recordRemoteLeg()
        sendBuffer.send(.direct, to: way.connection.address) {
            frame.encode(into: &$0)
            $0.append(record.bytes)
        }
    }

    // MARK: Outcomes

    /// Called for each publish or batch that completes, before its PUBACK.
    @inline(never)
    func recordOutcome(of publish: borrowing PublishTracker) {
        guard let ref = publish.origin.connection else { return }
        let (stamp, isDirect) = (LatencyMetrics.stamp(services.now), publish.isDirect)
        if !isDirect, publish.isStored, case .session(_, let serial) = publish.origin,
            let session = services.find(ref)
        {
            legs.add(ref)
            if let readAt = session.pointee.windows.inbound.readAt(of: serial) {
                storeTime.add(stamp &- readAt)
            }
        }
        let count = publish.origin.publishCount
        legs.change(ref) {
            $0.idleSince = stamp
            if isDirect { return $0.openCount -= UInt16(count) }
            $0.storedAtQuery = shortcuts.queryCount
            if $0.staleCount == .max { $0.staleCount = 0 }
        }
    }
}
