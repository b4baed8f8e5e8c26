import Policy

/// The sender of a request.
package struct CallerBody: ResponseBody {
    package let name, tenant: String?
    package let source: String
    package let role: APIRole
    package let expiresAt: UInt64?
    package let tenantFromUsername: Bool

    package init(
        name: String?, tenant: String?, source: String, role: APIRole, expiresAt: UInt64?,
        tenantFromUsername: Bool
    ) {
        self.name = name
        self.tenant = tenant
        self.source = source
        self.role = role
        self.expiresAt = expiresAt
        self.tenantFromUsername = tenantFromUsername
    }
}
