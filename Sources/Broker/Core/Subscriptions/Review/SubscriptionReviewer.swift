import Base
import Inbox
import Policy

/// Asks the authorizer again about the subscriptions of a resumed session, except the API's.
///
/// ```
///   attach -> wait for a turn -> read a page of subscriptions -> ask about its filters -> deliver
///        \-> CONNACK   ^---------- after a failure and a pause ------------/
/// ```
/// Until every filter has a verdict, the session and its groups get no credit, so their messages
/// stay in their queues. The client can publish and subscribe meanwhile. A denied subscription is
/// kept, and only its messages are dropped: a client with Session Present need not subscribe again,
/// so it would not recover from a mistaken denial.
///
/// A queued message that no subscription matches starts another review, which asks about its topic.
///
/// Confined to the worker's loop. Holds one review for each connection; see `ReviewQueue`.
final class SubscriptionReviewer {
    /// The most filters of one session that the authorizer is asked about at a time.
    private static let batchMax = 8
    /// A failed review keeps its turn for this long, which limits the attempts during an outage.
    private static let pause = Duration.seconds(1)

    private let services: WorkerServices
    private let accessChecker: AccessChecker
    private let deliverer: Deliverer
    private let groupHandler: GroupHandler
    private var queues: [TenantSlot: ReviewQueue] = [:]

    init(
        _ services: WorkerServices, _ accessChecker: AccessChecker, _ deliverer: Deliverer,
        _ groupHandler: GroupHandler
    ) {
        self.services = services
        self.accessChecker = accessChecker
        self.deliverer = deliverer
        self.groupHandler = groupHandler
    }

    func add(_ session: SessionHandle, _ attachment: AttachResult) {
        let hasBacklog = attachment.queuedMessages > 0
        let leftovers: ReviewedFilters.Leftovers =
            attachment.hasMoreSubscriptions
            ? .any : hasBacklog ? .before(sequence: attachment.nextSequence) : .none
        let ref = session.ref
        let reviewed = ReviewedFilters(leftovers) { [unowned self] topic in
            services.withSession(ref) { begin(SubscriptionReview(ref, topic: topic), .backlog, $0) }
        }
        accessChecker.beginReview(reviewed, session)
        let digest = SubscriptionReview.digest(of: attachment.subscriptions, services.hash)
        begin(
            SubscriptionReview(ref, attachedDigest: digest), hasBacklog ? .backlog : .idle, session)
    }

    private func begin(
        _ review: SubscriptionReview, _ priority: ReviewQueue.Priority, _ session: SessionHandle
    ) {
        session.pointee.stored?.awaitsReview = true
        enqueue(review, priority, session.pointee.tenant)
        startReviews(of: session.pointee.tenant)
    }

    private func enqueue(
        _ review: SubscriptionReview, _ priority: ReviewQueue.Priority, _ tenant: TenantSlot
    ) {
        let queue = queues[tenant] ?? ReviewQueue()
        queues[tenant] = queue
        queue.add(review, priority) { services.find($0) != nil }
    }

    private func startReviews(of tenant: TenantSlot) {
        guard let queue = queues[tenant] else { return }
        queue.start { advance($0, tenant) }
        if queues[tenant]?.isIdle == true { queues[tenant] = nil }
    }

    private func endTurn(of tenant: TenantSlot) {
        queues[tenant]?.end()
        startReviews(of: tenant)
    }

    private func advance(_ review: SubscriptionReview, _ tenant: TenantSlot) {
        while let session = services.find(review.session) {
            if review.open.isEmpty {
                if review.hasMorePages { return readPage(review, session) }
                if review.hasChanged { session.pointee.access?.reviewedFilters?.leftovers = .any }
                release(session)
                break
            }
            guard askAboutBatch(review, session) else { return }
        }
        endTurn(of: tenant)
    }

    private func readPage(_ review: SubscriptionReview, _ session: SessionHandle) {
        let (name, tenant) = (services.sessionName(session), session.pointee.tenant)
        let query = InboxQuery.subscriptions(name, skip: UInt32(review.skip))
        let isSent = services.query(query, about: name) { [self] response in
            guard let session = services.find(review.session) else { return endTurn(of: tenant) }
            guard let page = response.flatMap(SubscriptionsResponse.decode),
                review.take(page, services.hash)
            else { return retry(review, tenant) }
            for subscription in page.subscriptions {
                let filters = SubscriptionReview.filters(of: subscription)
                if subscription.isFromAPI {
                    for filter in filters {
                        session.pointee.access?.reviewedFilters?.allow(filter.bytes)
                    }
                } else {
                    review.open += filters
                }
            }
            advance(review, tenant)
        }
        if !isSent { retry(review, tenant) }
    }

    /// Returns true if the batch is settled already. Otherwise the review continues by itself.
    private func askAboutBatch(_ review: SubscriptionReview, _ session: SessionHandle) -> Bool {
        let tenant = session.pointee.tenant
        let batch = review.open.suffix(Self.batchMax).filter {
            accessChecker.needsReview($0, session)
        }
        review.open.removeLast(min(Self.batchMax, review.open.count))
        // Verdicts from a cache return to the caller's loop, so that many cannot exhaust the stack.
        var (hasReturned, isSettled) = (false, false)
        accessChecker.review(batch, session) { [self] verdicts in
            guard let session = services.find(review.session) else { return endTurn(of: tenant) }
            let failed = zip(batch, verdicts).filter { !accessChecker.apply($1, to: $0, session) }
            guard failed.isEmpty else { return retry(review, tenant) }
            if hasReturned { advance(review, tenant) } else { isSettled = true }
        }
        hasReturned = true
        return isSettled
    }

    private func retry(_ review: SubscriptionReview, _ tenant: TenantSlot, at due: Instant? = nil) {
        let due = due ?? services.now + Self.pause
        guard services.now >= due else {
            return services.retryLater { [self] in retry(review, tenant, at: due) }
        }
        review.restart()
        enqueue(review, .retry, tenant)
        endTurn(of: tenant)
    }

    private func release(_ session: SessionHandle) {
        session.pointee.stored?.awaitsReview = false
        accessChecker.endReview(session)
        // Otherwise CONNACK starts the deliveries.
        guard session.pointee.phase == .live else { return }
        for membership in session.pointee.cold?.share?.memberships ?? []
        where membership.isGranted && !membership.isLeaving {
            groupHandler.grantGroupCredit(membership, session)
        }
        deliverer.resumeOutput(session)
    }
}
