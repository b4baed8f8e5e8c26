import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Checks a will or a delayed message that is due against the current users, bans and rules.
extension Worker {
    /// A will cannot wait, so a callback is not asked again.
    func verdict(onWill message: borrowing Message, _ envelope: MessageEnvelope) -> AccessVerdict {
        switch check(message, envelope, isDelayed: false) {
        case .decided(let verdict): return verdict
        case .ask(let client):
            // No authorization has the number 0, so a late response to this token is ignored.
            return services.port.authorize(AccessAction(message), of: client, token: 0)
                ?? .failed(reason: "no immediate response")
        }
    }

    /// Returns nil if the authorizer has been asked. `startDelayed` is then called again.
    func verdict(
        onDelayed message: borrowing Message, _ envelope: MessageEnvelope, _ task: OutboxTask
    )
        -> AccessVerdict?
    {
        let source = task.source
        let earlier = outboxQueues[source.identity]?.checks.removeValue(forKey: source.sequence)
        switch check(message, envelope, isDelayed: true) {
        case .decided(let verdict): return verdict
        case .ask(let client):
            let request: DueCheck
            if let earlier, now < earlier.expiresAt {
                request = earlier
            } else {
                request = ask(about: message, of: client)
            }
            guard request.verdict == nil else { return request.verdict }
            request.waiter = (task, message.tenant)
            outboxQueues[source.identity]?.checks[source.sequence] = request
            askAhead(in: source.identity, message.tenant)
            return nil
        }
    }

    /// Asks about the messages that wait behind the one that has started.
    private func askAhead(in outbox: UInt64, _ tenant: TenantSlot) {
        for ready in outboxQueues[outbox]?.queue ?? []
        where outboxQueues[outbox]?.checks[ready.source.sequence] == nil {
            let envelope = MessageEnvelope(ready.record)
            ready.record[envelope.recordOffset...].withUnsafeBytes {
                let message = Message(record: $0, tenant: tenant)
                guard case .ask(let client) = check(message, envelope, isDelayed: true) else {
                    return
                }
                let request = ask(about: message, of: client)
                outboxQueues[outbox]?.checks[ready.source.sequence] = request
            }
        }
    }

    private func ask(about message: borrowing Message, of client: ClientIdentity) -> DueCheck {
        let request = DueCheck(now: now)
        let authorization = PendingAuthorization(.delayed(request), [AccessAction(message)])
        let deadline = now + AccessVerdict.callbackWaitMax
        authorizations.begin(authorization, &services.timers, deadline: deadline) { action, token in
            services.port.authorize(action, of: client, token: token)
        }
        request.verdict = authorization.verdicts[0]
        return request
    }

    enum Check {
        case decided(AccessVerdict)
        /// The rules allow the message, and the authorizer must allow it too.
        case ask(ClientIdentity)
    }

    private func check(_ message: borrowing Message, _ envelope: MessageEnvelope, isDelayed: Bool)
        -> Check
    {
        let allowed = Check.decided(.allowed(needsDeliveryCheck: false))
        guard let identity = envelope.identity else { return allowed }
        let tenant = services.tenants[message.tenant].pointee.name
        let clientID = String(decoding: message.publisher, as: UTF8.self)
        let stored = identity.withRawSpan {
            try? ClientIdentity($0, tenant: tenant, clientID: clientID, on: address.node)
        }
        guard var client = stored else {
            return .decided(.denied(reason: "the stored identity is damaged"))
        }
        if isDelayed { client.purpose = .delayedMessage }
        switch services.port.permissions(for: client) {
        case .everything: return allowed
        case .ask: return .ask(client)
        case .compiled(let rules):
            guard rules.allowsConnect else {
                return .decided(.denied(reason: "the client may not connect"))
            }
            let topic = ParsedTopic(
                Array(message.topicName), isDelayed ? .delayed(seconds: nil) : .plain)
            let verdict = rules.decide(
                .publish(retain: message.retain), topic, qos: message.qos.rawValue, of: client)
            guard case .allowed = verdict,
                isDelayed ? rules.needsCallback : rules.defersToAuthoriser
            else { return .decided(verdict) }
            return .ask(client)
        }
    }
}

extension AccessAction {
    fileprivate init(_ message: borrowing Message) {
        self = .publish(topic: message.topicText, qos: message.qos.rawValue, retain: message.retain)
    }
}
