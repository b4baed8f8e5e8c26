import Base

/// Remembers what a list of counters was at least `age` ago.
///
/// It holds at most `steps + 1` snapshots, whatever the rate of messages. Confined to one loop.
package struct CountHistory {
    private let age: Duration
    private let interval: Duration
    /// Oldest first, and at least `interval` apart.
    private var snapshots: [(time: Instant, counts: [UInt32])] = []

    package init(age: Duration, steps: Int) {
        self.age = age
        interval = age / steps
    }

    /// Takes a snapshot if one is due. Returns the newest one that has reached `age` since the
    /// last call.
    package mutating func advance(to now: Instant, counts: () -> [UInt32]) -> [UInt32]? {
        if snapshots.last.map({ now - $0.time >= interval }) ?? true {
            snapshots.append((now, counts()))
        }
        var aged: [UInt32]?
        while let oldest = snapshots.first, now - oldest.time >= age {
            aged = snapshots.removeFirst().counts
        }
        return aged
    }
}
