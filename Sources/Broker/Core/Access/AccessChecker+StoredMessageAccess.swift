import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Checks a will or a delayed message that is due against the current users, bans and rules.
/// `AccessChecker+Wills` says how a will differs.
extension AccessChecker {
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
        guard envelope.hasIdentity else { return allowed }
        guard var client = publisher(message.publisher, in: message.tenant, envelope) else {
            return .decided(.denied(reason: "the stored identity is damaged"))
        }
        if isDelayed {
            let isInBanFile = services.banFileNamesCertificate(in: message.tenant) {
                envelope.certificate.map(\.bytes)
            }
            guard !isInBanFile, certificateBan(in: envelope, message.tenant) == nil else {
                return .decided(.denied(reason: "the client's certificate is banned"))
            }
            client.purpose = .delayedMessage
        }
        switch services.port.permissions(for: client) {
        case .everything: return allowed
        case .ask: return .ask(client)
        case .compiled(let rules):
            guard rules.allowsConnect else {
                if isDelayed { return .decided(.denied(reason: "the client may not connect")) }
                return .decided(judgeWill(AccessAction(message), of: client, shutOutBy: rules))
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

    /// Today's ban of the certificate with which the client of a stored message had connected.
    func certificateBan(in envelope: MessageEnvelope, _ tenant: TenantSlot) -> StoredBan? {
        guard let stored = services.options.configurationStore?.snapshot, stored.count(of: .ban) > 0
        else { return nil }
        return stored.ban(
            ofAny: envelope.certificate, in: services.tenants[tenant].pointee.name,
            services.wallTime)
    }

    /// Returns nil if the envelope has no identity, or a damaged one.
    func publisher(
        _ name: UnsafeRawBufferPointer, in slot: TenantSlot, _ envelope: MessageEnvelope
    ) -> ClientIdentity? {
        let tenant = services.tenants[slot].pointee.name
        let clientID = String(decoding: name, as: UTF8.self)
        return envelope.identity?.withRawSpan {
            try? ClientIdentity($0, tenant: tenant, clientID: clientID, on: services.address.node)
        }
    }
}

extension AccessAction {
    init(_ message: borrowing Message) {
        self = .publish(topic: message.topicText, qos: message.qos.rawValue, retain: message.retain)
    }
}
