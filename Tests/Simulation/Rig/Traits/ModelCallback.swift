import Policy

/// The authorisation callback of the tenants with the trait `callback`. Only visitors need it.
/// `RigPort` delays its verdicts on subscriptions.
final class ModelCallback {
    var tenants: Set<TenantName> = []
    /// The tenants in which it now denies every subscription.
    var denying: Set<TenantName> = []
    /// How often a worker has been told that each client may subscribe.
    private var grants: [TenantName: [String: Int]] = [:]

    func judges(_ user: String, in tenant: TenantName) -> Bool {
        tenants.contains(tenant) && user.hasPrefix(Visitor.userPrefix)
    }

    func verdict(onSubscriptionOf client: ClientIdentity) -> AccessVerdict {
        denying.contains(client.tenant)
            ? .denied(reason: "the model denies it") : .allowed(needsDeliveryCheck: false)
    }

    func recordArrival(of verdict: AccessVerdict, for client: ClientIdentity) {
        guard case .allowed = verdict else { return }
        grants[client.tenant, default: [:]][client.clientID, default: 0] += 1
    }

    func grantCount(of client: RigClient) -> Int { grants[client.tenant]?[client.clientID] ?? 0 }
}
