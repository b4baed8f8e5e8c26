import Base

/// The most even distribution of clients that the nodes can reach.
package enum RebalancePlan {
    /// Returns the target of each node. The targets have the sum of `clients`. Each lies within its
    /// node's `bounds`, which must contain its number of clients.
    package static func targets(clients: [Int], bounds: [ClosedRange<Int>]) -> [Int] {
        func filled(to level: Int) -> [Int] {
            bounds.map { min(max(level, $0.lowerBound), $0.upperBound) }
        }
        let total = clients.reduce(0, +)
        let level = (1..<total + 1).partitionPoint { filled(to: $0).reduce(0, +) > total } - 1
        var targets = filled(to: level)
        var rest = total - targets.reduce(0, +)
        // The fullest nodes keep the remainder, which saves moves.
        for node in clients.indices.sorted(by: { (clients[$1], $0) < (clients[$0], $1) })
        where rest > 0 && targets[node] == level && level < bounds[node].upperBound {
            targets[node] += 1
            rest -= 1
        }
        return targets
    }

    /// Whether every node is within `percent`, or less than one client, of the mean.
    package static func isBalanced(_ clients: [Int], percent: Int) -> Bool {
        let total = clients.reduce(0, +)
        return clients.allSatisfy {
            let distance = abs($0 * clients.count - total)
            return distance < clients.count || distance * 100 <= total * percent
        }
    }
}
