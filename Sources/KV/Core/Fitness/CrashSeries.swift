/// Counts the crashes of one peer. A node forgets its own crashes, so its peers count them and tell
/// it in their heartbeats.
///
/// Owned by a `NodeTable`. Invariant: a series ends after `HoldOff.memory` without a crash.
package struct CrashSeries {
    /// A crash, and one more during the repair, are no pattern yet.
    private static let toleratedCrashes = 2

    private var count = 0
    private var lastAt = Duration.zero
    private var holdOff = HoldOff()

    package init() {}

    /// Records a new epoch that no orderly stop has preceded.
    package mutating func recordCrash(at time: Duration) {
        count = time < lastAt + HoldOff.memory ? count + 1 : 1
        lastAt = time
        if count > Self.toleratedCrashes { holdOff.recordFault(at: time) }
    }

    package func isLooping(at time: Duration) -> Bool { holdOff.isActive(at: time) }
}
