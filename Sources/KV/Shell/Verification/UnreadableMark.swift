import Base

/// A data directory whose `MarkFile` is unreadable, so that its log may have lost anything.
///
/// Opening the log gives up every replica, although the log is probably whole. If several nodes did
/// that together, they would delete the last copies. A node therefore opens such a log only while
/// every other node that stores data runs, and a node that waits for this does not count.
package struct UnreadableMark {
    /// The nodes that must run first, at their last known addresses.
    package let awaited: [NodeID: ListenAddress]
    /// What is wrong, and how to go on without the other nodes.
    package let problem: String

    /// Nil if the mark is readable, or there is no log. Throws if no other nodes could rebuild the
    /// replicas.
    package init?(_ directory: DataDirectory) throws(StoreError) {
        let (path, identity) = (directory.path, directory.identity)
        let owner = LogIdentity(cluster: identity.cluster, node: identity.node)
        guard MarkFile(in: path, owner).mark == nil,
            try !ReadOnlyLogDisk(folder: directory.logPath).segments().isEmpty
        else { return nil }
        let file = path + "/" + MarkFile.name
        let text = "\(LogRecovery.unreadableMark); \(NodeStore.lossRemedy(path))"
        guard StateRepair(directory, restart: nil).hasOtherCopies else {
            throw StoreError(.corruption, directory.logPath, text)
        }
        awaited = try directory.nodes().filter { $0.key != identity.node }
        problem =
            "\(file) is unreadable, so the log may have lost writes. If those nodes wait too, or "
            + "are lost, see \"An unreadable synced file\" in Docs/Run/RECOVERY.md"
    }
}
