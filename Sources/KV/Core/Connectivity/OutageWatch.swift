/// Decides what a node does with its clients while it cannot serve them.
///
/// Owned by `Connectivity`. Invariant: within one outage, `service` only moves from `serving`
/// through `refusing` to `closing`.
package struct OutageWatch {
    package private(set) var service = ClusterView.Service.serving
    private var since: Duration?
    private var isStall = false

    package init() {}

    /// Records that the missing voters are stalled, and not cut off or dead.
    package mutating func recordStall() { isStall = true }

    package mutating func review(
        canServe: Bool, isExcluded: Bool, at time: Duration,
        closeAfter: Duration = ConnectivityLimits.closeAfter
    ) {
        guard !canServe || isExcluded else {
            self = OutageWatch()
            return
        }
        let start = since ?? time
        since = start
        let wait = isStall ? max(closeAfter, ConnectivityLimits.closeAfterStall) : closeAfter
        if isExcluded || time >= start + wait {
            service = .closing
        } else if service == .serving, time >= start + ConnectivityLimits.refuseAfter {
            service = .refusing
        }
    }
}
