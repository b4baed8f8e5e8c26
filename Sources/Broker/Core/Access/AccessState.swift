import Policy

/// The access permissions of a connection, if it is not simply allowed everything.
final class AccessState {
    /// Nil if no rules are evaluated locally, because everything is allowed or the authorizer is
    /// queried for each action.
    let permissions: CompiledPermissions?
    /// Whether the authorizer is queried for every action. If there are `permissions` too, it is
    /// queried only for actions that they allow, and never for a delivery or a will that is due.
    let isAsked: Bool
    let identity: ClientIdentity
    /// The name that `%u` stands for.
    let user: [UInt8]
    let safe: UInt8
    /// Without `permissions`: the rules that the authorizer applies itself. It never sees a prefix.
    var deferredRules: CompiledPermissions?
    var rules: CompiledPermissions? { permissions ?? deferredRules }
    /// `deferredRules`, if they must allow each delivery. They cover the subscriptions that the
    /// authorizer has granted under older rules or to an earlier connection.
    var deliveryRules: CompiledPermissions? {
        deferredRules?.allowsEveryReceive == false ? deferredRules : nil
    }
    /// Without `permissions`: whether the authorizer has asked to be queried for each delivery.
    var asksDeliveries = false
    /// Set while a resumed session's subscriptions are reviewed, and afterwards if one was denied.
    var reviewedFilters: ReviewedFilters?
    /// What the tenant is charged for the rules of the login. It does not change after CONNECT.
    var chargedBytes = 0

    init(
        _ permissions: CompiledPermissions?, isAsked: Bool, identity: ClientIdentity,
        user: [UInt8], safe: UInt8
    ) {
        self.permissions = permissions
        self.isAsked = isAsked
        self.identity = identity
        self.user = user
        self.safe = safe
    }
}
