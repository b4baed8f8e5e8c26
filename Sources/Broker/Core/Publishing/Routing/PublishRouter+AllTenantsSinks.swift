import Policy

/// Keeps the plans in step with the sinks for all tenants; see `AllTenantsSinks`.
extension PublishRouter {
    /// False while the node starts. A message that was routed then could miss such a sink.
    @inline(__always)
    func knowsAllSinks() -> Bool {
        if !allTenantsSinks.isCurrent { reviewSinks() }
        return allTenantsSinks.isCurrent
    }

    /// Called when the configuration may have changed.
    @inline(never)
    func reviewSinks() { adoptSinks(isCurrent: services.port.hasCurrentAccessRules) }

    /// `isCurrent` must be read before the configuration is.
    func adoptSinks(isCurrent: Bool) {
        let configuration = services.options.configurationStore?.snapshot
        guard let receivers = allTenantsSinks.update(configuration, isCurrent: isCurrent) else {
            return
        }
        routing.setCommonReceivers(receivers)
    }
}
