import Base
import KV

/// Lets the readers of a large stored message share one copy, although each reads it by itself.
///
/// Owned by one worker. It holds a reference to at most `countMax` records, and `removeUnused`
/// drops those that nobody else holds.
struct SharedRecords: ~Copyable {
    /// Bounds the table that `removeUnused` scans. Further records are not shared.
    private static var countMax: Int { 8_192 }
    /// `removeUnused` follows this many new bytes, so that unused records do not pile up.
    private static var addedBytesMax: Int { 4 << 20 }
    /// A record's head has its tenant, topic and time, so a sample tells records apart.
    private static var sampleBytes: Int { 512 }

    private var blocks: [UInt64: SharedBlock] = [:]
    private var addedBytes = 0

    deinit { for block in blocks.values { block.release() } }

    @inline(__always)
    static func key(of record: UnsafeRawBufferPointer, _ hash: TableHash) -> UInt64 {
        let head = hash.hash(UnsafeRawBufferPointer(rebasing: record.prefix(sampleBytes)))
        return hash.hash(UnsafeRawBufferPointer(rebasing: record.suffix(sampleBytes)), salt: head)
    }

    /// Whether the record with this key is probably in memory. Two records can have one key.
    func mayContain(_ key: UInt64) -> Bool { blocks[key] != nil }

    /// Returns a block with these bytes. The caller owns one reference.
    mutating func block(for record: UnsafeRawBufferPointer, _ hash: TableHash) -> (
        block: SharedBlock, isKnown: Bool
    ) {
        let key = Self.key(of: record, hash)
        if let known = blocks[key], KeyOrder.compare(known.bytes, record) == 0 {
            known.retain()
            return (known, true)
        }
        if addedBytes > Self.addedBytesMax { removeUnused() }
        addedBytes += record.count
        let block = SharedBlock.copy(of: record)
        if blocks.count < Self.countMax {
            block.retain()
            blocks.updateValue(block, forKey: key)?.release()
        }
        return (block, false)
    }

    mutating func removeUnused() {
        addedBytes = 0
        for (key, block) in blocks where block.references == 1 {
            blocks[key] = nil
            block.release()
        }
    }
}
