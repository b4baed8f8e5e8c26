import Base

/// The disk quota of a data directory, as far as the node has run into one.
///
/// The free space that the system reports ignores the quota of a user or a group. After a write has
/// exceeded a quota, `measure` therefore enlarges the file `quota` until the system refuses, and
/// empties it again. The directory's size then tells how much room is left. The empty file makes
/// the next start measure too.
///
/// Any storage thread may use it. Only `measure` takes the lock.
package final class DiskQuota: Sendable {
    private enum Cell: Int, CaseIterable {
        /// The most that the directory's files may take, or `.max` if there is no known limit.
        case limit
        case exists, isSuspected
    }

    /// The precision of a measurement.
    private static let stepBytes = 4 << 20

    private let directory: String
    private var path: String { directory + "/quota" }
    private let cells = AtomicCells(count: Cell.allCases.count)
    private let measuring = Guarded(())

    init(in directory: String) {
        self.directory = directory
        self[.limit] = .max
    }

    /// Whether a write has exceeded a quota, and no measurement has found ample room since.
    var exists: Bool { self[.exists] != 0 }
    /// Whether a write has exceeded a quota since the last measurement.
    var isSuspected: Bool { self[.isSuspected] != 0 }
    /// Whether the quota leaves less room than the system reports.
    var isHidden: Bool { self[.limit] != .max }

    /// Takes the error of a write. `StoreWatch` measures soon if a quota has caused it.
    func record(_ error: StoreError) {
        if error.isQuota { self[.isSuspected] = 1 }
    }

    /// The space of the file system of `folder`, of which only the quota's room is available.
    func space(at folder: String) throws(FileError) -> Directory.Space {
        var space = try Directory.space(at: folder)
        // A measurement that is in progress must not look like a full disk.
        if exists { space.available += FileBytes.allocatedSize(of: path) }
        let limit = self[.limit]
        if limit != .max { space.available = min(space.available, limit - min(usedBytes, limit)) }
        return space
    }

    /// Measures if an earlier process has met a quota, or if a quota leaves no room to start.
    func measureAtStart() {
        guard FileBytes.exists(path) || hiddenRoom(below: FullDiskLimits.freeBytesMin) != nil else {
            try? Directory.remove(file: path)
            return
        }
        measure()
    }

    /// Takes all of a hidden quota's room for a moment, in which other writes may fail.
    func measure() {
        measuring.withLock { _ in
            self[.exists] = 1
            let room = hiddenRoom(below: FullDiskLimits.ampleBytes)
            self[.limit] = room.map { $0 + usedBytes } ?? .max
            self[.isSuspected] = 0
            guard room == nil, testableBytes >= FullDiskLimits.ampleBytes else { return }
            try? Directory.remove(file: path)
            self[.exists] = 0
        }
    }

    /// A measurement leaves most of the reported free space to other writers.
    private var testableBytes: UInt64 {
        ((try? Directory.space(at: directory))?.available ?? 0) / 3
    }

    /// Returns the bytes that fit, or nil unless a quota refuses fewer than `bytesMax`.
    private func hiddenRoom(below bytesMax: UInt64) -> UInt64? {
        var room = 0
        do throws(FileError) {
            let file = try OpenFile(path, for: .locking)
            try file.truncate(to: 0)
            defer { try? file.truncate(to: 0) }
            let wanted = Int(min(bytesMax, testableBytes))
            while room + Self.stepBytes <= wanted {
                try file.occupy(room + Self.stepBytes, writtenBytesMax: Self.stepBytes)
                room += Self.stepBytes
            }
            return nil
        } catch {
            return StoreError(error).isQuota ? UInt64(room) : nil
        }
    }

    /// The space that the log, the state store and the ballast take.
    private var usedBytes: UInt64 {
        var bytes = FileBytes.allocatedSize(of: directory + "/" + Ballast.name)
        for folder in ["/log/", "/state/", "/state/incoming/", "/state/damaged/"] {
            for name in (try? Directory.names(in: directory + folder)) ?? [] {
                bytes += FileBytes.allocatedSize(of: directory + folder + name)
            }
        }
        return bytes
    }

    private subscript(cell: Cell) -> UInt64 {
        get { cells.acquire(cell.rawValue) }
        set { cells.publish(cell.rawValue, newValue) }
    }
}
