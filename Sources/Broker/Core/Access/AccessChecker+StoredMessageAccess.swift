import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Checks a will or a delayed message that is due against the current users, bans and rules.
extension AccessChecker {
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

    func ask(about message: borrowing Message, of client: ClientIdentity) -> DueCheck {
        let request = DueCheck(now: services.now)
        let authorization = PendingAuthorization(.delayed(request), [AccessAction(message)])
        let deadline = services.now + AccessVerdict.callbackWaitMax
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

    func check(_ message: borrowing Message, _ envelope: MessageEnvelope, isDelayed: Bool)
        -> Check
    {
        let allowed = Check.decided(.allowed(needsDeliveryCheck: false))
        guard let identity = envelope.identity else { return allowed }
        let tenant = services.tenants[message.tenant].pointee.name
        let clientID = String(decoding: message.publisher, as: UTF8.self)
        let stored = identity.withRawSpan {
            try? ClientIdentity($0, tenant: tenant, clientID: clientID, on: services.address.node)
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
