import Base
import KV
import Policy

/// Turns successive cluster views into events for operators.
///
/// Owned by the first worker. Holds at most `ConnectivityLimits.brokenLinksMax` links. Invariant:
/// for each link, `linkBroken` and `linkRestored` alternate.
package struct BrokenLinkWatch {
    private var reported: [BrokenLink] = []

    package init() {}

    package mutating func review(_ view: ClusterView, _ registry: NodeRegistry) -> [ClusterEvent] {
        func member(_ node: NodeID) -> ClusterEvent.Member {
            ClusterEvent.Member(node, registry[node] ?? NodeRegistry.Node())
        }
        reported.removeAll {
            registry[$0.from]?.standing == .gone || registry[$0.to]?.standing == .gone
        }
        // A link also leaves the view when one of its ends stops, so wait until both serve.
        let restored = reported.filter {
            !view.outside.contains($0.from) && !view.outside.contains($0.to)
        }
        reported.removeAll(where: restored.contains)
        let broken = view.brokenLinks.filter { !reported.contains($0) }
            .prefix(ConnectivityLimits.brokenLinksMax - reported.count)
        reported += broken
        let excluded = view.excluded.map(member)
        return restored.map { .linkRestored(from: member($0.from), to: member($0.to)) }
            + broken.map {
                .linkBroken(from: member($0.from), to: member($0.to), excluded: excluded)
            }
    }
}
