import Base

/// Checks the data directory of a stopped node without changing it: the identity, every record of
/// the log, every row of the state store, and that each range's log continues from its state.
///
/// Memory use is that of a node's start for the log, and one slice of rows.
package struct DirectoryCheck {
    /// A range that was read completely.
    package struct Range {
        package let id: RangeID
        /// The last log entry that the state store contains.
        package let logIndex: UInt64
        package let rows: Int
        package let bytes: Int
    }

    package private(set) var ranges: [Range] = []
    /// Each names a file and its fault. Empty if the directory is sound.
    package private(set) var faults: [String] = []
    /// Findings that need no repair.
    package private(set) var notes: [String] = []
    private let path: String

    /// Throws if the directory cannot be checked, for example because a node is using it.
    package init(_ path: String) throws(StoreError) {
        self.path = path
        guard FileBytes.exists(path + "/format") || FileBytes.exists(path + "/identity") else {
            throw StoreError(.foreign, path, "is not a readable Apus data directory")
        }
        let lock = try Self.lock(path)
        try check { _ throws(StoreError) in _ = try DataDirectory.checkFormat(path) }
        try check { _ throws(StoreError) in _ = try DataDirectory.nodes(in: path) }
        try check { _ throws(StoreError) in try ConflictMarker.check(path) }
        var log: LogRecovery?
        try check { check throws(StoreError) in log = try check.readLog() }
        try check { check throws(StoreError) in try check.readState(log) }
        if FileBytes.exists(path + "/damaged") {
            faults.append("\(path)/damaged: the node has found its state store damaged")
        }
        if FileBytes.exists(path + "/state/damaged") {
            notes.append("\(path)/state/damaged holds an earlier, damaged state store")
        }
        _ = consume lock
    }

    /// Keeps a node from starting during the check. A copy of a directory may lack the lock file.
    private static func lock(_ path: String) throws(StoreError) -> OpenFile? {
        guard FileBytes.exists(path + "/lock") else { return nil }
        do throws(FileError) {
            let file = try OpenFile(path + "/lock", for: .reading)
            if try file.tryLock() { return file }
        } catch {
            throw StoreError(error)
        }
        throw StoreError(
            .inUse, path, "is in use; stop the node, or run 'apus ctl cluster verify' instead")
    }

    /// Records the fault that `step` throws, so that the other steps still run.
    private mutating func check(
        _ step: (inout DirectoryCheck) throws(StoreError) -> Void
    ) throws(StoreError) {
        do throws(StoreError) {
            try step(&self)
        } catch {
            switch error.kind {
            case .corruption, .foreign, .inputOutput: faults.append(error.description)
            case .newerFormat, .inUse, .readOnly, .full: throw error
            }
        }
    }

    private mutating func readLog() throws(StoreError) -> LogRecovery {
        let identity = try DataDirectory.readIdentity(path)
        let owner = LogIdentity(cluster: identity.cluster, node: identity.node)
        let disk = ReadOnlyLogDisk(folder: path + "/log")
        disk.syncedMark = MarkFile(in: path, owner).mark
        let log = try EntryLog.inspect(disk, as: owner)
        if log.lostMark != nil {
            notes.append("if no other node has a copy, " + NodeStore.lossRemedy(path))
        }
        faults += log.damage.map(\.description)
        if let cut = log.cut {
            notes.append("\(cut.path) ends with an interrupted write, which the next start removes")
        }
        return log
    }

    private mutating func readState(_ log: LogRecovery?) throws(StoreError) {
        let folder = path + "/state"
        guard FileBytes.exists(folder + "/CURRENT") else {
            if try ReadOnlyLogDisk(folder: path + "/log").segments().isEmpty { return }
            throw StoreError(.corruption, folder, "has no database, but there is a log")
        }
        let store = try RocksStateStore(readOnly: folder)
        if try AppliedState.isMarked(store),
            try ReadOnlyLogDisk(folder: path + "/log").segments().isEmpty
        {
            faults.append("\(path)/log: is empty, but the state has ranges")
        }
        for state in try AppliedState.all(in: store) {
            let id = state.descriptor.id
            let start = log?.ranges.first { $0.id == id }?.compacted.index ?? 0
            if start > state.logIndex {
                faults.append(
                    "\(folder): \(id.name) ends at entry \(state.logIndex), but its log starts "
                        + "after \(start)")
            }
            try check { check throws(StoreError) in try check.readRows(of: state, in: store) }
        }
    }

    private mutating func readRows(
        of state: AppliedState, in store: RocksStateStore
    ) throws(StoreError) {
        var bounds = state.storedBounds
        var (count, bytes) = (0, 0)
        while true {
            let rows = try store.scan(bounds, VerificationLimits.slice)
            count += rows.count
            bytes += rows.bytes.count
            guard let next = rows.next else { break }
            bounds.start = next
        }
        ranges.append(
            Range(id: state.descriptor.id, logIndex: state.logIndex, rows: count, bytes: bytes))
    }
}
