import Base

/// A large file in the data directory, which the node deletes when a write lacks room. A
/// disk without a free byte thus still has room to start, to log deletions and to compact.
///
/// Any storage thread may use it. A missing file is no error: the node then has only the free
/// space.
package struct Ballast: Sendable {
    static let name = "ballast"
    package static let bytesMax: UInt64 = 128 << 20
    /// The most that one call of `grow` writes, because its thread also measures the free space.
    private static let writtenBytesMax = 16 << 20

    private let directory: String
    private let quota: DiskQuota
    private var path: String { directory + "/" + Self.name }

    package init(in directory: String, quota: DiskQuota? = nil) {
        self.directory = directory
        self.quota = quota ?? DiskQuota(in: directory)
    }

    /// ZFS reports written bytes as allocated only seconds later.
    package var bytes: UInt64 { max(FileBytes.allocatedSize(of: path), UInt64(length)) }

    private var length: Int { (try? OpenFile(path, for: .reading).size()) ?? 0 }

    private var freeBytes: UInt64 { (try? quota.space(at: directory))?.available ?? .max }

    /// Creates or enlarges the file. It takes at most a fifth of the space above the reserve,
    /// because the log of a busy node needs nearly all of that on a small disk.
    package func grow(freeBytes: UInt64, reserveBytes: UInt64) {
        guard freeBytes > reserveBytes, !quota.isSuspected else { return }
        let present = bytes
        let wanted = min((freeBytes - reserveBytes + present) / 5, Self.bytesMax)
        guard wanted > present, let file = try? OpenFile(path, for: .locking) else { return }
        let oldLength = length
        do throws(FileError) {
            try file.occupy(Int(wanted), writtenBytesMax: Self.writtenBytesMax)
        } catch {
            // The attempt may have taken the last room.
            try? file.truncate(to: oldLength)
            try? file.reserve(Int(present))
            quota.record(StoreError(error))
        }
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
