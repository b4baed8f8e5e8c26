import Base
import Policy

/// Whether this node must require logins: because it has some, or because its cluster has stored a
/// `StoredLoginRequirement`. The API then needs a key, and the default `anonymous` admits nobody.
///
/// ```
///   own logins --store--> system --replicate--> each node --save--> file `logins`
/// ```
/// The file has the revision of the record. Invariant: only a deletion with a later revision ends a
/// saved requirement, so neither a restart nor a recovery that loses the record does. A node that
/// joins may have saved it in another cluster, so there it counts only until the node is current.
///
/// Any thread may read it. `LoginRequirementKeeper` does the storing and the saving.
package final class LoginRequirement: Sendable {
    /// How far the node can trust that no requirement exists.
    package enum Knowledge: Sendable {
        case current
        /// The cluster may have turned logins on while this node was down.
        case saved
        /// The node is joining a cluster.
        case unknown
    }

    private struct Start {
        /// Nil if the node keeps nothing on disk.
        var path: String?
        var knowledge = Knowledge.current
        /// Whether the file may come from another cluster.
        var isProvisional = false
    }

    private static let ownLoginsCell = 0
    private static let savedRevisionCell = 1
    private static let fileBytesMax = 64

    private let store: ConfigurationStore
    private let cells = AtomicCells(count: 2)
    private let start = Guarded(Start())

    package init(_ store: ConfigurationStore) { self.store = store }

    /// Reads what an earlier process has saved. It blocks. Call it once, before the node starts.
    package func load(from directory: String, knowledge: Knowledge) {
        let path = directory + "/logins"
        let exists = FileBytes.exists(path)
        start.withLock {
            $0 = Start(
                path: path, knowledge: knowledge, isProvisional: exists && knowledge == .unknown)
        }
        guard exists else { return }
        // A damaged file counts as newer than any deletion.
        let bytes = (try? FileBytes.read(path, limit: Self.fileBytesMax)) ?? []
        let revision = UInt64(String(decoding: bytes, as: UTF8.self).trimmed)
        cells.publish(Self.savedRevisionCell, revision ?? .max)
    }

    /// Whether the configuration that is in force on this node has a login method.
    package var hasOwnLogins: Bool { cells.acquire(Self.ownLoginsCell) != 0 }

    func setOwnLogins(_ exist: Bool) { cells.publish(Self.ownLoginsCell, exist ? 1 : 0) }

    /// Read it before `isInForce`.
    package var knowledge: Knowledge {
        store.isCurrent ? .current : start.withLock { $0.knowledge }
    }

    package var isInForce: Bool { isInForce(with: store.snapshot) }

    package func isInForce(with stored: StoredConfiguration) -> Bool {
        let revision = stored.revision(of: .loginRequirement)
        return hasOwnLogins || savedRevision > revision || revision > 0 && stored.requiresLogins
    }

    /// Whether the cluster lacks the record, although this node requires logins.
    package var needsStoring: Bool {
        guard store.isCurrent else { return false }
        let stored = store.snapshot
        return !stored.requiresLogins && isInForce(with: stored)
            && (hasOwnLogins || !start.withLock { $0.isProvisional })
    }

    private var savedRevision: UInt64 { cells.acquire(Self.savedRevisionCell) }

    /// Brings the file up to date. It blocks, and only one thread may call it.
    package func save() throws(FileError) {
        let begun = start.withLock { $0 }
        guard let path = begun.path else { return }
        let (isCurrent, stored) = (store.isCurrent, store.snapshot)
        let (revision, saved) = (stored.revision(of: .loginRequirement), savedRevision)
        let replacesSaved = begun.isProvisional && isCurrent
        if stored.requiresLogins {
            // After a recovery, the record may have returned with a lower revision.
            if revision > saved || revision < saved && isCurrent {
                try FileBytes.replace(path, with: Array("\(revision)\n".utf8))
                cells.publish(Self.savedRevisionCell, revision)
            }
        } else if saved > 0 && revision > saved || replacesSaved {
            if FileBytes.exists(path) { try Directory.remove(file: path) }
            cells.publish(Self.savedRevisionCell, 0)
        }
        if replacesSaved { start.withLock { $0.isProvisional = false } }
    }
}
