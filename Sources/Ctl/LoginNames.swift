/// How the node at `--url` finds the tenant of a user name.
struct LoginNames {
    /// The node's `tenancy.fromUsername`: whether `acme/ann` is the user `ann` of `acme`.
    let havePrefix: Bool
    /// The tenant of a user for which a request names none.
    let standardTenant: String

    init(_ client: APIClient) throws(CtlError) {
        let caller = try client.caller()
        havePrefix = caller.tenantFromUsername ?? true
        standardTenant = caller.tenant ?? "default"
    }
}
