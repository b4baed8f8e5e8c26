/// Decides whether the voters on this node are so far behind that their ranges could not rely on
/// them.
///
/// A node that has just started is behind until it has been seen not to be. Later, only a lasting
/// lag counts. Owned by `Connectivity`. Invariant: `isCatchingUp` implies `isLagging`.
package struct CatchUpWatch {
    /// The worst state of any local voter at one moment.
    package enum Sample {
        case current, behind, awaitsSnapshot, diskHangs
        /// Only `PausedReplicas` are behind. The node lags, but can start and serve clients.
        case paused
    }

    /// True until all voters have been current once.
    package private(set) var isStarting = true
    /// The node does not count towards the tolerated failures.
    package private(set) var isLagging = true
    /// The node is not ready.
    package private(set) var isCatchingUp = true
    private var currentAt = Duration.zero
    private var uncertainUntil = Duration.zero
    /// True from a pause until all voters are current again.
    private var wasPaused = false

    package init() {}

    package mutating func record(_ sample: Sample, at time: Duration) {
        if sample == .awaitsSnapshot {
            uncertainUntil = time + ConnectivityLimits.snapshotSettleTime
        } else if sample == .current || sample == .paused, time >= uncertainUntil {
            wasPaused = sample == .paused
            isStarting = false
            currentAt = time
        }
        isCatchingUp =
            isStarting || sample == .diskHangs
            || time >= currentAt + ConnectivityLimits.catchingUpAfter
        isLagging = isCatchingUp || wasPaused || time >= currentAt + ConnectivityLimits.laggingAfter
    }
}
