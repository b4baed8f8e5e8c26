import Base

/// Decides when a partition lists the tenants' queues again. Messages gather in their queues
/// meanwhile, so that one listing, one round of fetches and one batch serve many.
package struct ListingPace {
    /// The shortest pause between two listings.
    package static let pauseMin = Duration.milliseconds(20)
    /// How much of `batch.delay` the pause replaces at most.
    private static let gatheringMax = Duration.milliseconds(250)
    /// These keep the listings to a few percent of a core, however long they are.
    private static let pausePerRange = Duration.milliseconds(2)
    private static let pausePerQueue = Duration.microseconds(100)

    private let gathering: Duration
    private var listedAt = Instant.zero
    /// What the last listing has cost so far.
    private var ranges = 0
    private var queues = 0
    private var isWanted = true

    package init(batchDelay: Duration) {
        gathering = min(max(batchDelay, Self.pauseMin), Self.gatheringMax)
    }

    /// What remains of `batch.delay` once the messages are read.
    package static func remainder(of batchDelay: Duration) -> Duration {
        max(batchDelay - gatheringMax, .zero)
    }

    /// A listing is due every `SinkLimits.reviewInterval`, because a wake-up can be lost.
    package var dueAt: Instant {
        let cost = Self.pausePerRange * ranges + Self.pausePerQueue * queues
        let pause = isWanted ? max(gathering, cost) : SinkLimits.reviewInterval
        return listedAt + min(pause, SinkLimits.reviewInterval)
    }

    /// Notes that a queue may have messages that no listing has shown.
    package mutating func request() { isWanted = true }

    package mutating func recordStart(ranges: Int, now: Instant) {
        listedAt = now
        self.ranges = ranges
        queues = 0
        isWanted = false
    }

    package mutating func recordListed(_ count: Int) { queues += count }
}
