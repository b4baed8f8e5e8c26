import Base
import KV

/// The cluster's active version, and the versions that each member works with.
package struct AdminVersions: Equatable, Sendable {
    /// One member of the cluster.
    package struct Node: Equatable, Sendable {
        package var node: NodeID
        package var name: String
        /// The node's release, or empty if it is unknown.
        package var release: String
        /// The versions that the node last registered.
        package var versions: VersionRange?
        /// Whether the node is up and has registered `versions` since it started.
        package var isCurrent: Bool
    }

    package var active: ClusterVersion
    package var nodes: [Node]

    /// The version that finalizing would activate: the newest that any member works with.
    package var target: ClusterVersion { nodes.compactMap(\.versions?.newest).reduce(active, max) }

    /// The members that prevent the activation of `target`.
    package var obstacles: [Node] {
        let target = target
        guard target > active else { return [] }
        return nodes.filter { !$0.isCurrent || $0.versions?.contains(target) != true }
    }
}
