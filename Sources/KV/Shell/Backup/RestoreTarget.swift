import Base

/// The data directory that a restore creates. It must be absent or empty.
///
/// The data is built in a temporary folder inside the directory, which may be the root of a volume,
/// and is then moved up. The format file is moved last, and a node refuses a directory that has
/// other files but not that one. An interrupted restore can therefore never be served.
package struct RestoreTarget {
    private static let prefix = "incomplete-restore-"

    private let path: String

    /// Checks the directory without changing anything.
    package init(_ path: String) throws(StoreError) {
        self.path = path
        try requireEmpty(besides: nil)
    }

    /// Creates the directory of a single node. `load` puts the rows and returns the ranges.
    package func build(
        cluster: ClusterID, node: NodeID, version: ClusterVersion, clock: ClockRecord,
        process: Int32, now: @escaping @Sendable () -> Instant,
        _ load: (StateLoader) throws(StoreError) -> [AppliedState]
    ) throws(StoreError) {
        let folder = try StoreError.wrapping { () throws(FileError) in
            try Directory.create(path)
            return try Directory.createUnique(prefix: path + "/" + Self.prefix)
        }
        defer { Self.removeTree(folder) }
        // A node or another restore may have started since the first check.
        try requireEmpty(besides: folder)
        let directory = try DataDirectory(folder, newNode: node, process: process)
        try directory.join(cluster)
        try directory.raiseFormat(to: version)
        try Self.fill(directory, load)
        // Opening the store creates the log.
        try NodeStore(NodeStoreOptions(directory: directory, now: now), loops: 2) { _ in [] }.stop()
        NodeMemory.create(in: directory, clock)
        try StoreError.wrapping { () throws(FileError) in try moveUp(folder) }
    }

    private static func fill(
        _ directory: DataDirectory, _ load: (StateLoader) throws(StoreError) -> [AppliedState]
    ) throws(StoreError) {
        let store = try RocksStateStore(directory.statePath)
        if directory.format.dividesLargeValues { store.divideLargeValues() }
        let loader = StateLoader(store)
        try loader.finish(try load(loader))
    }

    private func moveUp(_ folder: String) throws(FileError) {
        try Directory.makePrivate(path)
        let names = try Directory.names(in: folder).filter { $0 != "format" && $0 != "lock" }
        for name in names + ["format"] {
            try Directory.move(file: folder + "/" + name, to: path + "/" + name)
            try Directory.sync(path)
        }
    }

    private func requireEmpty(besides own: String?) throws(StoreError) {
        guard FileBytes.exists(path) else { return }
        let names = try StoreError.wrapping { () throws(FileError) in
            try Directory.names(in: path)
        }
        let others = names.filter { $0 != "lost+found" && path + "/" + $0 != own }
        guard let other = others.first(where: { $0.hasPrefix(Self.prefix) }) ?? others.first
        else { return }
        throw StoreError(
            .foreign, path,
            "is not empty (it holds \(other)), and a restore never overwrites data; "
                + "use a new or empty directory")
    }

    private static func removeTree(_ path: String) {
        guard (try? Directory.remove(file: path)) == nil else { return }
        for name in (try? Directory.names(in: path)) ?? [] { removeTree(path + "/" + name) }
        try? Directory.remove(folder: path)
    }
}

extension StoreError {
    /// Runs file operations and converts their error.
    package static func wrapping<R: ~Copyable>(
        _ body: () throws(FileError) -> R
    ) throws(StoreError) -> R {
        do {
            return try body()
        } catch {
            throw StoreError(error)
        }
    }
}
