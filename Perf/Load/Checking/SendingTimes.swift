import Base

/// Records roughly when one loop's publishers sent their messages, so that a loss can be dated.
///
/// Owned by a `ScenarioLedger`, and bounded like a `PublishHistory`. A shard's `SubscriptionLog`
/// has such a history already.
struct SendingTimes {
    private static let interval = Duration.milliseconds(500)

    private(set) var history: PublishHistory?
    private let start: Instant
    private var due: Instant

    init(start: Instant) {
        self.start = start
        due = start
    }

    mutating func record(_ publishers: UnsafeBufferPointer<Publisher>, now: Instant) {
        guard now >= due else { return }
        due = now + Self.interval
        if history == nil { history = PublishHistory(streams: publishers.map(\.stream)) }
        // The responses do not matter here, and the two lists share their memory.
        let sent = publishers.map(\.sequence)
        history?.record(sent: sent, answered: sent, at: Int((now - start).nanoseconds))
    }
}
