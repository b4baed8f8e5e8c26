import Base

/// Tells whether the cluster has just been unable to serve, as far as this node knows. It goes by
/// the gaps between the node's leases on `system`. The start of the process ends such a gap.
///
/// Owned by a `RangeHost`.
package struct ServiceGaps {
    /// The election that replaces one failed node causes a shorter gap.
    private static var gapMin: Duration { .seconds(4) }
    /// The fences of the nodes that caused an outage follow its end within this time.
    private static var aftermath: Duration { .seconds(10) }

    private var leasedAt: Instant?
    private var resumedAt = Instant.zero

    package init() {}

    package mutating func recordLease(at now: Instant) {
        if isOngoing(at: now) { resumedAt = now }
        leasedAt = now
    }

    package func hasRecent(at now: Instant) -> Bool {
        isOngoing(at: now) || now < resumedAt + Self.aftermath
    }

    private func isOngoing(at now: Instant) -> Bool {
        leasedAt.map { now >= $0 + Self.gapMin } ?? true
    }
}
