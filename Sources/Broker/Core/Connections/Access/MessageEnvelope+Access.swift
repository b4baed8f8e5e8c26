import Base
import NodeAPI
import Policy

extension MessageEnvelope {
    /// Checks the message against the current users, bans and rules. A callback is not asked again.
    func verdict(
        on action: AccessAction, tenant: TenantName, clientID: [UInt8], node: NodeID,
        _ port: some WorkerPort
    ) -> AccessVerdict {
        guard let identity else { return .allowed(needsDeliveryCheck: false) }
        let name = String(decoding: clientID, as: UTF8.self)
        let client = identity.withRawSpan {
            try? ClientIdentity($0, tenant: tenant, clientID: name, on: node)
        }
        guard let client else { return .denied(reason: "the stored identity is damaged") }
        switch port.permissions(for: client) {
        case .everything: return .allowed(needsDeliveryCheck: false)
        case .compiled(let rules):
            guard rules.allowsConnect else { return .denied(reason: "the client may not connect") }
            guard rules.defersToAuthoriser else { return rules.judge(action, of: client) }
        case .ask: break
        }
        // No authorization has the number 0, so a late response to this token is ignored.
        return port.authorize(action, of: client, token: 0)
            ?? .failed(reason: "no immediate response")
    }
}
