import Base

/// The segment that is being appended to. It chooses the cheapest way to write each group.
///
/// ```
///   file     | groups                     | zeros, already written | reserved, unwritten |
///   blocks   |      |      |      |       :    |      |      |     |
///                                 | tail  | group | zeros |            <- one direct write
/// ```
/// A small durable group is one direct write of whole blocks. It overwrites blocks that were filled
/// with zeros earlier, so the file system has no metadata to sync. A large one is several direct
/// writes and a sync. A group that needs no sync goes through the page cache. So does everything if
/// the file system refuses direct writes.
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
    /// The descriptor and the buffer for large groups, from the first one on.
    private var uncached: OpenFile?
    private var bulk: UnsafeMutableRawPointer?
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

    deinit {
        buffer.deallocate()
        bulk?.deallocate()
    }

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
        if try !appendUncached(parts) { try append(parts) }
        try syncData()
    }

    /// Copying the parts into an aligned buffer costs a fraction of what the page cache does.
    /// Returns false if they must be written in another way.
    private func appendUncached(_ parts: [UnsafeRawBufferPointer]) throws(FileError) -> Bool {
        guard direct != nil else { return false }
        if uncached == nil { uncached = try? OpenFile(file.path, for: .writingUncached) }
        let bulk = bulk ?? .allocate(byteCount: LogLimits.bulkBytes, alignment: Self.block)
        self.bulk = bulk
        var (offset, used) = (size - tailCount, tailCount)
        bulk.copyMemory(from: buffer, byteCount: used)
        wasDirect = true
        for var part in parts {
            while let start = part.baseAddress, !part.isEmpty {
                if used == LogLimits.bulkBytes {
                    guard try writeUncached(bulk, used, at: offset) else { return false }
                    (offset, used) = (offset + used, 0)
                }
                let count = min(part.count, LogLimits.bulkBytes - used)
                (bulk + used).copyMemory(from: start, byteCount: count)
                (used, part) = (used + count, UnsafeRawBufferPointer(rebasing: part[count...]))
            }
        }
        let padded = Self.roundedUp(used)
        (bulk + used).initializeMemory(as: UInt8.self, repeating: 0, count: padded - used)
        guard try writeUncached(bulk, padded, at: offset) else { return false }
        for part in parts { advance(over: part) }
        return true
    }

    private func writeUncached(_ start: UnsafeRawPointer, _ count: Int, at offset: Int)
        throws(FileError) -> Bool
    {
        let bytes = UnsafeRawBufferPointer(start: start, count: count)
        guard let write = uncached?.directWrite(bytes, at: offset) else { return false }
        length = max(length, offset + count)
        return try write.isComplete(write.perform(), path: file.path)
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
