import Base
import Policy

/// The identity and permissions of the sender of a request.
package struct Caller: Equatable, Sendable {
    /// How the caller was identified.
    package enum Source: String, Sendable {
        /// By a key in `admin.apiKeyFile`, or by the node's `GeneratedKey`.
        case file
        /// By a key in the replicated configuration.
        case store
        /// The node requires no key, and the request came from its own host.
        case local
        /// The route needs no key.
        case anonymous
    }

    /// The name of the key. Empty if the request needed none.
    package let name: String
    package let source: Source
    package let role: APIRole
    /// The only tenant that the caller may access, or nil for all tenants and the cluster.
    package let tenant: TenantName?
    package var expiresAt: WallTime?

    package static let local = Caller(name: "", source: .local, role: .admin, tenant: nil)
    package static let anonymous = Caller(name: "", source: .anonymous, role: .viewer, tenant: nil)

    /// Throws unless the caller has the role and the scope of the route.
    package func require(_ route: Route) throws(Problem) {
        if !route.limitedRoles.contains(role) { try require(role: route.role) }
        if route.scope == .cluster { try requireCluster("\(route.method) \(route.path)") }
    }

    package func require(role needed: APIRole) throws(Problem) {
        guard !role.includes(needed) else { return }
        throw Problem(
            .forbidden, "roleForbidden",
            "the key '\(name)' has the role \(role.rawValue); use a key with the role "
                + needed.rawValue)
    }

    package func require(tenant wanted: TenantName) throws(Problem) {
        guard let tenant, tenant != wanted else { return }
        throw Problem(
            .forbidden, "tenantForbidden",
            "the key '\(name)' is limited to tenant '\(tenant)'; use a key for tenant '\(wanted)'")
    }

    /// Throws if the caller is limited to a tenant. `action` names what was refused, for example
    /// "changing a quota".
    package func requireCluster(_ action: String) throws(Problem) {
        guard let tenant else { return }
        throw Problem(
            .forbidden, "tenantForbidden",
            "the key '\(name)' is limited to tenant '\(tenant)'; \(action) needs a key that has "
                + "no tenant")
    }

    /// Throws unless the caller may create, replace or delete a key with this role and tenant. No
    /// caller can manage a key that has more access than their own.
    package func requireAccess(ofKeyWith role: APIRole, tenant: TenantName?) throws(Problem) {
        try require(role: role)
        guard let tenant else { return try requireCluster("managing a key for all tenants") }
        try require(tenant: tenant)
    }
}
