import Base

/// The segments of an entry log as files of a folder, named by their numbers.
///
/// Owned by the log writer. The newest segment stays open. It is preallocated when it is created,
/// but with only a part of the free space: the state store needs room too, and a node must be able
/// to start on a disk that has less than a segment left. Such a segment also ends early.
package final class FileDisk: LogDisk {
    private let folder: String
    private let writesDirectly: Bool
    private var newest: SegmentFile?
    private let marks: MarkFile?
    private let deleter: SegmentDeleter
    private let gauge: DiskGauge?
    package private(set) var shortSegmentBytes: Int?

    /// The folder must exist. Without `writesDirectly`, the disk behaves as it does on a file
    /// system that refuses direct writes. `gauge` knows the node's disk reserve.
    package init(
        folder: String, writesDirectly: Bool = true, marks: MarkFile? = nil, gauge: DiskGauge? = nil
    ) {
        self.marks = marks
        self.folder = folder
        self.gauge = gauge
        self.writesDirectly = writesDirectly
        deleter = SegmentDeleter(folder: folder, gauge: gauge)
        for path in removedPaths { deleter.deleteLater(path) }
    }

    deinit { deleter.stop() }

    package var syncedMark: LogMark? {
        get { marks == nil ? .zero : marks?.mark }
        set { marks?.mark = newValue }
    }

    package func path(of segment: UInt64) -> String { Self.path(of: segment, in: folder) }

    private static func path(of segment: UInt64, in folder: String) -> String {
        let digits = String(segment, radix: 16)
        let zeros = String(repeating: "0", count: 16 - digits.count)
        return folder + "/" + zeros + digits + Self.ending
    }

    private static let ending = ".log"
    /// The suffix of a removed segment whose file is waiting to be deleted.
    private static let removed = ".removed"

    package func segments() throws(StoreError) -> [UInt64] {
        try attempt { () throws(FileError) in
            try Directory.names(in: folder).compactMap { name in
                guard name.utf8.count == 16 + Self.ending.utf8.count, name.hasSuffix(Self.ending)
                else { return nil }
                return UInt64(name.dropLast(Self.ending.count), radix: 16)
            }
        }
    }

    package func read(_ segment: UInt64) throws(StoreError) -> [UInt8] {
        try attempt { () throws(FileError) in
            let file = try OpenFile(path(of: segment), for: .reading)
            return try file.read(try file.size(), at: 0)
        }
    }

    /// Fills `bytes` from a place of that size. Any thread may call this.
    static func read(
        _ place: LogPlace, in folder: String, into bytes: UnsafeMutableRawBufferPointer
    )
        throws(StoreError)
    {
        let path = path(of: place.segment, in: folder)
        do throws(FileError) {
            if try OpenFile(path, for: .reading).read(into: bytes, at: place.offset) { return }
        } catch {
            throw StoreError(error)
        }
        throw StoreError(.corruption, path, "ends within an entry")
    }

    package func create(
        _ segment: UInt64, beginningWith bytes: [UInt8], reserve: Int
    ) throws(StoreError) {
        do throws(StoreError) {
            try createFile(segment, bytes, reserve)
        } catch {
            guard error.kind == .full else { throw error }
            // The disk had less room than it reported. Nothing depends on the new file yet.
            deleter.deleteNow(path(of: segment))
            try createFile(segment, bytes, reserve)
        }
    }

    private func createFile(_ segment: UInt64, _ bytes: [UInt8], _ reserve: Int) throws(StoreError)
    {
        try attempt { () throws(FileError) in
            let size = affordableSize(reserve)
            let file = try OpenFile(path(of: segment), for: .creating)
            try file.reserve(max(size, bytes.count))
            let opened = SegmentFile(file, reserved: size, writesDirectly: writesDirectly)
            try bytes.span.withUnsafeBytes { part throws(FileError) in try opened.append([part]) }
            try opened.sync()
            try Directory.sync(folder)
            newest = opened
            shortSegmentBytes = size < reserve ? max(size, LogLimits.segmentBytesMin) : nil
            gauge?.recordSegment(freeBytes: UInt64(freeBytes))
        }
    }

    package func makeRoom(for bytes: Int) {
        gauge?.ballast.makeRoom(for: UInt64(bytes) + FullDiskLimits.freeBytesMin)
    }

    package func append(_ parts: [UnsafeRawBufferPointer]) throws(StoreError) {
        try attempt { () throws(FileError) in try newest?.append(parts) }
    }

    package func sync() throws(StoreError) {
        try attempt { () throws(FileError) in try newest?.syncData() }
    }

    package func appendAndSync(_ parts: [UnsafeRawBufferPointer]) throws(StoreError) {
        try attempt { () throws(FileError) in try newest?.appendAndSync(parts) }
    }

    package func stage(_ parts: [UnsafeRawBufferPointer]) -> DirectWrite? { newest?.stage(parts) }

    package func finishStaged(_ result: Int32) throws(StoreError) {
        try attempt { () throws(FileError) in try newest?.finishStaged(result) }
    }

    package func trim() throws(StoreError) {
        try attempt { () throws(FileError) in try newest?.trim() }
    }

    package func truncate(_ segment: UInt64, to size: Int) throws(StoreError) {
        try attempt { () throws(FileError) in
            let file = try OpenFile(path(of: segment), for: .writing)
            try file.truncate(to: size)
            // After a failed fsync, the kernel may consider cached pages clean that never reached
            // the disk. They can still be read, but only rewriting them gets them fsynced.
            try file.write(try file.read(size, at: 0), at: 0)
            try file.sync()
        }
    }

    package func remove(_ segment: UInt64) throws(StoreError) {
        try attempt { () throws(FileError) in
            let path = path(of: segment)
            try Directory.move(file: path, to: path + Self.removed)
            try Directory.sync(folder)
            deleter.deleteLater(path + Self.removed)
        }
    }

    /// Removed segments whose files are still there.
    private var removedPaths: [String] {
        let names = (try? Directory.names(in: folder)) ?? []
        return names.filter { $0.hasSuffix(Self.removed) }.map { folder + "/" + $0 }
    }

    /// How many of the `wanted` bytes a new segment may preallocate.
    private func affordableSize(_ wanted: Int) -> Int {
        if freeBytes / LogLimits.segmentSpaceDivisor >= wanted { return wanted }
        // Deleting the removed segments now may free enough space.
        for path in removedPaths { deleter.deleteNow(path) }
        makeRoom(for: 0)
        return min(wanted, freeBytes / LogLimits.segmentSpaceDivisor)
    }

    private var freeBytes: Int {
        let space = try? gauge?.quota.space(at: folder) ?? Directory.space(at: folder)
        return Int(clamping: space?.available ?? .max)
    }

    private func attempt<R>(_ body: () throws(FileError) -> R) throws(StoreError) -> R {
        do throws(FileError) {
            return try body()
        } catch {
            let failure = StoreError(error)
            // The next attempt, or the next start, must know how much room there is.
            if failure.isQuota { gauge?.quota.measure() }
            throw failure
        }
    }
}
