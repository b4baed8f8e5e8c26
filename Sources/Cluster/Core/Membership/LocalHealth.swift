import Base

/// A score of how much this node should distrust its own failure detection (Lifeguard's local
/// health awareness).
///
/// A node that is slow or partitioned would consider every other node dead. It can detect this from
/// several signs: pings without an ack, indirect probers that do not even send a nack, suspicions
/// that it had to refute, and a loop that runs late. Each sign adds a point, and each acknowledged
/// ping removes one. Probe timers are multiplied by `points + 1`. Meanwhile, healthy nodes detect
/// the real failures.
package struct LocalHealth: Equatable, Sendable {
    package static let pointsMax = 8

    /// The score. 0 means healthy.
    package private(set) var points = 0

    package init() {}

    package mutating func worsen(by count: Int = 1) { points = min(points + count, Self.pointsMax) }

    package mutating func improve() { points = max(points - 1, 0) }

    package func stretched(_ span: Duration) -> Duration { span * (points + 1) }
}

/// Scales timeouts and retransmission counts with the cluster size.
package enum MemberScale {
    /// Returns the decimal logarithm in thousandths. It is interpolated linearly between powers of
    /// two, so the result is at most 27 too low.
    static func logarithm(_ count: Int) -> Int {
        guard count > 1 else { return 0 }
        let bits = Int.bitWidth - 1 - count.leadingZeroBitCount
        let part = ((count - (1 << bits)) * 1_000) >> bits
        return (bits * 1_000 + part) * 30_103 / 100_000
    }

    /// Returns how many times an update is transmitted.
    package static func repetitions(members count: Int, factor: Int) -> Int {
        var decades = 1
        var reach = 10
        while reach < count + 1 {
            decades += 1
            reach *= 10
        }
        return factor * decades
    }

    /// Returns the interval between state exchanges, which grows with the number of members.
    package static func exchangeInterval(members count: Int, _ interval: Duration) -> Duration {
        guard count > 32 else { return interval }
        let bits = Int.bitWidth - (count - 1).leadingZeroBitCount
        return interval * (bits - 4)
    }
}
