import Base

/// Decides what a loop sends to other balancers. See `LoadUpdate` for the paths.
///
/// Invariant: a report that equals the last one sent is held back until `refreshAt`, so an idle
/// loop sends almost nothing. Bounded like a `LoadUpdate`.
struct LoadExchange {
    private var lastReport: LoopReport?
    private var refreshAt = Instant.zero
    /// On the first worker: what the loops of this node, and the other nodes, have not been told.
    private var forLoops = LoadUpdate()
    private var forNodes = LoadUpdate()

    /// Returns whether to send the report, and if so records it as sent.
    mutating func takeReport(_ report: LoopReport, refreshAfter: Duration, at now: Instant) -> Bool
    {
        if let lastReport, !report.differs(from: lastReport), now < refreshAt { return false }
        lastReport = report
        refreshAt = now + refreshAfter
        return true
    }

    /// Sends the next report even if it is unchanged.
    mutating func refreshSoon() { refreshAt = .zero }

    mutating func collect(_ update: LoadUpdate, isFromOwnNode: Bool) {
        forLoops.merge(update)
        if isFromOwnNode { forNodes.merge(update.withLeadersOnly) }
    }

    mutating func takeCollected() -> (forLoops: LoadUpdate, forNodes: LoadUpdate) {
        defer { (forLoops, forNodes) = (LoadUpdate(), LoadUpdate()) }
        return (forLoops, forNodes)
    }
}
