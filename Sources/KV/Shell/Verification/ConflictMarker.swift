import Base

/// The files that keep a data directory with a `CopyConflict` from being started again.
package enum ConflictMarker: String, CaseIterable {
    case outdated, forked

    /// The only advice for a directory that cannot be used. Nothing that a node knows proves that
    /// the data exists elsewhere, so no message tells an operator to delete it.
    package static let keepAdvice = "Keep this directory: it may hold the only copy of some data"

    /// Writes the marker, and returns the line for the log.
    static func record(_ conflict: CopyConflict, in directory: String) -> String {
        let (marker, evidence): (Self, String) =
            switch conflict {
            case .outdated(let peer): (.outdated, "\(peer.rawValue)")
            case .forked(let range, let index, let peer):
                (.forked, "entry \(index) of \(range.name) differs on node \(peer.rawValue)")
            }
        try? FileBytes.replace(marker.path(in: directory), with: Array("\(evidence)\n".utf8))
        return "\(marker.event) \(directory): \(marker.problem(evidence))"
    }

    static func check(_ directory: String) throws(StoreError) {
        for marker in allCases where FileBytes.exists(marker.path(in: directory)) {
            let stored = (try? FileBytes.read(marker.path(in: directory), limit: 4_096)) ?? []
            let evidence = String(decoding: stored, as: UTF8.self).prefix { $0 != "\n" }
            throw StoreError(.foreign, directory, marker.problem(String(evidence)))
        }
    }

    private func path(in directory: String) -> String { directory + "/" + rawValue }

    private var event: String {
        switch self {
        case .outdated: "DIRECTORY_OUTDATED"
        case .forked: "HISTORY_FORKED"
        }
    }

    private func problem(_ evidence: String) -> String {
        switch self {
        case .outdated:
            "is older than what node \(evidence) has seen of this node, as after the restore of a "
                + "disk snapshot, and must not vote. \(Self.keepAdvice). If the other nodes are "
                + "ready without this one, run `apus ctl node evict` for it, and add a new node. "
                + "Otherwise see \"An old copy of a directory\" in Docs/Run/RECOVERY.md"
        case .forked:
            "holds committed writes that other nodes have lost and overwritten (\(evidence)). "
                + "\(Self.keepAdvice). See \"A forked history\" in Docs/Run/RECOVERY.md"
        }
    }
}
