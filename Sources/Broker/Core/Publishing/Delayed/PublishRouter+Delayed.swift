import Base
import Inbox
import KV
import MQTT
import NodeAPI
import Policy

/// Stores delayed messages in their shards, and publishes them from there when they are due.
///
/// QoS 2 from a persistent session passes through that session's outbox first, like any other.
extension PublishRouter {
    /// Whether a topic asks for a delay. Tells the operator if only the setting is missing.
    @inline(never)
    func isDelayed(_ name: UnsafeRawBufferPointer, _ session: SessionHandle) -> Bool {
        TopicPrefix(of: name) == .delayed && accessChecker.allowsExtendedTopic(name, session)
    }

    /// Checks a PUBLISH as if it had the topic behind the prefix.
    @inline(never)
    func handleDelayed(
        _ packet: PublishPacket, _ whole: UnsafeRawBufferPointer, _ bytes: RawSpan,
        _ session: SessionHandle
    ) {
        let tenant = session.pointee.tenant
        guard
            let delayed = DelayedTopic(
                Array(whole[2...]), in: services.tenants[tenant], now: services.wallTime)
        else {
            return refusePublish(packet, whole, .delayInvalid, session)
        }
        delayed.prefixed.withUnsafeBytes { topic in
            if let refusal = refusal(of: packet, topic, bytes, session) {
                return refusePublish(packet, topic, refusal, session)
            }
            guard
                accessChecker.permits(
                    .publish(retain: packet.retain), delayed.parsed, packet.qos, session)
            else {
                return refusePublish(packet, whole, .notAuthorized, session)
            }
            guard let origin = origin(of: packet, topic, session) else { return }
            withMessage(packet, nil, topic, bytes, session) { message in
                message.withStamps(
                    services.tenants[tenant].pointee.settings.stamps,
                    user: session.pointee.principal
                ) {
                    let command = delayed.command(
                        for: &$0, of: accessChecker.identity(session),
                        certificate: services.storedCertificate(of: session),
                        on: services.address.node,
                        isClustered: host.isClustered)
                    guard admitsDelayed(command, tenant, origin) else { return }
                    guard case .session(_, let serial) = origin, packet.qos == .exactlyOnce,
                        session.pointee.windows.isStored
                    else { return store(command, tenant, origin) }
                    putIntoOutbox(
                        command.outboxEntry, nil, packet,
                        MessageFingerprint(topic: whole, payload: $0.payload), serial: serial,
                        session)
                }
            }
        }
    }

    /// Refuses the message unless its tenant has room.
    func admitsDelayed(_ command: DelayCommand, _ tenant: TenantSlot, _ origin: PublishOrigin)
        -> Bool
    {
        if nodeLoad.isDiskFull {
            dropDelayed(command.envelope, tenant, .diskFull, DropReason.diskFull.cause)
        } else if !services.mayGrow(tenant) {
            dropDelayed(command.envelope, tenant, .memoryPressure, .memoryShare)
        } else if !services.backlogAllowance(tenant).hasRoom(
            besidesDelayed: services.tenants[tenant].pointee.account[.delayed])
        {
            dropDelayed(
                command.envelope, tenant, .queueBudget, services.backlogAllowance(tenant).cause)
        } else {
            return true
        }
        finish(origin, .refused(.quotaExceeded))
        return false
    }

    func store(_ command: DelayCommand, _ tenant: TenantSlot, _ origin: PublishOrigin) {
        let weight = 1 + command.envelope.count / WorkerLimits.storedBytesPerEntry
        let charge = chargeStored(weight, to: tenant)
        let isAccepted = services.propose(
            .inbox, InboxKeys.routingKey(command.shard), .delay(command, tenant, origin, charge),
            InboxCommand.delay(command).encode)
        if !isAccepted { delayStored(command, tenant, origin, charge, .unavailable, nil) }
    }

    func delayStored(
        _ command: DelayCommand, _ tenant: TenantSlot, _ origin: PublishOrigin,
        _ charge: WindowCharge,
        _ completion: CompletionStatus, _ status: InboxStatus?
    ) {
        var charge = charge
        fanOuts.stored.windows.release(&charge)
        if completion == .unknown { return finish(origin, .unknown) }
        guard completion == .done else {
            if !origin.isStored {
                dropDelayed(command.envelope, tenant, .storeError, DropReason.storeError.cause)
            }
            return finish(origin, .refused(.implementationSpecificError))
        }
        if status == .ok { return finish(origin, .success) }
        dropDelayed(command.envelope, tenant, .overflow, .delayedShardFull)
        finish(origin, origin.isStored ? .queueFull : .refused(.quotaExceeded))
    }

    /// Publishes a delayed message that is due, unless its user has lost the right to.
    func startDelayed(_ task: OutboxTask, _ tenant: TenantSlot) {
        guard let stored = task.ready?.record, services.port.hasCurrentAccessRules else {
            return putBack(task)
        }
        let envelope = MessageEnvelope(stored)
        stored[envelope.recordOffset...].withUnsafeBytes {
            var message = Message(record: $0, tenant: tenant)
            message.publishedAt = services.messageTime
            message.wallOffset = services.clock.wallOffset
            guard let verdict = verdict(onDelayed: message, envelope, task) else { return }
            if case .failed(let reason) = verdict {
                let publisher = Array(message.publisher)
                services.events.report(.accessControlError, tenant) {
                    services.record(tenant, publisher) {
                        .access(.accessControlError(cause: reason))
                    }
                }
            }
            let isOldest = outboxQueues.postponed.isOldest(
                task.source, of: message.publisherHash, fingerprint: BucketHash.hash(stored),
                now: services.messageTime)
            switch accessChecker.applyErrorPolicy(to: verdict, tenant) {
            case .allowed where isOldest:
                outboxQueues.postponed.finish(task.source, of: message.publisherHash)
                services.chargeIfLarge(&message, in: .forwards)
                publish(&message, .outbox(task))
            case .allowed, .failed: postpone(message, stored, task)
            case .denied(let cause):
                outboxQueues.postponed.finish(task.source, of: message.publisherHash)
                dropDelayed(
                    stored, tenant, .noPubPermission,
                    EventCause("a delayed message is no longer allowed: " + cause))
                finishOutbox(task, .noMatchingSubscribers)
                outboxFannedOut(task)
            }
        }
    }

    /// The message was acknowledged, so it waits for the authorizer. See `PostponedMessages`.
    private func postpone(_ message: borrowing Message, _ envelope: [UInt8], _ task: OutboxTask) {
        let dueAt = outboxQueues.postponed.postpone(
            task.source, of: message.publisherHash, fingerprint: BucketHash.hash(envelope),
            now: services.messageTime)
        guard let dueAt else { return putBack(task) }
        let command = DelayCommand(
            tenant: task.publisher.tenant, topic: Array(message.topicName), dueAt: dueAt,
            delayMilliseconds: 0, envelope: envelope)
        store(command, message.tenant, for: task)
    }

    /// Stores the message of an outbox once, and before that outbox's next one.
    func store(_ command: DelayCommand, _ tenant: TenantSlot, for task: OutboxTask) {
        var command = command
        command.source = task.source
        task.holdsLane = true
        store(command, tenant, .outbox(task))
    }

    func dropDelayed(
        _ envelope: [UInt8], _ tenant: TenantSlot, _ reason: DropReason, _ cause: EventCause
    ) {
        envelope[MessageEnvelope(envelope).recordOffset...].withUnsafeBytes {
            dropBeforeReceivers(reason, Message(record: $0, tenant: tenant), 1, because: cause)
        }
    }
}
