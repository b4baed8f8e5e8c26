/// The reviews of one tenant that wait for their turn on one worker.
///
/// At most `runningMax` run at a time, so that a storm of resumed sessions cannot fill the
/// authorizer's queue, in which the checks of other clients would then fail. Those of closed
/// connections are removed whenever the queue has doubled.
final class ReviewQueue {
    /// The order in which reviews start.
    enum Priority: Int, CaseIterable {
        /// The session has queued messages.
        case backlog
        case idle
        /// An earlier attempt has failed. It must not hold up sessions that can succeed.
        case retry
    }

    private static let runningMax = 16
    private static let pruneCountMin = 1_024

    private var waiting = Priority.allCases.map { _ in ArraySlice<SubscriptionReview>() }
    private var runningCount = 0
    private var pruneCount = ReviewQueue.pruneCountMin
    /// Set while reviews are being started, because one can end before the next has started.
    private var isStarting = false

    private var waitingCount: Int { waiting.reduce(0) { $0 + $1.count } }
    var isIdle: Bool { runningCount == 0 && waitingCount == 0 }

    func add(_ review: SubscriptionReview, _ priority: Priority, isOpen: (SessionRef) -> Bool) {
        waiting[priority.rawValue].append(review)
        guard waitingCount >= pruneCount else { return }
        waiting = waiting.map { reviews in ArraySlice(reviews.filter { isOpen($0.session) }) }
        pruneCount = max(2 * waitingCount, Self.pruneCountMin)
    }

    /// Passes the reviews that may run now to `run`. Each must lead to one call of `end`.
    func start(_ run: (SubscriptionReview) -> Void) {
        guard !isStarting else { return }
        isStarting = true
        defer { isStarting = false }
        while runningCount < Self.runningMax, let first = waiting.firstIndex(where: { !$0.isEmpty })
        {
            runningCount += 1
            run(waiting[first].removeFirst())
        }
    }

    func end() { runningCount -= 1 }
}
