import Base
import KV

/// Whether this worker can serve clients, and what it is still waiting for.
extension Worker {
    /// Whether every range homed on this worker has a leader and this node knows all routes.
    package var isReady: Bool {
        host.isReady && now < routeLease.expiresAt
            && StoreKind.allCases.allSatisfy { client.map.tiling($0, .all) != nil }
    }

    /// The first thing that `isReady` is waiting for, as text for the log.
    package var obstacle: String? {
        leaderless.first.map { "a leader of \($0)" } ?? obstacles.first
    }

    /// What `isReady` is waiting for, other than range leaders, as human-readable text.
    package var obstacles: [String] {
        var obstacles: [String] = []
        if isRecovering { obstacles.append("range recovery to finish") }
        if !host.isKnown { obstacles.append("the cluster to register this node") }
        if now >= routeLease.expiresAt { obstacles.append("a lease on the routes") }
        return obstacles
    }

    /// The names of ranges without a leader, and of stores in which some keys have no known range.
    var leaderless: [String] {
        StoreKind.allCases.flatMap { store -> [String] in
            let unled = client.map[store].filter {
                $0.leader == nil || host.isWithoutLeader($0.id)
                    || remoteRanges.isSilent($0, at: now)
            }.map { "\(store) range \($0.id.number)" }
            let hasHole = client.map.tiling(store, .all) == nil
            return unled + (hasHole ? ["part of the \(store) store"] : [])
        }
    }
}
