import JSONCoding
import NodeAPI
import Policy

/// The refused connections of one client. Nothing that looks like a credential is shown.
package struct RefusalBody: ResponseBody {
    package let tenant, peer, listener, event, reason: String
    package let clientID, user: String?
    package let count: Int
    package let firstAt, lastAt: UInt64
    package let origin: Inline<NodeOrigin>

    package init(_ refusal: RecentRefusal, of origin: NodeOrigin) {
        tenant = refusal.shownTenant
        peer = refusal.peer
        listener = refusal.listener
        event = refusal.event
        reason = refusal.shownReason
        clientID = CredentialMask.apply(to: refusal.clientID).nonEmpty
        user = refusal.shownUser.nonEmpty
        count = refusal.count
        firstAt = refusal.firstAt
        lastAt = refusal.lastAt
        self.origin = Inline(origin)
    }
}

extension RecentRefusal {
    package var shownUser: String { CredentialMask.apply(toRefusedName: user) }
    package var shownReason: String { CredentialMask.apply(to: reason) }

    /// The part of a token before a slash can look like a tenant's name.
    package var shownTenant: String {
        user.hasPrefix(tenant.text) ? CredentialMask.apply(toRefusedName: tenant.text) : tenant.text
    }
}
