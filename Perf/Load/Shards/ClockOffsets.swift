/// Bounds on the differences between the clocks of a run's generators, in nanoseconds.
///
/// No message arrives before it was sent. So if the fastest message from A to B took 3 ms by their
/// two clocks, B's clock is at most 3 ms ahead of A's. Messages from B to A give the opposite
/// bound, and bounds add up along a path through other generators. Two synchronized clocks also
/// differ by at most the sum of the errors that their kernels report.
package struct ClockOffsets {
    /// Assumed in a direction for which there is no bound, in addition to the proven difference.
    private static let unknownLead = 1_000_000_000

    /// `leads[a][b]`: the most that b's clock can be ahead of a's.
    private var leads: [[Int?]]
    /// The pairs of sender and receiver with latencies between them.
    private let pairs: [(sender: Int, receiver: Int)]
    /// Two of the clocks differ by at least this.
    package let provenDifference: Int

    /// `fastest[receiver][sender]` is the shortest transit time, if a message went that way.
    package init(fastest: [[Int?]], kernelErrors: [Int?]) {
        let all = fastest.indices
        var leads = all.map { a in all.map { b in a == b ? 0 : fastest[b][a] } }
        pairs = all.flatMap { a in all.filter { $0 != a && leads[a][$0] != nil }.map { (a, $0) } }
        provenDifference = pairs.reduce(0) { max($0, -(leads[$1.sender][$1.receiver] ?? 0)) }
        let measured = Self.tightened(leads)
        let claimed = all.map { a in all.map { Self.sum(kernelErrors[a], kernelErrors[$0]) } }
        // Machines with different time servers may each claim to be right.
        let isContradicted = all.contains { a in
            all.contains { Self.sum(measured[a][$0], claimed[a][$0]) ?? 0 < 0 }
        }
        for a in all where !isContradicted {
            for b in all { leads[a][b] = Self.least(leads[a][b], claimed[a][b]) }
        }
        self.leads = Self.tightened(leads)
    }

    /// The most by which a latency can be wrong. Nil if that is unknown.
    package var latencyError: Int? {
        var error = 0
        for (sender, receiver) in pairs {
            guard let ahead = leads[sender][receiver], let behind = leads[receiver][sender] else {
                return nil
            }
            error = max(error, abs(ahead), abs(behind))
        }
        return error
    }

    /// What must be added to a time on the receiver's clock to get the time on the sender's.
    package func range(from receiver: Int, to sender: Int) -> ClosedRange<Int> {
        let ahead = leads[receiver][sender]
        let behind = leads[sender][receiver]
        let most = ahead ?? max(-(behind ?? 0), 0) + Self.unknownLead
        let least = -(behind ?? max(-(ahead ?? 0), 0) + Self.unknownLead)
        // Clocks that drift can give bounds that cross.
        return min(least, most)...max(least, most)
    }

    /// The shortest paths, by Floyd and Warshall. Sums stay bounded even if drift makes a cycle
    /// negative, because no bound falls below the sum of the negative ones.
    private static func tightened(_ direct: [[Int?]]) -> [[Int?]] {
        let floor = direct.reduce(0) { $0 + min($1.compactMap { $0 }.min() ?? 0, 0) }
        var leads = direct
        for via in leads.indices {
            for a in leads.indices where leads[a][via] != nil {
                for b in leads.indices where a != b {
                    let path = sum(leads[a][via], leads[via][b]).map { max($0, floor) }
                    leads[a][b] = least(leads[a][b], path)
                }
            }
        }
        return leads
    }

    private static func sum(_ a: Int?, _ b: Int?) -> Int? { a.flatMap { a in b.map { a + $0 } } }

    private static func least(_ a: Int?, _ b: Int?) -> Int? { a.map { min($0, b ?? $0) } ?? b }
}
