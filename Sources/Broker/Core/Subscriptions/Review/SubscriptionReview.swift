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
    /// The topic of a queued message that no reviewed filter matches.
    private let topic: AccessChecker.SubscribedFilter?
    /// The digests of the filters at the attach, if they must be compared, and of the listed ones.
    private let attachedDigest: UInt64?
    private var listedDigest: UInt64 = 0

    init(
        _ session: SessionRef, attachedDigest: UInt64? = nil,
        topic: AccessChecker.SubscribedFilter? = nil
    ) {
        self.session = session
        self.attachedDigest = attachedDigest
        self.topic = topic
    }

    /// Whether the listed subscriptions differ from those at the attach.
    var hasChanged: Bool { attachedDigest.map { $0 != listedDigest } ?? false }

    /// Does not depend on the order of the subscriptions.
    static func digest(of subscriptions: some Sequence<StoredSubscription>, _ hash: TableHash)
        -> UInt64
    {
        subscriptions.reduce(0) { sum, one in sum &+ one.filter.withUnsafeBytes(hash.hash) }
    }

    /// Lists the subscriptions again, so that a removed one needs no verdict.
    func restart() {
        open = []
        hasMorePages = true
        listedCount = 0
        lastFilter = nil
        listedDigest = 0
    }

    /// The next page begins with the last subscription of the previous one.
    var skip: Int { max(listedCount - 1, 0) }

    /// Takes the page at `skip`. Returns false if subscriptions were added or
    /// removed before it, because a page could then leave one out.
    func take(_ page: SubscriptionsResponse, _ hash: TableHash) -> Bool {
        guard lastFilter == nil || page.subscriptions.first?.filter == lastFilter else {
            return false
        }
        let added = page.subscriptions.dropFirst(lastFilter == nil ? 0 : 1)
        listedDigest &+= Self.digest(of: added, hash)
        if !page.hasMore, let topic { open.append(topic) }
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
