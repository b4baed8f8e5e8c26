import Base
import Inbox
import MQTT
import Policy

/// The progress of one connection through its session's subscriptions. Holds one page of them.
final class SubscriptionReview {
    let session: SessionRef
    /// The filters of the current page that have no verdict yet.
    var open: [AccessChecker.SubscribedFilter] = []
    private(set) var hasMorePages = true
    private var listedCount = 0
    private var lastFilter: [UInt8]?

    init(_ session: SessionRef) { self.session = session }

    /// The next page begins with the last subscription of the previous one.
    var skip: Int { max(listedCount - 1, 0) }

    /// Takes the page at `skip`. Returns false and starts over if subscriptions were added or
    /// removed before it, because a page could then leave one out.
    func take(_ page: SubscriptionsResponse) -> Bool {
        guard lastFilter == nil || page.subscriptions.first?.filter == lastFilter else {
            (listedCount, lastFilter) = (0, nil)
            return false
        }
        listedCount = skip + page.subscriptions.count
        lastFilter = page.subscriptions.last?.filter
        hasMorePages = page.hasMore
        return true
    }

    /// What an authorizer was asked about at SUBSCRIBE.
    static func filters(of subscription: StoredSubscription) -> [AccessChecker.SubscribedFilter] {
        let whole = subscription.filter
        let replay = ParsedTopic(replay: whole).flatMap(ReplayFilter.init)
        let qos = SubscriptionOptions(rawValue: subscription.options).maximumQoS
        return (replay?.accessFilters ?? [SharedName(whole)?.filter ?? whole]).map {
            AccessChecker.SubscribedFilter(bytes: $0, qos: qos)
        }
    }
}
