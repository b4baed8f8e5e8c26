import Base
import KV

/// Reads the rows of one file of a backup, and checks their order, and the file's size and
/// checksum. The rows can be trusted only once `next` has returned nil.
///
/// Used by one thread, whose calls block. It holds one block, or one row if that is larger.
final class BackupFileReader {
    private static let blockBytes = 1 << 20
    /// The lengths of the key and the value.
    private static let rowHeadBytes = 8

    private let file: OpenFile
    private let expected: BackupManifest.File
    /// The bytes that have been read and not consumed are `buffer[position...]`.
    private var buffer: [UInt8] = []
    private var position = 0
    /// The number of bytes read from the file, and their checksum.
    private var readCount = 0
    private var checksum: UInt32 = 0
    private var lastKey: [UInt8]?

    init(_ expected: BackupManifest.File, in directory: String) throws(StoreError) {
        self.expected = expected
        let path = directory + "/" + expected.name
        let size: Int
        do throws(FileError) {
            let opened = try OpenFile(path, for: .reading)
            size = try opened.size()
            file = opened
        } catch {
            throw StoreError(error)
        }
        guard size == expected.byteCount else {
            throw damage("it has \(size) bytes instead of \(expected.byteCount)")
        }
    }

    /// Returns the next row. Its key is the state machine's, without the number of the store.
    func next() throws(StoreError) -> (key: [UInt8], value: [UInt8])? {
        if readCount == expected.byteCount, position == buffer.count {
            guard checksum == expected.checksum else { throw damage("its checksum is wrong") }
            return nil
        }
        try require(Self.rowHeadBytes)
        let (keyCount, valueCount) = (length(at: position), length(at: position + 4))
        try require(Self.rowHeadBytes + keyCount + valueCount)
        let keyStart = position + Self.rowHeadBytes
        let valueStart = keyStart + keyCount
        guard keyCount > 0, buffer[keyStart] == expected.store.rawValue else { throw malformedRow }
        let key = Array(buffer[keyStart + 1..<valueStart])
        if let lastKey, KeyOrder.compare(lastKey, key) >= 0 { throw malformedRow }
        lastKey = key
        position = valueStart + valueCount
        return (key, Array(buffer[valueStart..<position]))
    }

    var malformedRow: StoreError {
        damage("a row near byte \(readCount - buffer.count + position) is malformed")
    }

    private func length(at offset: Int) -> Int {
        buffer.withUnsafeBytes {
            Int(UInt32(bigEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
        }
    }

    /// Reads until `count` unconsumed bytes are in the buffer.
    private func require(_ count: Int) throws(StoreError) {
        let missing = count - (buffer.count - position)
        guard missing > 0 else { return }
        let left = expected.byteCount - readCount
        guard missing <= left, count <= BackupLimits.rowBytesMax else { throw malformedRow }
        let block = try StoreError.wrapping { () throws(FileError) in
            try file.read(min(max(missing, Self.blockBytes), left), at: readCount)
        }
        guard block.count >= missing else { throw damage("it was truncated while it was read") }
        buffer = Array(buffer[position...]) + block
        position = 0
        readCount += block.count
        checksum = Checksum.crc32c(block, from: checksum)
    }

    private func damage(_ problem: String) -> StoreError {
        StoreError(.corruption, file.path, "is damaged: \(problem); use another backup")
    }
}
