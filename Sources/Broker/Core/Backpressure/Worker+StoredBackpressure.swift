import Base
import Inbox
import KV
import MQTT
import Policy

/// Slows the publishers of a persistent session or shared group whose queue is nearly full.
///
/// ```
///  publisher's worker                         leader of the queue's range
///    insert ─────────────────────────────────> stored, and `storedCongested`
///    ProgressQuery ──────────────────────────> consumed so far, and the target
///    ProgressQuery ... until the target is reached: acknowledge
///    at the deadline: acknowledge, and ProgressQuery.timeout ──> disconnects the subscriber
/// ```
extension Worker {
    /// The terms for a message that nobody waits for, such as a replayed retained message.
    func insertTerms(_ tenant: TenantSlot) -> InsertTerms {
        InsertTerms(limits: queueLimits(tenant), backlogBytesMax: nodeLoad.backlogBytesMax(limits))
    }

    /// The terms for a published message.
    func insertTerms(_ tenant: TenantSlot, _ groups: GroupCount) -> InsertTerms {
        var terms = insertTerms(tenant)
        // A message that returns to its group is tried again until there is room.
        if case .group = groups.origin { return terms }
        terms.isAwaited = groups.waits
        terms.holdsWhenFull = holdsWhenFull(groups.origin, tenant)
        return terms
    }

    private func holdsWhenFull(_ origin: PublishOrigin, _ tenant: TenantSlot) -> Bool {
        guard tenants[tenant].pointee.settings.slowConsumerPolicy == .hold else { return false }
        switch origin {
        case .session(let ref, _), .batch(let ref, _, _):
            return find(ref)?.pointee.windows.version != .v5
        // The protocol version of a persistent QoS 2 publisher is not known here.
        case .outbox(let task): return task.ready?.isWill == false
        case .none, .group, .admin: return false
        }
    }

    /// A queue has stored a message and is nearly full: the publish waits for it.
    func delayPublish(_ tracker: TrackerRef, for clientID: ArraySlice<UInt8>, _ tenant: TenantSlot)
    {
        let publish = trackers[tracker]
        // A client that waits for its own acknowledgement may not consume in the meantime.
        if isDraining || isPublisher(clientID, of: publish.pointee.origin) { return }
        let key = clientID.withUnsafeBytes { hash.hash($0, salt: UInt64(tenant.index)) }
        let delays =
            backpressure.storedQueues[key]
            ?? StoredQueueDelays(
                key: key,
                name: SessionName(tenant: tenants.name(of: tenant), clientID: Array(clientID)),
                tenant: tenant)
        publish.pointee.remaining += 1
        delays.add(
            tracker, deadline: acknowledgementDeadline(tenant),
            waitsWhileFull: holdsWhenFull(publish.pointee.origin, tenant))
        guard delays.timer == .none else { return }
        backpressure.storedQueues[key] = delays
        scheduleQuery(delays)
    }

    private func isPublisher(_ clientID: ArraySlice<UInt8>, of origin: PublishOrigin) -> Bool {
        switch origin {
        case .session(let ref, _), .batch(let ref, _, _):
            return find(ref)?.pointee.names.clientID.elementsEqual(clientID) == true
        case .outbox(let task): return task.publisher.clientID.elementsEqual(clientID)
        case .none, .group, .admin: return false
        }
    }

    /// Sets the timer for the next query or deadline, or forgets a queue that delays nobody.
    private func scheduleQuery(_ delays: StoredQueueDelays) {
        timers.cancel(delays.timer)
        guard let deadline = delays.deadline else {
            return backpressure.storedQueues[delays.key] = nil
        }
        let spacing = WorkerLimits.progressQuerySpacing * backpressure.storedQueues.count
        let next = delays.isQueryOpen ? deadline : now + max(delays.interval, spacing)
        delays.timer = timers.schedule(
            at: min(next, deadline), token: delays.key, kind: TimerKind.storedDelays.rawValue)
    }

    func storedDelaysTimerFired(_ key: UInt64) {
        guard let delays = backpressure.storedQueues[key] else { return }
        delays.timer = .none
        let (expired, missed) = delays.expire(at: isDraining ? .distantFuture : now)
        if let missed, !isDraining { askProgress(delays.name, timeout: missed, .unanswered) }
        if delays.deadline != nil, !delays.isQueryOpen,
            askProgress(delays.name, .queueProgress(delays))
        {
            delays.beginQuery()
        }
        scheduleQuery(delays)
        for tracker in expired { fanOutLegDone(tracker) }
    }

    @discardableResult
    func askProgress(
        _ name: SessionName, timeout: ProgressQuery.Timeout? = nil, _ operation: Operation
    ) -> Bool {
        let query = ProgressQuery(
            session: name, backlogBytesMax: nodeLoad.backlogBytesMax(limits), timeout: timeout)
        return ask(
            .inbox, InboxKeys.routingKey(name), operation, InboxQuery.progress(query).encoded)
    }

    func progressAnswered(_ delays: StoredQueueDelays, _ progress: QueueProgress?) {
        guard backpressure.storedQueues[delays.key] === delays else { return }
        let released = delays.endQuery(progress, deadline: acknowledgementDeadline(delays.tenant))
        scheduleQuery(delays)
        for tracker in released { fanOutLegDone(tracker) }
    }

    // MARK: Commands of a leader

    func receiveLeaderCommand(_ body: RawSpan) {
        guard let message = body.withUnsafeBytes({ LeaderCommandMessage.decode($0) }) else {
            metrics.damagedFrames &+= 1
            return
        }
        propose(message)
    }

    /// Proposes a command of an inbox leader on this worker. These commands are idempotent.
    func propose(_ message: LeaderCommandMessage) {
        let key = InboxKeys.bucketStart(message.bucket)
        // A new leader decides again what it needs.
        guard !isDraining, host.isLeading(.inbox, at: key) else { return }
        let isAccepted = propose(.inbox, key, .leaderCommand(message)) {
            $0.append(message.command)
        }
        if !isAccepted { retryLater(.leaderCommand(message)) }
    }
}
