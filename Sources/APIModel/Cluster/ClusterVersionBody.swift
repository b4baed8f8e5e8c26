import NodeAPI

/// The active cluster version, and the one that an upgrade can activate.
package struct ClusterVersionBody: ResponseBody {
    /// The versions that one node works with.
    package struct Node: ResponseBody {
        package let id: UInt64
        package let name, release: String
        package let oldestVersion, newestVersion: UInt8?
        package let isCurrent: Bool
    }

    package let activeVersion, targetVersion: UInt8
    package let canFinalize: Bool
    package let nodes: [Node]

    package init(_ versions: AdminVersions) {
        activeVersion = versions.active.rawValue
        targetVersion = versions.target.rawValue
        canFinalize = versions.target > versions.active && versions.obstacles.isEmpty
        nodes = versions.nodes.map {
            Node(
                id: $0.node.rawValue, name: $0.name, release: $0.release,
                oldestVersion: $0.versions?.oldest.rawValue,
                newestVersion: $0.versions?.newest.rawValue, isCurrent: $0.isCurrent)
        }
    }
}

/// The cluster version before and after an upgrade was finalized.
package struct FinalizedUpgradeBody: ResponseBody {
    package let previousVersion, activeVersion: UInt8

    package init(previousVersion: UInt8, activeVersion: UInt8) {
        self.previousVersion = previousVersion
        self.activeVersion = activeVersion
    }
}
