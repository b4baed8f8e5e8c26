import Base
import Inbox
import KV
import MQTT
import Policy

/// Outboxes homed here: QoS 2 messages of stored publishers, wills, publishes of the API.
///
/// Receivers tell repeats apart by the highest sequence they have had from a source, so a source's
/// messages are fanned out strictly one after the other: the next one only when this one's inserts
/// are proposed. What fails before that is tried again, and nothing overtakes it. An insert that is
/// refused later may come behind newer ones: stored sessions know each message of the window.
///
/// What has not begun when another node leads the outbox's range is that node's: done here as well,
/// it would replace retained messages by older ones.
extension Worker {
    /// A message of an outbox homed here: fan it out, in its turn.
    func receiveOutboxReady(_ bytes: RawSpan) {
        guard let ready = bytes.withUnsafeBytes({ OutboxReadyMessage.decode($0) }) else {
            metrics.damagedFrames &+= 1
            return
        }
        let source = ready.source
        var lane = outboxQueues[source.identity] ?? OutboxDispatchQueue(origin: source.origin)
        if lane.origin != source.origin { lane = OutboxDispatchQueue(origin: source.origin) }
        // Asked for again: it is under way, or it is done and the word of that was lost, or nobody
        // knows what became of it.
        if source.sequence <= lane.lastSequence, lane.unknown.remove(source.sequence) == nil {
            if !lane.unfinished.contains(source.sequence) {
                let task = OutboxTask(publisher: ready.publisher, source: source)
                task.isQueueFull = lane.queueFull.contains(source.sequence)
                outboxFinished(task)
            }
            return
        }
        lane.add(ready)
        outboxQueues.forgetIdle()
        outboxQueues[source.identity] = lane
        advanceOutbox(source.identity)
    }

    /// Starts the next message of a source, if none is on its way.
    private func advanceOutbox(_ identity: UInt64) {
        guard let next = outboxQueues[identity]?.next else { return }
        guard isOutboxHome(next.publisher) else {
            outboxQueues[identity]?.giveUpQueue()
            return
        }
        outboxQueues[identity]?.start()
        startOutbox(next)
    }

    private func isOutboxHome(_ publisher: SessionName) -> Bool {
        host.isLeading(.inbox, at: InboxKeys.routingKey(publisher))
    }

    private func startOutbox(_ ready: OutboxReadyMessage) {
        let name = ready.publisher.tenant.withRawSpan { TenantName(bytes: $0) }
        guard let name, let tenant = tenants.register(name) else {
            metrics.damagedFrames &+= 1
            return
        }
        let task = OutboxTask(publisher: ready.publisher, source: ready.source)
        task.ready = ready
        ready.record.withUnsafeBytes { record in
            var message = Message(record: record, tenant: tenant)
            if ready.isWill {
                message.publishedAt = messageTime
                reportWill(message, ready.publisher)
            }
            publish(&message, .outbox(task))
        }
    }

    private func reportWill(_ message: borrowing Message, _ publisher: SessionName) {
        let topic = message.topicText
        let qos = Int(message.qos.rawValue)
        let size = message.payload.count
        events.report(.willDisted, message.tenant) {
            record(message.tenant, publisher.clientID) {
                .publish(.willDisted(topic: topic, qos: qos, size: size))
            }
        }
    }

    /// Everything about the message is proposed: the source's next one may go.
    func outboxFannedOut(_ task: OutboxTask) {
        let identity = task.source.identity
        guard outboxQueues[identity]?.origin == task.source.origin else { return }
        outboxQueues[identity]?.fannedOut(task.source.sequence)
        advanceOutbox(identity)
    }

    /// The end of a message of an outbox.
    func finishOutbox(_ task: OutboxTask, _ outcome: PublishOutcome) {
        if task.holdsLane {
            outboxQueues[task.source.identity]?.fannedOut(task.source.sequence)
            groupOrder.freedOutboxes.append(task.source.identity)
        }
        switch outcome {
        case .success, .noMatchingSubscribers, .queueFull:
            outboxQueues[task.source.identity]?.unfinished.remove(task.source.sequence)
            task.isQueueFull = outcome.reasonCode.isFailure
            if task.isQueueFull {
                outboxQueues[task.source.identity]?.queueFull.insert(task.source.sequence)
            }
            outboxFinished(task)
        case .refused: putBack(task)
        case .unknown:
            // The inbox asks again after its time-out; receivers that have it drop the repeat.
            outboxQueues[task.source.identity]?.giveUp(task.source.sequence)
            metrics.outcomesUnknown &+= 1
        }
    }

    /// Again, in its place among the messages of its source.
    private func putBack(_ task: OutboxTask) {
        let identity = task.source.identity
        guard let ready = task.ready, outboxQueues[identity]?.origin == task.source.origin,
            outboxQueues[identity]?.putBack(ready) == true
        else { return }
        // One timer for all: each lane's own would try all of them again.
        if outboxRetries.isEmpty {
            _ = timers.schedule(
                at: now + WorkerLimits.outboxRetryAfter, token: 0, kind: TimerKind.outbox.rawValue)
        }
        outboxRetries.append(identity)
    }

    /// End of turn: starts the messages that have waited for the end of the one before.
    func advanceFreedOutboxes() {
        guard !groupOrder.freedOutboxes.isEmpty else { return }
        let freed = groupOrder.freedOutboxes
        groupOrder.freedOutboxes = []
        for identity in freed { advanceOutbox(identity) }
    }

    func retryOutboxes() {
        let retries = outboxRetries
        outboxRetries = []
        for identity in retries {
            outboxQueues[identity]?.resume()
            advanceOutbox(identity)
        }
    }

    /// Until its range knows, the message takes a place in the window of the outbox.
    func outboxFinished(_ task: OutboxTask) {
        let command = OutboxDoneCommand(
            tenant: task.publisher.tenant,
            items: [
                OutboxDoneCommand.Item(
                    clientID: task.publisher.clientID, sequences: [task.source.sequence])
            ], isQueueFull: task.isQueueFull)
        let isAccepted = propose(
            .inbox, InboxKeys.routingKey(task.publisher), .outboxDone(task)
        ) { InboxCommand.outboxDone(command).encode(into: &$0) }
        if !isAccepted { retryLater(.outboxDone(task)) }
    }
}
