import Base

/// Decides how many messages in a row go to one member of a busy group. The messages of a run
/// share their socket writes and their acknowledgement.
///
/// A run is at most what an average member finished in an eighth of the last second, so a group of
/// slow workers gets its messages one by one. It is also at most twice what its own member finished
/// in that time, which protects a slow member among fast ones. Owned by `GroupLeases`.
package struct LeaseRuns {
    /// Bounds the messages that one run gives to a member that then stalls.
    private static var runMax: Int { 32 }

    private var second: UInt64 = 0
    /// The messages that were finished in `second`, and in the one before it.
    private var finished = 0
    private var finishedBefore = 0
    /// The messages that may still go to the member that got the last one.
    package private(set) var left = 0

    package init() {}

    /// Returns whether a new second has begun.
    package mutating func advance(to time: WallTime) -> Bool {
        let current = time.milliseconds / 1_000
        guard current != second else { return false }
        finishedBefore = current == second + 1 ? finished : 0
        second = current
        finished = 0
        left = 0
        return true
    }

    package mutating func recordFinished() { finished += 1 }

    /// An average member finishes this many runs in a second, which bounds how long a message waits
    /// behind the others of its run. A small group gains less from runs, because its members get
    /// several messages of a log entry anyway.
    private static func runsPerSecond(members: Int) -> Int { members < 16 ? 128 : 8 }

    /// `memberRate` is the number of the member's leases that ended in the last second.
    package mutating func recordLease(isSameMember: Bool, members: Int, memberRate: Int) {
        if !isSameMember || left == 0 {
            let rate = min(finishedBefore / members, 2 * memberRate)
            left = min(rate / Self.runsPerSecond(members: members), Self.runMax)
        }
        left = max(left - 1, 0)
    }
}
