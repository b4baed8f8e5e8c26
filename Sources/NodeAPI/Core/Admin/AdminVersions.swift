import Base
import KV

/// The cluster's active version, and the versions that each member works with.
package struct AdminVersions: Equatable, Sendable, WireRecord {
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

        package init(
            node: NodeID, name: String, release: String, versions: VersionRange? = nil,
            isCurrent: Bool
        ) {
            self.node = node
            self.name = name
            self.release = release
            self.versions = versions
            self.isCurrent = isCurrent
        }
    }

    package var active: ClusterVersion
    package var nodes: [Node]

    package init(active: ClusterVersion, nodes: [Node]) {
        self.active = active
        self.nodes = nodes
    }

    /// The version that finalizing would activate: the newest that any member works with.
    package var target: ClusterVersion { nodes.compactMap(\.versions?.newest).reduce(active, max) }

    /// The members that prevent the activation of `target`.
    package var obstacles: [Node] {
        let target = target
        guard target > active else { return [] }
        return nodes.filter { !$0.isCurrent || $0.versions?.contains(target) != true }
    }

    package static var blank: Self { Self(active: .legacy, nodes: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&active)
        let blank = Node(node: NodeID(0), name: "", release: "", isCurrent: false)
        wire.list(&nodes, .u32, blank: blank) { wire, node in
            wire.field(&node.node)
            wire.field(&node.name)
            wire.field(&node.release)
            wire.field(&node.versions)
            wire.field(&node.isCurrent)
        }
    }
}
