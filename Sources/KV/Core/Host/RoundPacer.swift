import Base

/// Lets the requests of many connecting clients share one round of messages in a large cluster.
///
/// A round is a log entry of a `dist` range, which every node must apply and confirm, or a
/// confirmation of the leader before it serves claims and other queries. A round costs the same for
/// one request as for many.
///
/// ```
///   quiet range       | |      |           each round starts at once
///   steady requests   ||||----|----|----|  after `burst` rounds, one per interval
/// ```
/// Intervals end at the same wall time on all nodes, so the rounds of different ranges also share
/// wake-ups and syncs. If waiting gathers nothing, as with one client that awaits each response,
/// ever more rounds start at once. A round also waits for an unfinished one before it, so rounds
/// grow when the nodes are short of CPU. Owned by one replica.
package struct RoundPacer {
    /// In a smaller cluster, a round is cheap and never waits.
    private static var nodesMin: Int { 4 }
    /// The interval is one millisecond for each node, up to this limit.
    private static var millisecondsMax: Int { 10 }
    /// After waiting this long for the previous round, a round starts with the next interval.
    private static var overlapDelay: Duration { .milliseconds(40) }
    /// A range is quiet after this long without a round.
    private static var quietTime: Duration { .milliseconds(50) }
    private static var burst: Int { 4 }
    private static var burstMax: Int { 255 }
    /// A round of this size starts at once.
    private static var requestsMax: Int { 128 }
    private static var bytesMax: Int { 16 << 10 }

    /// When the waiting round starts; `distantFuture` if none waits.
    package private(set) var startsAt = Instant.distantFuture
    private var waitsSince = Instant.zero
    private var lastStart = Instant.zero
    /// The rounds that may still start at once, and their number after the last wait.
    private var roundsLeft = burst
    private var roundsGranted = 0

    package init() {}

    /// Whether a round of this size must wait until `startsAt`. If not, it counts as started.
    package mutating func delays(
        requests: Int, bytes: Int = 0, isLastRoundOpen: Bool, nodes: Int, now: Instant,
        wallTime: WallTime
    ) -> Bool {
        guard nodes >= Self.nodesMin, (1..<Self.requestsMax).contains(requests),
            bytes < Self.bytesMax
        else {
            startsAt = .distantFuture
            return false
        }
        let isWaiting = startsAt != .distantFuture
        if isWaiting, now < startsAt { return true }
        if !isWaiting { waitsSince = now }
        let interval = UInt64(min(nodes, Self.millisecondsMax))
        let intervalEnd = now + .milliseconds(Int64(interval - wallTime.milliseconds % interval))
        if isLastRoundOpen, now < waitsSince + Self.overlapDelay {
            startsAt = intervalEnd
            return true
        } else if isWaiting {
            startsAt = .distantFuture
            roundsGranted = requests > 1 ? 0 : min(2 * roundsGranted + 1, Self.burstMax)
            roundsLeft = roundsGranted
        } else if lastStart + Self.quietTime <= now {
            roundsLeft = max(roundsLeft, Self.burst - 1)
        } else if roundsLeft > 0 {
            roundsLeft -= 1
        } else {
            startsAt = intervalEnd
            return true
        }
        lastStart = now
        return false
    }
}

extension RangeReplica {
    /// Whether the entry (in `dist`) or the queries (in `inbox` and `retain`) that this replica has
    /// collected must wait for more.
    func delaysRound(nodes: Int, now: Instant, wallTime: WallTime) -> Bool {
        let isDist = descriptor.id.store == .dist
        let requests = isDist ? (draft.isEmpty ? 0 : queries.batches) : queries.new.count
        let isOpen =
            isDist
            ? !held.isEmpty || logIndex == queries.indexAtLastRound : !queries.waiting.isEmpty
        let delays = queries.pacer.delays(
            requests: isLeading ? requests : 0, bytes: isDist ? draft.bytes.count : 0,
            isLastRoundOpen: isOpen, nodes: nodes, now: now, wallTime: wallTime)
        if !delays { queries.batches = 0 }
        if !delays, requests > 0 { queries.indexAtLastRound = logIndex }
        return delays
    }
}
