import Base

/// How the state store divides a large value into rows. RocksDB holds a whole row for each file
/// that it merges or scans, so whole values would take more memory the further compaction lags.
///
/// ```
///   the value's row:  key                                       mark, 16 bytes | length u32
///   a chunk:          area | escaped key | 0 0 | number u32     up to `chunkBytes` of the value
/// ```
/// The area follows all other keys. Escaping turns 0 into 0 255, which keeps the order of the keys,
/// so the chunks of a range of keys are a range too. No value of a machine equals a mark.
enum ValueChunks {
    static var valueBytesMin: Int { 256 << 10 }
    static var chunkBytes: Int { 64 << 10 }
    /// No other key reaches this one.
    static let keysEnd = [UInt8](repeating: 0xFF, count: 16)

    private static let area = keysEnd + [0]
    private static let mark = [0xFF] + Array("apus:chunked:v1".utf8)
    @inline(__always)
    private static var referenceBytes: Int { 20 }

    /// What the value's own row has in its place.
    static func reference(length: Int) -> [UInt8] { mark + bytes(of: length) }

    /// The length of the value for which a row stands, or nil if the row has the value itself.
    @inline(__always)
    static func length(in row: UnsafeRawBufferPointer) -> Int? {
        guard row.count == referenceBytes, row.starts(with: mark) else { return nil }
        return row.suffix(4).reduce(0) { $0 << 8 | Int($1) }
    }

    static func count(length: Int) -> Int { (length + chunkBytes - 1) / chunkBytes }

    static func key(ofChunk number: Int, of key: [UInt8]) -> [UInt8] {
        escape(key) + [0, 0] + bytes(of: number)
    }

    /// The key of the value to which a chunk belongs.
    static func owner(ofChunk key: UnsafeRawBufferPointer) -> [UInt8] {
        var (owner, isEscape): ([UInt8], Bool) = ([], false)
        for byte in key.dropFirst(area.count).dropLast(6) {
            if !isEscape { owner.append(byte) }
            isEscape = !isEscape && byte == 0
        }
        return owner
    }

    /// The keys of the chunks whose values are within `bounds`.
    static func bounds(of bounds: KeyBounds) -> KeyBounds {
        KeyBounds(start: escape(bounds.start), end: bounds.end.map(escape) ?? keysEnd + [1])
    }

    private static func escape(_ key: [UInt8]) -> [UInt8] {
        area + key.flatMap { $0 == 0 ? [0, 0xFF] : [$0] }
    }

    private static func bytes(of number: Int) -> [UInt8] {
        withUnsafeBytes(of: UInt32(number).bigEndian, Array.init)
    }
}
