import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Decides whether a will is published: at CONNECT, when its connection ends, and when it is due.
///
/// A will tells others that its client has gone. If the client may no longer connect, because of a
/// ban, a revoked login or `deny connect`, only the rules for topics judge its will.
extension AccessChecker {
    /// Whether the rules allow the will of a connection.
    func permitsWill(_ will: WillMessage, _ session: SessionHandle) -> Bool {
        guard let access = session.pointee.access else { return true }
        guard let permissions = access.permissions else {
            return !access.isAsked || isAllowedNow(AccessAction(will), access, session)
        }
        guard permissions.allowsConnect else {
            let judged = judgeWill(AccessAction(will), of: access.identity, shutOutBy: permissions)
            if case .allowed = settled(judged, session) { return true }
            return false
        }
        return will.topic.withRawSpan { topic in
            access.withIdentity(
                of: session, tenant: services.tenants.nameBytes(of: session.pointee.tenant)
            ) {
                permissions.allowsPublish(topic, qos: will.qos.rawValue, retain: will.retain, $0)
            }
        }
    }

    /// Why a will is discarded whatever the rules say; nil if it is not.
    func suppression(ofWillIn tenant: TenantSlot, of client: () -> ClientIdentity?) -> EventCause? {
        let name = services.tenants[tenant].pointee.name
        guard services.tenants.admits(name) else {
            if services.tenants.isDeleted(name) {
                return EventCause("the client's tenant was deleted")
            }
            return EventCause("the client's tenant was removed", "tenancy.unknown")
        }
        guard let stored = services.options.configurationStore?.snapshot else { return nil }
        if stored.isPurging(name) {
            return EventCause("the client's tenant was deleted, and is being purged")
        }
        guard stored.count(of: .ban) > 0, let client = client(),
            stored.bansWill(of: client, services.wallTime)
        else { return nil }
        return .willDiscardedByBan
    }

    /// Why a will that is due must be dropped; nil if it may be published. A will cannot wait, so a
    /// callback is not asked again.
    func refusal(ofWill message: borrowing Message, _ envelope: MessageEnvelope)
        -> (reason: DropReason, cause: EventCause)?
    {
        let (tenant, clientID) = (message.tenant, message.publisher)
        let cause = suppression(ofWillIn: tenant) { publisher(clientID, in: tenant, envelope) }
        if let cause { return (.willSuppressed, cause) }
        if certificateBan(in: envelope, tenant)?.discardsWills == true {
            return (.willSuppressed, .willDiscardedByBan)
        }
        let judged =
            switch check(message, envelope, isDelayed: false) {
            case .decided(let decided): decided
            case .ask(let client): immediateVerdict(on: AccessAction(message), of: client)
            }
        switch applyErrorPolicy(to: judged, tenant) {
        case .allowed: return nil
        case .denied(let text), .failed(let text): return (.noPubPermission, EventCause(text))
        }
    }

    /// Judges a will by the operator's rules and those of the login. `refusal` are the permissions
    /// that do not let the client connect.
    func judgeWill(
        _ action: AccessAction, of client: ClientIdentity, shutOutBy refusal: CompiledPermissions
    ) -> AccessVerdict {
        var client = client
        client.purpose = .queue
        if refusal.defersToAuthoriser { return immediateVerdict(on: action, of: client) }
        let outer: CompiledPermissions?
        switch services.port.permissions(for: client) {
        case .everything: outer = nil
        case .compiled(let rules): outer = rules
        case .ask: return immediateVerdict(on: action, of: client)
        }
        return CompiledPermissions(
            client.login?.grant?.rules, of: client, within: outer, needsCallback: false
        ).judge(action, of: client)
    }
}

extension EventCause {
    static var willDiscardedByBan: EventCause {
        EventCause("the client's ban discards wills; see 'apus ctl bans list'")
    }
}
