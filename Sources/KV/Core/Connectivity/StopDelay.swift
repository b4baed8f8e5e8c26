/// Decides for how long a stopping node keeps voting for the sake of the other nodes.
///
/// The result is also computed while the node is not stopping, so that its workers already have it
/// when the signal arrives. Owned by `Connectivity`. Invariant: no stop is delayed for longer than
/// `ConnectivityLimits.stopDelayMax`.
package struct StopDelay {
    /// What the local ranges would lack without this node.
    package enum Need: Equatable {
        case nothing
        /// A range would have to wait for a voter that is catching up.
        case currentVoter
        /// A range would lose its quorum, so the other nodes must first postpone their clients'
        /// wills. `commits` changes for as long as they do.
        case quorum(commits: UInt64)
    }

    private var need = Need.nothing
    private var changedAt = Duration.zero
    private var stayingAt = Duration.zero

    package init() {}

    /// Returns whether the node must keep running.
    package mutating func review(_ current: Need, isStopping: Bool, at time: Duration) -> Bool {
        if !isStopping { stayingAt = time }
        if !isStopping || current != need { (need, changedAt) = (current, time) }
        switch need {
        case .nothing: return false
        case .currentVoter: return time < stayingAt + ConnectivityLimits.stopDelayMax
        case .quorum:
            return time < changedAt + ConnectivityLimits.lastVoteQuietTime
                && time < stayingAt + ConnectivityLimits.lastVoteDelayMax
        }
    }
}
