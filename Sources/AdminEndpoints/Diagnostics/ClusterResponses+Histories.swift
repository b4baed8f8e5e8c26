import Base
import NodeAPI
import Policy

extension ClusterResponses {
    /// Newest first.
    var refusals: [(refusal: RecentRefusal, node: NodeID)] {
        var all: [(refusal: RecentRefusal, node: NodeID)] = []
        for case (let node, .refusals(let found)) in outcomes { all += found.map { ($0, node) } }
        return all.sorted { $0.refusal.lastAt > $1.refusal.lastAt }
    }

    /// Newest first.
    var drops: [(drop: RecentDrop, node: NodeID)] {
        var all: [(drop: RecentDrop, node: NodeID)] = []
        for case (let node, .drops(let found)) in outcomes { all += found.map { ($0, node) } }
        for case (let node, .recentDrops(let found)) in outcomes { all += found.map { ($0, node) } }
        return all.sorted { $0.drop.lastAt > $1.drop.lastAt }
    }

}
