import Base

/// The directory that holds all of a node's data, held by one process at a time.
///
/// ```
///   lock       the ID of the process that holds the directory
///   format     "apus data 8": the active cluster version, which determines
///              which releases may open it
///   identity   cluster, node, and the node epoch, which increases with every start
///   nodes      the cluster's nodes and their last known addresses; absent on a standalone node
///   disposable present if the cluster needs nothing in here; says whether the node is drained
///   admin.key  the API key of a node with logins: see `GeneratedKey`
///   outdated, forked   see `ConflictMarker`
///   synced     see `MarkFile`       memory      see `NodeMemory`
///   ballast    see `Ballast`        quota       see `DiskQuota`
///   restarts   see `StoreWatch`
///   log/       the entry log        state/      applied state
/// ```
/// This object lives as long as the node. Only the directory's owner may access it, since it holds
/// messages and secrets.
package final class DataDirectory: Sendable {
    /// Which node of which cluster the data belongs to.
    package struct Identity: Equatable, Sendable {
        /// `none` until the node has joined or bootstrapped a cluster.
        package var cluster: ClusterID
        package var node: NodeID
        package var epoch: LivenessEpoch

        package init(cluster: ClusterID, node: NodeID, epoch: LivenessEpoch) {
            self.cluster = cluster
            self.node = node
            self.epoch = epoch
        }
    }

    /// The newest format that this release opens.
    package static let formatVersion = Int(VersionRange.supported.newest.rawValue)

    package let path: String
    package var logPath: String { path + "/log" }
    package var statePath: String { path + "/state" }
    package var ballast: Ballast { Ballast(in: path, quota: quota) }
    let quota: DiskQuota
    package var identity: Identity { shared.withLock { $0 } }
    private let shared: Guarded<Identity>
    /// The cluster version in the format file.
    package var format: ClusterVersion { sharedFormat.withLock { $0 } }
    private let sharedFormat: Guarded<ClusterVersion>
    private let lock: OpenFile

    /// Opens the directory, or creates it for a node with the ID `newNode`. The epoch in `identity`
    /// is new and has never been used before.
    package init(_ path: String, newNode: NodeID, process: Int32) throws(StoreError) {
        self.path = path
        do throws(FileError) {
            try Directory.create(path)
            try Directory.makePrivate(path)
        } catch {
            throw StoreError(error)
        }
        let lock = try Self.takeLock(path, process: process)
        let format = try Self.checkFormat(path)
        let isNew = format == nil
        try ConflictMarker.check(path)
        // Do this before writing anything, because the leftover files may occupy all free space.
        try RocksStateStore.clearIncoming(path + "/state")
        let quota = DiskQuota(in: path)
        self.quota = quota
        // A crash must not leave a file in a directory that has no format yet.
        if !isNew { quota.measureAtStart() }
        if !Ballast(in: path, quota: quota).makeRoom(for: FullDiskLimits.freeBytesMin) {
            RocksStateStore.removeUnusedTables(path + "/state")
        }
        do throws(FileError) {
            try lock.truncate(to: 0)
            try lock.write(Array("\(process)\n".utf8), at: 0)
        } catch {
            throw StoreError(error)
        }
        self.lock = lock
        var identity =
            try isNew && !FileBytes.exists(path + "/identity")
            ? Identity(cluster: .none, node: newNode, epoch: LivenessEpoch(0))
            : Self.readIdentity(path)
        identity.epoch.rawValue += 1
        try Self.write(identity, path)
        shared = Guarded(identity)
        sharedFormat = Guarded(ClusterVersion(rawValue: UInt8(clamping: format ?? 0)))
        // Write the format before any data, because data without a format file is not accepted as a
        // new directory. It rises no further than necessary, so that the node can be rolled back.
        try raiseFormat(to: VersionRange.supported.oldest)
        do throws(FileError) {
            try Directory.create(path + "/log")
            try Directory.create(path + "/state")
        } catch {
            throw StoreError(error)
        }
    }

    /// Makes releases refuse the directory unless they know `version`. Call it from one thread at a
    /// time.
    package func raiseFormat(to version: ClusterVersion) throws(StoreError) {
        guard version > format else { return }
        do throws(FileError) {
            try FileBytes.replace(path + "/format", with: Array("apus data \(version)\n".utf8))
        } catch {
            throw StoreError(error)
        }
        sharedFormat.withLock { $0 = version }
    }

    /// Sets the cluster that the data belongs to. This is permanent once there is data. Throws if
    /// the data belongs to another cluster.
    package func join(_ cluster: ClusterID) throws(StoreError) {
        var identity = identity
        if identity.cluster == cluster { return }
        guard identity.cluster == .none || !hasState else {
            throw StoreError(
                .foreign, path,
                "holds data of cluster \(identity.cluster) and cannot join \(cluster); "
                    + "keep it, and give this node a new data directory")
        }
        identity.cluster = cluster
        try Self.write(identity, path)
        shared.withLock { $0.cluster = cluster }
    }

    /// Changes the node ID. Allowed only while the node has no data.
    package func rename(_ node: NodeID) throws(StoreError) {
        var identity = identity
        guard identity.node != node else { return }
        invariant(!hasState, "node \(identity.node) has data and cannot become \(node)")
        identity.node = node
        try Self.write(identity, path)
        shared.withLock { $0.node = node }
    }

    /// Whether ranges were ever written here. Also true if that cannot be determined. A log alone
    /// counts, because the state may be on a volume that is not mounted.
    package var hasState: Bool {
        [statePath, logPath].contains { folder in
            (try? Directory.names(in: folder))?.allSatisfy { $0 == "lost+found" } != true
        }
    }

    /// Starts a new node epoch within the same process.
    package func renewEpoch() throws(StoreError) {
        var identity = identity
        identity.epoch.rawValue += 1
        try Self.write(identity, path)
        shared.withLock { $0.epoch = identity.epoch }
    }

    // MARK: Front nodes

    private var disposableMarker: String { path + "/disposable" }
    private static let drainedText = Array("drained\n".utf8)

    /// Whether this is the directory of a front node, or of a node that has handed over its
    /// replicas to become one.
    package var isDisposable: Bool { FileBytes.exists(disposableMarker) }

    /// Whether the node of a disposable directory was drained.
    package var wasDrained: Bool {
        (try? FileBytes.read(disposableMarker, limit: 4_096)) == Self.drainedText
    }

    package func markDisposable(isDrained: Bool) throws(StoreError) {
        do throws(FileError) {
            try FileBytes.replace(disposableMarker, with: isDrained ? Self.drainedText : [])
        } catch {
            throw StoreError(error)
        }
    }

    /// Gives an empty or disposable directory to a new node. After a crash at any step, it is still
    /// disposable.
    package func startAnew(as identity: Identity, nodes: [NodeID: ListenAddress], isFront: Bool)
        throws(StoreError)
    {
        invariant(isDisposable || !hasState, "the data in \(path) must not be deleted")
        if !isDisposable { try markDisposable(isDrained: false) }
        try Self.write(identity, path)
        shared.withLock { $0 = identity }
        try save(nodes)
        ballast.delete()
        do throws(FileError) {
            for folder in [logPath, statePath] { try Self.removeContents(of: folder) }
            for marker in ["damaged", MarkFile.name, NodeMemory.name].map({ path + "/" + $0 })
                + (isFront ? [] : [disposableMarker])
            where FileBytes.exists(marker) {
                try Directory.remove(file: marker)
            }
            try Directory.sync(path)
        } catch {
            throw StoreError(error)
        }
    }

    /// Keeps the folder itself, which may be a mount point.
    private static func removeContents(of folder: String) throws(FileError) {
        for name in try Directory.names(in: folder) where name != "lost+found" {
            let entry = folder + "/" + name
            guard (try? Directory.remove(file: entry)) == nil else { continue }
            try removeContents(of: entry)
            try Directory.remove(folder: entry)
        }
        try Directory.sync(folder)
    }

    // MARK: Peer addresses

    /// The node addresses from the last node registry, used to find peers at startup. Empty until
    /// the first is saved.
    package func nodes() throws(StoreError) -> [NodeID: ListenAddress] {
        try Self.nodes(in: path)
    }

    static func nodes(in path: String) throws(StoreError) -> [NodeID: ListenAddress] {
        let file = path + "/nodes"
        guard FileBytes.exists(file) else { return [:] }
        let bytes: [UInt8]
        do throws(FileError) {
            bytes = try FileBytes.read(file, limit: 1 << 20)
        } catch {
            throw StoreError(error)
        }
        var nodes: [NodeID: ListenAddress] = [:]
        for line in String(decoding: bytes, as: UTF8.self).split(separator: "\n") {
            let words = line.split(separator: " ", maxSplits: 1)
            guard words.count == 2, let node = UInt64(words[0]),
                let address = ListenAddress(String(words[1]))
            else { throw StoreError(.corruption, file, "is damaged") }
            nodes[NodeID(node)] = address
        }
        return nodes
    }

    package func save(_ nodes: [NodeID: ListenAddress]) throws(StoreError) {
        let lines = nodes.sorted { $0.key < $1.key }.map { "\($0.key.rawValue) \($0.value)\n" }
        do throws(FileError) {
            try FileBytes.replace(path + "/nodes", with: Array(lines.joined().utf8))
        } catch {
            throw StoreError(error)
        }
    }

    /// Prepares another attempt to open the log and the state store, which have found no room.
    package func makeRoom(after error: StoreError) {
        ballast.delete()
        if error.isQuota || quota.isHidden { quota.measure() }
    }

    /// The free space of the disk and its quota. Below a watermark, publishes to persistent
    /// sessions are rejected.
    package func space() throws(StoreError) -> Directory.Space {
        do throws(FileError) {
            return try quota.space(at: path)
        } catch {
            throw StoreError(error)
        }
    }

    // MARK: Opening

    /// The lock of a node that this process has stopped lasts while a new child process still has a
    /// copy of its descriptor.
    private static let ownLockAttempts = 100

    /// With `ownLockAttempts`, a lock that really is in use is reported after two seconds.
    private static var ownLockPause: Duration { .milliseconds(20) }

    private static func takeLock(_ path: String, process: Int32) throws(StoreError) -> OpenFile {
        do throws(FileError) {
            let file = try OpenFile(path + "/lock", for: .locking)
            var attempts = ownLockAttempts
            while try !file.tryLock() {
                let text = String(decoding: try file.read(20, at: 0), as: UTF8.self)
                let holder = text.prefix { $0 != "\n" }
                attempts -= 1
                guard holder == "\(process)", attempts > 0 else {
                    throw FileError(path: path, problem: "is in use by process \(holder)")
                }
                BlockingPool.pause(ownLockPause)
            }
            return file
        } catch {
            let isHeld = error.problem.hasPrefix("is in use")
            throw isHeld ? StoreError(.inUse, path, error.problem) : StoreError(error)
        }
    }

    /// Returns the directory's format version, or nil if it is new. A new directory must contain no
    /// foreign files.
    static func checkFormat(_ path: String) throws(StoreError) -> Int? {
        let names: [String]
        let text: String
        do throws(FileError) {
            names = try Directory.names(in: path)
            guard names.contains("format") else {
                // These files may be left over from a crash during the node's first start, or from
                // a node with `storage: memory`.
                let own = [
                    "lock", "identity", "identity.new", "format.new", "admin.key", "admin.key.new",
                ]
                if let other = names.first(where: { !own.contains($0) && $0 != "lost+found" }) {
                    throw FileError(
                        path: path,
                        problem: "holds \(other) but no format file: name a new directory instead")
                }
                return nil
            }
            text = String(
                decoding: try FileBytes.read(path + "/format", limit: 4_096), as: UTF8.self)
        } catch {
            throw error.problem.hasPrefix("holds ")
                ? StoreError(.foreign, path, error.problem) : StoreError(error)
        }
        let words = text.split { $0 == " " || $0 == "\n" }
        guard words.count == 3, words[0] == "apus", words[1] == "data", let version = Int(words[2])
        else { throw StoreError(.corruption, path + "/format", "is damaged") }
        guard version <= formatVersion else {
            throw StoreError(
                .newerFormat, path,
                "has format \(version) of a later release; this one reads up to \(formatVersion). "
                    + "A finalized upgrade cannot be rolled back: start the later release")
        }
        return version
    }

    static func readIdentity(_ path: String) throws(StoreError) -> Identity {
        let file = path + "/identity"
        let bytes: [UInt8]
        do throws(FileError) {
            bytes = try FileBytes.read(file, limit: 4_096)
        } catch {
            throw StoreError(error)
        }
        guard let identity = Identity(text: String(decoding: bytes, as: UTF8.self)) else {
            throw StoreError(.corruption, file, "is damaged")
        }
        return identity
    }

    private static func write(_ identity: Identity, _ path: String) throws(StoreError) {
        do throws(FileError) {
            try FileBytes.replace(path + "/identity", with: Array(identity.text.utf8))
        } catch {
            throw StoreError(error)
        }
    }
}

extension DataDirectory.Identity {
    /// The identity file's contents: four human-readable lines, the last of which is a checksum of
    /// the others.
    package var text: String {
        let lines = "cluster \(cluster)\nnode \(node.rawValue)\nepoch \(epoch.rawValue)\n"
        return lines + "checksum \(Checksum.crc32c(Array(lines.utf8)))\n"
    }

    /// Parses an identity file. Fails if it differs in any way from what was written.
    package init?(text: String) {
        let words = text.split { $0 == "\n" }.map { $0.split(separator: " ") }
        guard words.count == 4, words.allSatisfy({ $0.count == 2 }), words[0][1].utf8.count == 32,
            let high = UInt64(words[0][1].prefix(16), radix: 16),
            let low = UInt64(words[0][1].suffix(16), radix: 16),
            let node = UInt64(words[1][1]), let epoch = UInt64(words[2][1])
        else { return nil }
        self.init(
            cluster: ClusterID(high: high, low: low), node: NodeID(node),
            epoch: LivenessEpoch(epoch))
        guard self.text == text else { return nil }
    }
}
