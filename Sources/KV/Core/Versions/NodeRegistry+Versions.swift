import Base

/// Decides which cluster version may become active.
///
/// ```
///   each node, in each epoch --setVersions--> system range: new cluster? activate the newest
///   operator --finalize--> system range: every member works with the version? activate it
///   node registry --> every loop's `VersionState` --> proposals and log entries --> every range
/// ```
extension NodeRegistry {
    /// The newest version that any node may write. Nil while a new cluster has not chosen one.
    package var activeVersion: ClusterVersion? { settings.activeVersion }

    /// The members that prevent the activation of `version`, sorted by ID. `proposer` is exempt: it
    /// has checked itself, and a standalone node has no current record.
    package func obstacles(to version: ClusterVersion, besides proposer: NodeID) -> [NodeID] {
        members(besides: proposer).filter { $0.value.runningVersions?.contains(version) != true }
            .keys.sorted()
    }

    /// The version that a cluster without an active one takes when a node registers, if any yet.
    /// Such a cluster is new or has only legacy data, so no node of it could be rolled back.
    func firstVersion(registering versions: VersionRange, of node: NodeID) -> ClusterVersion? {
        guard activeVersion == nil else { return nil }
        // Do not wait for a member that is down. It could otherwise return after a later upgrade,
        // and finalize that upgrade without an operator.
        if versions.newest.isOfRelease4 { return .rollingUpgrades }
        let others = members(besides: node).values.compactMap(\.runningVersions?.newest)
        let common = others.reduce(versions.newest, min)
        return versions.contains(common) && obstacles(to: common, besides: node).isEmpty
            ? common : nil
    }

    private func members(besides node: NodeID) -> [NodeID: Node] {
        nodes.filter { $0.key != node && $0.value.standing != .gone }
    }
}

extension NodeRegistry.Node {
    /// The versions of the running process. Nil if the node is down or has not registered them: it
    /// may then come back with any release.
    package var runningVersions: VersionRange? { areVersionsCurrent && !isOver ? versions : nil }
}
