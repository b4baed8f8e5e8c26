/// How a built-in authenticator identified a client. The connection keeps it, so that a reload can
/// tell whether the same credentials would still be accepted.
package struct Login: Equatable, Sendable {
    /// The kind of credential that the client presented.
    package enum Method: Equatable, Sendable {
        case anonymous
        case certificate
        /// A token or an authentication callback.
        case external(LoginGrant)
        /// `fingerprint` identifies the password entry; it changes when the entry does.
        case password(fingerprint: UInt64)
        /// The same for a user of the replicated configuration.
        case storedPassword(fingerprint: UInt64)
    }

    /// The user name as the client sent it, including any `tenant/` prefix.
    package var name: String
    package var method: Method
    /// `tenancy.fromUsername` at the time of the login.
    package var prefixNamesTenant = false
    /// The value that `tenancy.map` or `tenancy.fallback` must still turn into the client's tenant.
    package var tenantValue: ExactName?
}

extension ClientIdentity {
    /// The user name as the client sent it.
    package var loginName: String { login?.name ?? user }

    /// The client's real tenant and user, as `tenant/user`.
    var qualifiedName: ExactName { ExactName("\(tenant.text)/\(user)") }

    /// The spellings with a tenant prefix that refer to this user in `deny` rules and bans. They
    /// are distinct, and none equals `user`.
    var qualifiedNames: [ExactName] {
        let (qualified, sent) = (qualifiedName, ExactName(loginName))
        return sent == ExactName(user) || sent == qualified ? [qualified] : [qualified, sent]
    }

    /// `loginName`, unless that reads like the login of another user, whose rules it must not get.
    package var unambiguousLoginName: String {
        guard login?.prefixNamesTenant == true, TenantName.split(loginName) != nil else {
            return loginName
        }
        return qualifiedName.text
    }

    /// True if tenant, user, client ID and address describe the client completely.
    package var isPlain: Bool {
        !isSuperuser && attributes.isEmpty && ExactName(loginName) == ExactName(user)
            && (login?.method ?? .anonymous) == .anonymous && login?.tenantValue == nil
    }
}
