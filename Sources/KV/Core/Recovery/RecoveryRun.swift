import Base

/// Coordinates a recovery: polls all surviving nodes in rounds and derives orders from their
/// reports.
///
/// Owned by the consensus machine of the node that received the request. Nothing is persisted: each
/// round starts from the current state of the replicas. Holds one report per node.
struct RecoveryRun {
    /// The current poll, which is resent until all survivors have responded.
    private(set) var poll: RecoveryPoll
    let startedAt: Int
    private var known: Set<NodeID>
    private var gone: Set<NodeID> = []
    private var reports: [NodeID: RecoveryReport] = [:]
    /// The stuck ranges, each with the tick since which its replicas have been unchanged.
    private var stuck: [RangeID: (survivors: RangeSurvivors, since: Int)] = [:]
    /// The gaps and overlaps in the key space, and the tick since which they have been unchanged
    /// with everything else settled.
    private var coverageProblems: (gaps: [LostSpan], superseded: [RangeID], since: Int)?
    private var orderedAt = 0
    private var healthySince: Int?

    init(lost: Set<NodeID>, on node: NodeID, round: UInt64, at tick: Int) {
        poll = RecoveryPoll(round: round, stage: .survey, lost: lost)
        known = [node]
        startedAt = tick
    }

    var survivors: [NodeID] { known.subtracting(gone).subtracting(poll.lost).sorted() }
    var silent: [NodeID] { survivors.filter { reports[$0] == nil } }

    mutating func receive(_ report: RecoveryReport, from node: NodeID) {
        guard report.round == poll.round, known.contains(node) else { return }
        reports[node] = report
        known.formUnion(report.known)
        gone.formUnion(report.gone)
    }

    private var ranges: [(key: RangeID, value: RangeSurvivors)] {
        let lost = poll.lost.union(gone)
        return Dictionary(grouping: survivors.flatMap { reports[$0]?.views ?? [] }, by: \.range)
            .mapValues { RangeSurvivors($0, lost: lost) }.sorted { $0.key < $1.key }
    }

    private var coverage: Coverage {
        Coverage(joining: survivors.compactMap { reports[$0]?.coverage })
    }

    /// The response to the operator's request, based on the reports so far.
    func response(fronts: Set<NodeID>) -> RecoveryResponse {
        let heard = Set(reports.values.flatMap(\.heard))
        if !heard.isEmpty { return RecoveryResponse(.heard, nodes: heard) }
        if !silent.isEmpty { return RecoveryResponse(.silent, nodes: Set(silent)) }
        let unknown = poll.lost.subtracting(known).subtracting(gone).subtracting(fronts)
        if !unknown.isEmpty { return RecoveryResponse(.unknown, nodes: unknown) }
        var response = RecoveryResponse(
            .possible, nodes: poll.lost,
            ranges: ranges.filter { $0.value.lacksMajority || $0.value.isStuck }.map(\.key))
        response.lostSpans = coverage.gaps
        return response
    }

    /// The replicas on `fronts` may be ahead of the one from which `system` is recovered.
    mutating func beginRepair(expelling fronts: Set<NodeID>) {
        poll.lost.formUnion(fronts)
        beginRound(.repair)
    }

    private mutating func beginRound(_ stage: RecoveryPoll.Stage) {
        poll.round &+= 1
        poll.stage = stage
        reports = [:]
    }

    /// Called when all survivors have reported. Starts the next round with the resulting orders, or
    /// ends the recovery.
    mutating func conclude(at tick: Int, electionTicks: Int) {
        let ranges = ranges
        let still = RecoveryLimits.stableTimeouts * electionTicks
        let patience = RecoveryLimits.patienceTimeouts * electionTicks
        let highest = coverage.highest
        let before = stuck
        stuck = [:]
        poll.orders = []
        for (range, survivors) in ranges where survivors.isStuck {
            let since = before[range].flatMap { $0.survivors == survivors ? $0.since : nil } ?? tick
            stuck[range] = (survivors, since)
            let due =
                survivors.lacksMajorityEverywhere ? since + still : max(since, orderedAt) + patience
            if tick >= due, let order = survivors.order(above: highest) {
                poll.orders.append(order)
            }
        }
        if !poll.orders.isEmpty {
            orderedAt = tick
            poll.hasForced = true
        }
        let led = Set(ranges.filter(\.value.isLed).map(\.key))
        let isLed = led.count == ranges.count && led.isSuperset(of: coverage.replicas.map(\.id))
        let isCovered = coverKeys(isLed: isLed, at: tick, electionTicks: electionTicks)
        let isWell = isLed && isCovered && reports.values.allSatisfy(\.hasExpelled)
        healthySince = isWell ? healthySince ?? tick : nil
        beginRound(tick >= (healthySince ?? tick) + still ? .end : .repair)
    }

    /// Returns whether each key belongs to exactly one range, and otherwise issues the orders to
    /// fix that. Orders are issued only when all ranges have a leader, because until then their
    /// logs may contain splits.
    private mutating func coverKeys(isLed: Bool, at tick: Int, electionTicks: Int) -> Bool {
        let coverage = coverage
        let (gaps, superseded, before) = (coverage.gaps, coverage.superseded, coverageProblems)
        coverageProblems = nil
        poll.superseded = []
        poll.successors = []
        if gaps.isEmpty, superseded.isEmpty { return true }
        // Always choose the same node, so that it can recognize a duplicate order.
        guard isLed, coverage.isSettled, let node = survivors.first else { return false }
        var since = tick
        if let before, before.gaps == gaps, before.superseded == superseded { since = before.since }
        coverageProblems = (gaps, superseded, since)
        guard tick >= since + RecoveryLimits.gapTimeouts * electionTicks else { return false }
        poll.hasForced = true
        poll.superseded = superseded
        // The rows of superseded ranges are in the gaps and must be deleted first.
        guard superseded.isEmpty else { return false }
        let lost = poll.lost.union(gone)
        poll.successors = gaps.map { $0.successor(on: node, lost: lost, above: coverage.highest) }
        return false
    }
}
