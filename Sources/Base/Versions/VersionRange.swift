/// The cluster versions in which a node can work, from `oldest` through `newest`.
package struct VersionRange: Equatable, Sendable, WireRecord {
    /// The versions that this release sends and serves. It opens the data of all earlier ones.
    package static let supported = VersionRange(oldest: .purges, newest: .confinement)

    package var oldest: ClusterVersion
    package var newest: ClusterVersion

    package init(oldest: ClusterVersion, newest: ClusterVersion) {
        self.oldest = oldest
        self.newest = newest
    }

    package func contains(_ version: ClusterVersion) -> Bool {
        oldest <= version && version <= newest
    }

    package func overlaps(_ other: VersionRange) -> Bool {
        oldest <= other.newest && other.oldest <= newest
    }

    /// Excludes the versions before `active`, because a cluster never returns to them.
    package mutating func raiseOldest(to active: ClusterVersion) {
        oldest = min(max(oldest, active), newest)
    }

    /// Explains to the operator why this node and a peer refuse each other for their versions.
    package func conflict(with peer: VersionRange) -> String {
        guard peer.oldest >= Self.supported.oldest || oldest > Self.supported.oldest else {
            return "the peer is at cluster version \(peer.oldest), and this release needs "
                + "\(Self.supported.oldest); finalize with 0.11.0, or stop all nodes and "
                + "upgrade them"
        }
        let older = peer.newest < oldest ? "the peer is too old" : "this node is too old"
        return "this node works with cluster \(self) and the peer with \(peer), so \(older); "
            + "upgrade the older node, or roll back the newer one if the upgrade is not finalized"
    }

    package static var blank: Self { supported }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&oldest)
        wire.field(&newest)
        wire.require(oldest <= newest)
    }
}

extension VersionRange: CustomStringConvertible {
    package var description: String {
        oldest == newest ? "version \(newest)" : "versions \(oldest) to \(newest)"
    }
}
