import CommandLines

/// `--tenant` or `--all-tenants`, for a ban.
struct BanScopeOptions: ParsableArguments {
    @Option(help: "The tenant. (default: that of the API key, or 'default')")
    var tenant: String?

    @Flag(help: "The ban applies in every tenant.")
    var allTenants = false

    var isGiven: Bool { tenant != nil || allTenants }

    func validate() throws {
        guard allTenants, tenant != nil else { return }
        throw ValidationError("give either --tenant or --all-tenants")
    }

    /// The tenant of the ban; nil stands for all tenants.
    func tenant(of target: BanTarget) throws(CtlError) -> String? {
        // A certificate is the same in every tenant, so its ban applies wherever the key may ban.
        if target.kind == .certificate, !isGiven { return try target.client.caller().tenant }
        guard allTenants else { return tenant ?? target.standardTenant() }
        // The API would take the missing tenant for that of the key.
        if let own = try target.client.caller().tenant {
            throw CtlError(
                .refused, "--all-tenants needs a key without a tenant; this one belongs to '\(own)'"
            )
        }
        return nil
    }
}
