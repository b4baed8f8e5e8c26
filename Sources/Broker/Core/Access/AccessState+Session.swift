import Base
import Dist
import MQTT
import Policy

/// Applies access rules to the names and subscriptions of a session. `tenant` is always the name of
/// the session's tenant.
extension AccessState {
    convenience init(
        _ permissions: CompiledPermissions?, isAsked: Bool, _ identity: ClientIdentity,
        _ session: SessionHandle, tenant: UnsafeRawBufferPointer
    ) {
        let format = permissions?.format ?? .apus
        // Without rules, the user name is never substituted into a filter.
        let user = permissions == nil ? [] : Array(format.userName(of: identity).utf8)
        let safe = user.withUnsafeBytes { user in
            AccessIdentity.safeMask(
                client: session.pointee.names.clientID, user: user, tenant: tenant, format: format)
        }
        self.init(permissions, isAsked: isAsked, identity: identity, user: user, safe: safe)
        // The subscriptions for which the authorizer has asked to see deliveries still exist.
        asksDeliveries = session.pointee.access?.asksDeliveries ?? false
        // The verdicts of an authorizer count until a reload removes it.
        if isAsked || permissions?.allowsConnect == false {
            reviewedFilters = session.pointee.access?.reviewedFilters
        }
    }

    func withIdentity<Result>(
        of session: SessionHandle, tenant: UnsafeRawBufferPointer,
        _ body: (borrowing AccessIdentity) -> Result
    ) -> Result {
        user.withUnsafeBytes { user in
            body(
                AccessIdentity(
                    client: session.pointee.names.clientID, user: user, tenant: tenant, safe: safe))
        }
    }

    /// Returns false only if every topic that the session's subscriptions can match is allowed.
    func mustCheckDeliveries(
        to session: SessionHandle, tenant: UnsafeRawBufferPointer, _ filters: borrowing FilterTable
    ) -> Bool {
        if reviewedFilters != nil { return true }
        guard let permissions else { return asksDeliveries || deliveryRules != nil }
        if permissions.allowsEveryReceive { return false }
        // Only its inbox knows the subscriptions of a persistent session.
        let count = session.pointee.filters.count
        if session.pointee.windows.isStored || count > WorkerLimits.reauthorizedFiltersMax {
            return true
        }
        for slot in session.pointee.filters.array {
            guard let whole = filters.filter(slot: slot).map({ [UInt8]($0.filter) }),
                let subscriber = filters.subscriber(session: session.index, slot: slot)
            else { return true }
            if permissions.deniesPrefixes, SharedName.hasPrefix(whole) { return true }
            let granted = SubscriptionOptions(rawValue: subscriber.options).maximumQoS
            let isAllowed = withIdentity(of: session, tenant: tenant) {
                permissions.allowsAll(SharedName(whole)?.filter ?? whole, upTo: granted, $0)
            }
            if !isAllowed { return true }
        }
        return false
    }
}

extension CompiledPermissions {
    /// Whether every topic that `filter` matches may be received, with each QoS up to `granted`.
    fileprivate func allowsAll(
        _ filter: [UInt8], upTo granted: QoS, _ identity: borrowing AccessIdentity
    ) -> Bool {
        for qos in 0...granted.rawValue {
            let verdict = decide(.subscribe, ParsedTopic(filter), qos: qos, identity)
            if verdict != .allowed(needsDeliveryCheck: false) { return false }
        }
        return true
    }
}
