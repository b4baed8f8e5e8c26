import Base
import HTTP
import Policy

/// An HTTP request as an endpoint sees it: its target and body, and the client for querying the
/// node.
package struct AdminRequest: Sendable {
    var target: RequestTarget
    /// The decoded path segments that correspond to the route's parameters.
    package var parameters: [String] = []
    package let body: [UInt8]
    package let headers: [HTTPField]
    package let caller: Caller
    package let client: AdminClient
    package let admin: AdminState
    /// What the audit event of a change will say. `audit.describe` adds to it.
    package let audit: AuditNote
    /// Set for the route that waits for the reply of a device.
    var waiting: WaitingRequest?
    /// Nil if the request has no slot.
    var slotOwner: RequestSlots.Owner?

    /// Returns the tenant named in the query string. See `tenant(named:)`.
    package func tenant() throws(Problem) -> TenantName { try tenant(named: query("tenant")) }

    /// Returns the tenant that a path, body or header names, if the caller may access it. Without a
    /// name, returns the tenant of the caller's key, or else the default tenant.
    ///
    /// Every tenant that an endpoint reads or changes must come from this method.
    package func tenant(named text: String?) throws(Problem) -> TenantName {
        var tenant = caller.tenant ?? .standard
        if let text {
            guard let named = TenantName(text) else {
                let shown = String(shortening: text.utf8)
                throw .badRequest(
                    "tenantInvalid",
                    "'\(CredentialMask.apply(to: shown))' is not a valid tenant name; "
                        + "use 1 to 64 letters, digits, '-', '_' and '.'")
            }
            tenant = named
        }
        try caller.require(tenant: tenant)
        audit.note(tenant)
        return tenant
    }

    /// Returns the tenant that the body or the query names, or else that of the caller's key. Nil
    /// stands for the whole cluster, and only a caller without a tenant gets it.
    package func tenantOrCluster(inBody named: String? = nil) throws(Problem) -> TenantName? {
        if let named, let inQuery = query("tenant"), named != inQuery {
            throw .badRequest(
                "tenantInvalid", "the body and the query name different tenants; remove one")
        }
        let text = named ?? query("tenant")
        return text == nil && caller.tenant == nil ? nil : try tenant(named: text)
    }

    package var configurationStore: ConfigurationStore { client.adminGateway.configuration }

    package func query(_ name: String) -> String? { target.query.first { $0.name == name }?.value }

    package func flag(_ name: String) throws(Problem) -> Bool? {
        guard let text = query(name) else { return nil }
        guard text == "true" || text == "false" else {
            throw .badRequest("queryInvalid", "'\(name)' must be true or false")
        }
        return text == "true"
    }

    package func number(_ name: String, _ range: ClosedRange<Int>) throws(Problem) -> Int? {
        guard let text = query(name) else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw .badRequest(
                "queryInvalid", "'\(name)' must be \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    package func limit() throws(Problem) -> Int {
        guard let text = query("limit") else { return AdminLimits.pageDefault }
        guard let limit = Int(text), (1...AdminLimits.pageMax).contains(limit) else {
            throw .badRequest("queryInvalid", "'limit' must be 1 to \(AdminLimits.pageMax)")
        }
        return limit
    }

}

extension Problem {
    package static func member(_ name: String, _ valid: String) -> Problem {
        .badRequest("memberInvalid", "'\(name)' must be \(valid)")
    }
}
