import Base
import Inbox
import MQTT
import Policy

/// The authorizer's part in the review of a resumed session; see `SubscriptionReviewer`.
extension AccessChecker {
    /// A filter in the form that an authorizer is asked about.
    struct SubscribedFilter {
        let bytes: [UInt8]
        let qos: QoS
        /// Whether this is the topic of a queued message whose subscription has been removed.
        var isTopic = false

        var text: String { String(decoding: bytes, as: UTF8.self) }
        var action: AccessAction { .subscribe(filter: text, qos: qos.rawValue) }
    }

    func beginReview(_ reviewed: ReviewedFilters, _ session: SessionHandle) {
        session.pointee.access?.reviewedFilters = reviewed
        session.pointee.flags.insert(.checksDelivery)
    }

    /// Without a denial or a backlog, deliveries cost no more than those of a new session.
    func endReview(_ session: SessionHandle) {
        guard session.pointee.access?.reviewedFilters?.isHarmless != false else { return }
        session.pointee.access?.reviewedFilters = nil
        updateDeliveryChecks(session)
    }

    /// Ends the review when the first entry arrives that was queued for this connection.
    @inline(__always)
    func recordPush(of sequence: UInt64, _ session: SessionHandle) {
        if session.pointee.flags.contains(.checksDelivery) { passLeftovers(sequence, session) }
    }

    @inline(never)
    private func passLeftovers(_ sequence: UInt64, _ session: SessionHandle) {
        guard let reviewed = session.pointee.access?.reviewedFilters,
            case .before(let firstLive) = reviewed.leftovers, sequence >= firstLive,
            session.pointee.stored?.awaitsReview != true
        else { return }
        reviewed.leftovers = .none
        endReview(session)
    }

    /// The topic about which the authorizer must be asked, if only a removed subscription can have
    /// caused this message.
    func unreviewedTopic(of message: inout Message, sequence: UInt64, _ session: SessionHandle)
        -> [UInt8]?
    {
        guard let reviewed = session.pointee.access?.reviewedFilters,
            reviewed.leftovers.includes(sequence)
        else { return nil }
        var topics = [Array(message.topicName)]
        if QueueRole(message.publisher).publishesReplays {
            let origin = ReplayFilter.origin(of: message)
            topics = [origin.streamTopic ?? [], origin.inner]
        }
        return topics.first { !reviewed.covers($0) }
    }

    /// Asks about the topic of an entry that waits, unless a review is running. The session's
    /// deliveries resume with the response, perhaps before this returns.
    @inline(never)
    func reviewTopic(
        of message: inout Message, sequence: UInt64, _ qos: QoS, _ session: SessionHandle
    ) {
        guard session.pointee.stored?.awaitsReview != true,
            let topic = unreviewedTopic(of: &message, sequence: sequence, session)
        else { return }
        session.pointee.access?.reviewedFilters?
            .reviewTopic(SubscribedFilter(bytes: topic, qos: qos, isTopic: true))
    }

    /// Whether the authorizer must be asked. One that applies the rules itself would deny the whole
    /// filter if they deny a part of it, so such a filter is left to the checks of deliveries.
    func needsReview(_ filter: SubscribedFilter, _ session: SessionHandle) -> Bool {
        guard let access = session.pointee.access,
            access.reviewedFilters?.hasVerdict(on: filter) == false
        else { return false }
        guard case .denied? = access.deferredRules?.judge(filter.action, of: access.identity)
        else { return true }
        access.reviewedFilters?.record(isAllowed: true, for: filter)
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
            session.pointee.access?.reviewedFilters?.record(isAllowed: true, for: filter)
        case .denied:
            session.pointee.access?.reviewedFilters?.record(isAllowed: false, for: filter)
            // The drop of each message is logged.
            if filter.isTopic { break }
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
