import Base

/// Decides when a node restarts because its state store cannot go on.
///
/// A restart closes every connection, and cures nothing while the cause lasts. The first one is
/// immediate. Each further one in a row waits twice as long as the one before.
package struct StoreRestartRule {
    /// How long after its start a node restarts for the second time in a row, and at most.
    private static let delayMin = Duration.seconds(15)
    private static let delayMax = Duration.seconds(300)
    /// A store that has worked for this long ends the row.
    private static let healthyTime = Duration.seconds(600)
    /// RocksDB resumes by itself after a full disk, for which it looks every five seconds.
    private static let resumeTime = Duration.seconds(15)

    /// The restarts in a row that have led to this process.
    package private(set) var restarts: Int
    private let start: Instant
    /// Since when the store has been failing although the disk has room.
    private var curableSince: Instant?

    package init(restarts: Int, start: Instant) {
        self.restarts = restarts
        self.start = start
    }

    /// Records that the store works. Returns true if that ends a row of restarts.
    package mutating func recordHealth(at now: Instant) -> Bool {
        curableSince = nil
        guard restarts > 0, now >= start + Self.healthyTime else { return false }
        restarts = 0
        return true
    }

    /// Records that the store cannot go on, and returns whether to restart now. `hasRoom` says
    /// whether the disk has room for a start.
    package mutating func isDue(after error: StoreError, hasRoom: Bool, at now: Instant) -> Bool {
        curableSince = hasRoom ? curableSince ?? now : nil
        guard let curableSince else { return false }
        if error.kind == .full, !error.isQuota, now < curableSince + Self.resumeTime {
            return false
        }
        return now >= start + delay
    }

    private var delay: Duration {
        guard restarts > 0 else { return .zero }
        return min(Self.delayMin * (1 << min(restarts - 1, 16)), Self.delayMax)
    }
}
