/// An authorizer that knows which tenants a change of its rules concerns.
package protocol TenantScopedAuthoriser: Authoriser {
    /// The tenants whose clients may have lost access since `epoch`, or nil for all.
    func restrictedTenants(since epoch: UInt64) -> [TenantName]?
    /// The same for the clients within those tenants.
    func restrictedNames(since epoch: UInt64) -> [RestrictedName]?
}
