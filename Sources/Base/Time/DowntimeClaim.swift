/// What the system clock of a rebooted machine says about the downtime. It counts only if it can be
/// trusted: see `ClockRecord` for a single node, and `DowntimeVote` for a cluster.
package struct DowntimeClaim: Equatable, Sendable {
    /// The raw values are part of the link format.
    package enum Basis: UInt8, Sendable {
        /// The clock was set since the last run, or may have been.
        case contradicted = 0
        /// Nothing speaks for or against the clock.
        case unconfirmed = 1
        /// The kernel called the clock synchronized, before the downtime and after it.
        case synchronized = 2
    }

    /// The milliseconds by which the cluster time would be ahead of the node's steady time.
    package var lead: Int64
    package var basis: Basis

    package init(lead: Int64, basis: Basis) {
        self.lead = lead
        self.basis = basis
    }
}
