import Base
import KV

/// An in-memory disk with faults derived from a seed, for tests and the simulator.
///
/// It tracks which written bytes would survive a power loss. A crash loses unsynced data or tears
/// it: whole sectors read as zeros, or the file ends at an arbitrary byte.
package final class SimulatedDisk: LogDisk {
    private struct File {
        var bytes: [UInt8]
        var syncedSize: Int
        /// Whether the file's directory entry survives a power loss.
        var isNamed = true
    }

    private var files: [UInt64: File] = [:]
    private var newest: UInt64 = 0
    private var random: SeededRandom
    /// The total capacity, in bytes.
    package var capacity = Int.max
    /// The number of write operations until the power fails during one. Nil means never.
    package var operationsUntilCrash: Int?
    /// The number of zeros that a power loss leaves at the end of each file, as on a disk that
    /// writes zeros ahead of the groups.
    package var trailingZeros = 0
    package private(set) var hasCrashed = false
    /// The number of write operations so far, and how many of them were syncs.
    package private(set) var operations = 0
    package private(set) var syncs = 0
    /// The checksum of all bytes appended so far, in order.
    package private(set) var writeChecksum: UInt32 = 0
    package private(set) var writtenBytes = 0

    package var syncedMark: LogMark? = .zero

    package init(seed: UInt64) { random = SeededRandom(seed: seed) }

    package func path(of segment: UInt64) -> String { "segment \(segment)" }
    package func segments() -> [UInt64] { files.keys.sorted() }

    package func read(_ segment: UInt64) throws(StoreError) -> [UInt8] {
        guard let file = files[segment] else {
            throw StoreError(.inputOutput, path(of: segment), "does not exist")
        }
        return file.bytes
    }

    func read(_ place: LogPlace, into bytes: UnsafeMutableRawBufferPointer) throws(StoreError) {
        bytes.copyBytes(from: try read(place.segment).dropFirst(place.offset).prefix(place.count))
    }

    package func create(
        _ segment: UInt64, beginningWith bytes: [UInt8], reserve: Int
    ) throws(StoreError) {
        let isCut = operate()
        try checkRoom(bytes.count, segment)
        newest = segment
        files[segment] = File(bytes: bytes, syncedSize: isCut ? 0 : bytes.count, isNamed: !isCut)
        if isCut { throw crash() }
    }

    package func append(_ parts: [UnsafeRawBufferPointer]) throws(StoreError) {
        let isCut = operate()
        try checkRoom(parts.reduce(0) { $0 + $1.count }, newest)
        for part in parts {
            files[newest]?.bytes.append(contentsOf: part)
            writeChecksum = Checksum.crc32c(part, from: writeChecksum)
            writtenBytes += part.count
        }
        if isCut { throw crash() }
    }

    package func sync() throws(StoreError) {
        syncs += 1
        if operate() { throw crash() }
        let size = files[newest]?.bytes.count ?? 0
        files[newest]?.syncedSize = size
    }

    package func truncate(_ segment: UInt64, to size: Int) throws(StoreError) {
        if operate() { throw crash() }
        guard var file = files[segment] else { return }
        file.bytes.removeLast(file.bytes.count - size)
        file.syncedSize = size
        files[segment] = file
    }

    package func remove(_ segment: UInt64) throws(StoreError) {
        if operate() {
            if random.chance(percent: 50) { files[segment] = nil }
            throw crash()
        }
        files[segment] = nil
    }

    /// Cuts the newest segment to a fraction of its size, as a file system repair may.
    package func loseTail(keepingPercent percent: Int) {
        guard let bytes = files[newest]?.bytes else { return }
        let size = bytes.count * percent / 100
        files[newest] = File(bytes: Array(bytes.prefix(size)), syncedSize: size)
    }

    /// Flips one stored bit.
    package func flipBit(_ bit: Int, of segment: UInt64) {
        files[segment]?.bytes[bit / 8] ^= 1 << UInt8(bit % 8)
    }

    /// Reduces the files to what survives a power loss, and makes the disk usable again.
    package func restart() {
        hasCrashed = false
        operationsUntilCrash = nil
        for (segment, file) in files.sorted(by: { $0.key < $1.key }) {
            if !file.isNamed, random.chance(percent: 50) {
                files[segment] = nil
                continue
            }
            let bytes = survivors(of: file) + repeatElement(0, count: trailingZeros)
            files[segment] = File(bytes: bytes, syncedSize: bytes.count)
        }
    }

    private func survivors(of file: File) -> [UInt8] {
        let unsynced = file.bytes.count - file.syncedSize
        guard unsynced > 0 else { return file.bytes }
        var bytes = Array(file.bytes.prefix(file.syncedSize + random.below(unsynced + 1)))
        guard random.chance(percent: 50) else { return bytes }
        var start = file.syncedSize
        while start < bytes.count {
            let end = min((start / 512 + 1) * 512, bytes.count)
            if random.chance(percent: 30) { for index in start..<end { bytes[index] = 0 } }
            start = end
        }
        return bytes
    }

    private func checkRoom(_ count: Int, _ segment: UInt64) throws(StoreError) {
        let used = files.values.reduce(0) { $0 + $1.bytes.count }
        guard used + count > capacity else { return }
        throw StoreError(.full, path(of: segment), "the disk is full")
    }

    /// Counts a write operation. Returns true if the power fails during it.
    private func operate() -> Bool {
        invariant(!hasCrashed, "a disk is used after its power failed")
        operations += 1
        guard let left = operationsUntilCrash else { return false }
        operationsUntilCrash = left - 1
        return left <= 1
    }

    private func crash() -> StoreError {
        hasCrashed = true
        return StoreError(.inputOutput, "the disk", "has no power")
    }
}
