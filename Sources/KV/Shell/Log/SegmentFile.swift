import Base

/// The segment that is being appended to. It chooses the cheapest way to write each group.
///
/// ```
///   file     | groups                     | zeros, already written | reserved, unwritten |
///   blocks   |      |      |      |       :    |      |      |     |
///                                 | tail  | group | zeros |            <- one direct write
/// ```
/// A small durable group is one direct write of whole blocks. It overwrites blocks that were filled
/// with zeros earlier, so the file system has no metadata to sync. A large group, or one that needs
/// no sync, goes through the page cache. So does everything if the file system refuses direct
/// writes.
///
/// A direct write repeats the tail, which is the used part of the last block, with the same bytes.
/// Whichever of its sectors reach the disk before a power failure, earlier groups stay intact.
///
/// Owned by the log's `FileDisk`. Invariant: `buffer` begins with the tail.
final class SegmentFile {
    private static let block = DirectWrite.blockBytes
    private static let bufferBytes =
        LogLimits.directBytesMax + LogLimits.zeroStepBytes + 2 * block

    private let file: OpenFile
    /// The same file, opened for direct writes. Nil if the file system does not support them.
    private var direct: OpenFile?
    private let buffer: UnsafeMutableRawPointer
    /// The space that was preallocated. Zeros are not written beyond it, so they cannot fill the
    /// disk.
    private let reserved: Int
    /// The end of the last group.
    private var size = 0
    /// The length of the file. It is at least `size`, and the bytes after `size` are zeros.
    private var length = 0
    /// The direct write that has not finished yet, and the size of its group.
    private var staged: (write: DirectWrite, count: Int)?
    /// Whether the last write bypassed the page cache.
    private var wasDirect = false

    /// Takes over a new, empty file.
    init(_ file: consuming OpenFile, reserved: Int, writesDirectly: Bool) {
        direct = writesDirectly ? try? OpenFile(file.path, for: .writingDirectly) : nil
        self.file = file
        self.reserved = reserved
        buffer = .allocate(byteCount: Self.bufferBytes, alignment: Self.block)
    }

    deinit { buffer.deallocate() }

    private var tailCount: Int { size % Self.block }

    /// Appends through the page cache.
    func append(_ parts: [UnsafeRawBufferPointer]) throws(FileError) {
        if wasDirect {
            // Repeat the tail, in case another process has read an older copy into the page cache.
            let tail = UnsafeRawBufferPointer(start: buffer, count: tailCount)
            try file.write([tail] + parts, at: size - tail.count)
            wasDirect = false
        } else {
            try file.write(parts, at: size)
        }
        for part in parts { advance(over: part) }
        length = max(length, size)
    }

    func syncData() throws(FileError) { try file.syncData() }

    func sync() throws(FileError) { try file.sync() }

    /// Appends and syncs. Everything before must have been synced.
    func appendAndSync(_ parts: [UnsafeRawBufferPointer]) throws(FileError) {
        let count = parts.reduce(0) { $0 + $1.count }
        var end = Self.roundedUp(size + count)
        // Large groups pay for their own metadata, because zeros would double the bytes written.
        if end > length, count <= LogLimits.smallGroupBytesMax {
            end = max(end, min(end + LogLimits.zeroStepBytes, reserved / Self.block * Self.block))
        }
        if count <= LogLimits.directBytesMax, let write = stage(parts, count, through: end) {
            return try finishStaged(write.perform())
        }
        try append(parts)
        try syncData()
    }

    /// Prepares a direct write for the caller to perform. Returns nil unless the group is small and
    /// fits in the zeros that are already written.
    func stage(_ parts: [UnsafeRawBufferPointer]) -> DirectWrite? {
        let count = parts.reduce(0) { $0 + $1.count }
        let end = Self.roundedUp(size + count)
        guard count <= LogLimits.smallGroupBytesMax, end <= length else { return nil }
        return stage(parts, count, through: end)
    }

    /// Takes the result of the staged write. The group is durable on return.
    func finishStaged(_ result: Int32) throws(FileError) {
        guard let (write, count) = staged else { invariantFailed("no write is staged") }
        staged = nil
        let group = UnsafeRawBufferPointer(start: buffer + tailCount, count: count)
        wasDirect = true
        length = max(length, write.offset + write.bytes.count)
        if try write.isComplete(result, path: file.path) { return advance(over: group) }
        direct = nil
        try append([group])
        try syncData()
    }

    /// Cuts off the zeros after the last group. Recovery ignores them, so this needs no sync.
    func trim() throws(FileError) {
        guard length > size else { return }
        try file.truncate(to: size)
        length = size
    }

    private func stage(
        _ parts: [UnsafeRawBufferPointer], _ count: Int, through end: Int
    ) -> DirectWrite? {
        let start = size - tailCount
        let bytes = UnsafeRawBufferPointer(start: buffer, count: end - start)
        invariant(staged == nil && bytes.count <= Self.bufferBytes, "cannot stage \(count) bytes")
        guard let write = direct?.directWrite(bytes, at: start) else { return nil }
        var used = tailCount
        for part in parts {
            copy(part, to: used)
            used += part.count
        }
        (buffer + used).initializeMemory(as: UInt8.self, repeating: 0, count: bytes.count - used)
        staged = (write, count)
        return write
    }

    /// Adds written bytes to `size` and updates the tail. The bytes may be in `buffer`.
    private func advance(over bytes: UnsafeRawBufferPointer) {
        size += bytes.count
        let kept = UnsafeRawBufferPointer(rebasing: bytes.suffix(tailCount))
        copy(kept, to: tailCount - kept.count)
    }

    private func copy(_ bytes: UnsafeRawBufferPointer, to offset: Int) {
        guard let start = bytes.baseAddress else { return }
        (buffer + offset).copyMemory(from: start, byteCount: bytes.count)
    }

    private static func roundedUp(_ offset: Int) -> Int { (offset + block - 1) / block * block }
}
