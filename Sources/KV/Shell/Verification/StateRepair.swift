import Base

/// Replaces a node's damaged state store with an empty one, so that the other nodes rebuild its
/// replicas.
///
/// ```
///   corruption found -> write the file `damaged` -> restart
///   start: move the store's files to state/damaged/ -> create an empty store -> delete `damaged`
/// ```
/// A RocksDB file holds rows of many ranges, and a damaged block stops compaction, so the store is
/// replaced as a whole. A crash at any step repeats the sequence. The log is kept: it names the
/// replicas that must not vote again. The damaged files stay until the operator deletes them.
package struct StateRepair: Sendable {
    private let directory: DataDirectory
    /// Restarts the process. If it is nil or returns, the process exits.
    private let restart: (@Sendable (_ reason: String) -> Void)?
    /// Makes other threads that find the same damage wait for the restart.
    private let restarting = Guarded(())

    private var marker: String { directory.path + "/damaged" }
    private var keptFolder: String { directory.statePath + "/damaged" }

    package init(_ directory: DataDirectory, restart: (@Sendable (String) -> Void)? = nil) {
        self.directory = directory
        self.restart = restart
    }

    /// Whether the files of a damaged store are still on disk.
    var keepsDamagedFiles: Bool { FileBytes.exists(keptFolder) }

    // MARK: While the node runs

    /// Ends the process after a failure of the state store. After corruption, the node restarts
    /// and replaces the store if other nodes have copies.
    func fail(_ doing: String, _ error: StoreError) -> Never {
        let reason = "\(doing): \(error)"
        guard error.kind == .corruption else { exitProcess(because: reason) }
        guard hasOtherCopies else { exitProcess(because: reason + "; " + Self.remedy) }
        restarting.withLock { _ in
            guard (try? mark(reason)) != nil else { return }
            restart?("the state store is damaged (\(reason))")
        }
        exitProcess(because: reason + "; the next start rebuilds the state from other nodes")
    }

    private func mark(_ reason: String) throws(FileError) {
        if FileBytes.exists(marker) { return }
        // Only the files of the latest damage are kept.
        for name in keepsDamagedFiles ? try Directory.names(in: keptFolder) : [] {
            try Directory.remove(file: keptFolder + "/" + name)
        }
        try FileBytes.replace(marker, with: Array(reason.utf8))
    }

    private static let remedy =
        "other nodes cannot rebuild this data, so restore a backup (see Docs/Run/BACKUP.md)"

    /// Whether other nodes can be expected to rebuild every replica. The stored members may be
    /// outdated or unreadable. A wrong guess destroys nothing: the files are kept, and a replica is
    /// given up only when the leader of its range, on another node, asks for it.
    private var hasOtherCopies: Bool {
        if directory.isDisposable { return true }
        let nodeCount = (try? directory.nodes())?.count ?? 0
        guard nodeCount >= 2 else { return false }
        let store = try? RocksStateStore(readOnly: directory.statePath)
        let states = store.flatMap { try? AppliedState.all(in: $0) }
        let node = directory.identity.node
        // Learners cannot elect a leader that would rebuild the only voter.
        if nodeCount > 2 { return states?.contains { $0.members.voters == [node] } != true }
        return states?.contains { $0.members.needsVote(of: node) } == false
    }

    // MARK: At the start

    /// Opens the state store, or an empty one if it is damaged. `damage` then describes the fault.
    package func open(
        _ options: RocksOptions
    ) throws(StoreError) -> (store: RocksStateStore, damage: String?) {
        if !FileBytes.exists(marker) {
            do throws(StoreError) {
                let store = try RocksStateStore(
                    directory.statePath, options, quota: directory.quota)
                _ = try AppliedState.isMarked(store)
                _ = try AppliedState.all(in: store)
                return (store, nil)
            } catch {
                guard error.kind == .corruption else { throw error }
                guard hasOtherCopies else {
                    throw StoreError(.corruption, error.path, error.problem + "; " + Self.remedy)
                }
                try attempt { () throws(FileError) in try mark("\(error)") }
            }
        }
        let reason = try attempt { () throws(FileError) in
            try moveFilesAside()
            return String(decoding: try FileBytes.read(marker, limit: 1 << 16), as: UTF8.self)
        }
        let store = try RocksStateStore(directory.statePath, options, quota: directory.quota)
        try AppliedState.begin(store, with: [])
        try attempt { () throws(FileError) in
            try Directory.remove(file: marker)
            try Directory.sync(directory.path)
        }
        return (store, "\(reason); its files were moved to \(keptFolder)")
    }

    /// Moves files rather than the folder, which may be a mount point.
    private func moveFilesAside() throws(FileError) {
        try Directory.create(keptFolder)
        for name in try Directory.names(in: directory.statePath)
        where !["damaged", "incoming", "lost+found"].contains(name) {
            let (file, kept) = (directory.statePath + "/" + name, keptFolder + "/" + name)
            // After a crash, the file may belong to the new, empty store.
            if FileBytes.exists(kept) {
                try Directory.remove(file: file)
            } else {
                try Directory.move(file: file, to: kept)
            }
        }
        try Directory.sync(keptFolder)
        try Directory.sync(directory.statePath)
    }

    private func attempt<R>(_ body: () throws(FileError) -> R) throws(StoreError) -> R {
        do throws(FileError) {
            return try body()
        } catch {
            throw StoreError(error)
        }
    }
}
