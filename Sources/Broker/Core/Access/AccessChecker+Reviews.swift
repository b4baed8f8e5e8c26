import Base
import MQTT
import Policy

/// The authorizer's part in the review of a resumed session; see `SubscriptionReviewer`.
extension AccessChecker {
    /// A filter in the form that an authorizer is asked about.
    struct SubscribedFilter {
        let bytes: [UInt8]
        let qos: QoS

        var text: String { String(decoding: bytes, as: UTF8.self) }
        var action: AccessAction { .subscribe(filter: text, qos: qos.rawValue) }
    }

    func beginReview(_ session: SessionHandle) {
        session.pointee.access?.reviewedFilters = ReviewedFilters()
        session.pointee.flags.insert(.checksDelivery)
    }

    /// Without a denial, the session's deliveries cost no more than those of a new one.
    func endReview(_ session: SessionHandle) {
        guard session.pointee.access?.reviewedFilters?.hasDenials != true else { return }
        session.pointee.access?.reviewedFilters = nil
        updateDeliveryChecks(session)
    }

    /// Whether the authorizer must be asked. One that applies the rules itself would deny the whole
    /// filter if they deny a part of it, so such a filter is left to the checks of deliveries.
    func needsReview(_ filter: SubscribedFilter, _ session: SessionHandle) -> Bool {
        guard let access = session.pointee.access,
            access.reviewedFilters?.allows(filter.bytes) == false
        else { return false }
        guard case .denied? = access.deferredRules?.judge(filter.action, of: access.identity)
        else { return true }
        access.reviewedFilters?.allow(filter.bytes)
        return false
    }

    /// Asks about the filters. Calls `completion` once, perhaps before it returns, and also if the
    /// connection has closed.
    func review(
        _ filters: [SubscribedFilter], _ session: SessionHandle,
        then completion: @escaping ([AccessVerdict]) -> Void
    ) {
        let authorization = PendingAuthorization(.review(completion), filters.map(\.action))
        let client = identity(session)
        let deadline = services.now + timeout(of: session)
        authorizations.begin(authorization, &services.timers, deadline: deadline) { action, token in
            services.port.authorize(action, of: client, token: token)
        }
        if authorization.waiting == 0 { completion(authorization.finalVerdicts) }
    }

    /// Returns false if the check has failed, and must be repeated.
    func apply(_ verdict: AccessVerdict, to filter: SubscribedFilter, _ session: SessionHandle)
        -> Bool
    {
        switch settled(verdict, session) {
        case .failed: return false
        case .allowed(let needsDeliveryCheck):
            if needsDeliveryCheck { session.pointee.access?.asksDeliveries = true }
            session.pointee.access?.reviewedFilters?.allow(filter.bytes)
        case .denied:
            session.pointee.access?.reviewedFilters?.deny(filter.bytes)
            let cause = EventCause(
                "the authorizer denies this subscription of the resumed session, so its messages "
                    + "are dropped; delete it, or allow it there or add it again through the API, "
                    + "and then disconnect the client")
            services.report(.subActionDisallow, session, because: cause) {
                .access(.subActionDisallow(filter: filter.text, qos: Int(filter.qos.rawValue)))
            }
        }
        return true
    }
}
