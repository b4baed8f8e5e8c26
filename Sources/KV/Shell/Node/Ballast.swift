import Base

/// A preallocated file in the data directory, which the node deletes when a write lacks room. A
/// disk without a free byte thus still has room to start, to log deletions and to compact.
///
/// Any storage thread may use it. A missing file is no error, and neither is a file system that
/// cannot preallocate: the node then has only the free space.
package struct Ballast: Sendable {
    static let name = "ballast"
    package static let bytesMax: UInt64 = 128 << 20

    private let directory: String
    private var path: String { directory + "/" + Self.name }

    package init(in directory: String) { self.directory = directory }

    package var bytes: UInt64 { FileBytes.allocatedSize(of: path) }

    private var freeBytes: UInt64 { (try? Directory.space(at: directory))?.available ?? .max }

    /// Creates or enlarges the file. It takes at most a fifth of the space above the reserve,
    /// because the log of a busy node needs nearly all of that on a small disk.
    package func grow(freeBytes: UInt64, reserveBytes: UInt64) {
        guard freeBytes > reserveBytes else { return }
        let present = bytes
        let wanted = min((freeBytes - reserveBytes + present) / 5, Self.bytesMax)
        if wanted > present { try? OpenFile(path, for: .locking).reserve(Int(wanted)) }
    }

    /// Deletes the file if less than `needed` is free. Returns whether that much is free then.
    @discardableResult
    package func makeRoom(for needed: UInt64) -> Bool {
        if freeBytes >= needed { return true }
        delete()
        return freeBytes >= needed
    }

    func delete() {
        // Some file systems free the blocks of a removed file only in the background.
        try? OpenFile(path, for: .writing).truncate(to: 0)
        try? Directory.remove(file: path)
    }
}
