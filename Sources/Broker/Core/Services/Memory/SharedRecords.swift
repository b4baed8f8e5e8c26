import Base
import KV
import MQTT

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
        key(of: record, head: UnsafeRawBufferPointer(rebasing: record.prefix(sampleBytes)), hash)
    }

    @inline(__always)
    private static func key(
        of record: UnsafeRawBufferPointer, head: UnsafeRawBufferPointer, _ hash: TableHash
    ) -> UInt64 {
        let tail = UnsafeRawBufferPointer(rebasing: record.suffix(sampleBytes))
        return hash.hash(tail, salt: hash.hash(head))
    }

    /// Calls `body` with the record's first bytes, as a replayed copy of `version` has them.
    @inline(__always)
    private static func withHead<Result>(
        of record: UnsafeRawBufferPointer, asCopyOf version: UInt64?,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result {
        let head = UnsafeRawBufferPointer(rebasing: record.prefix(sampleBytes))
        guard let version else { return body(head) }
        var marked = Array(head)
        return marked.withUnsafeMutableBytes {
            MessageRecord.markAsCopy(of: version, $0)
            return body(UnsafeRawBufferPointer($0))
        }
    }

    static func key(
        of record: UnsafeRawBufferPointer, asCopyOf version: UInt64?, _ hash: TableHash
    ) -> UInt64 {
        withHead(of: record, asCopyOf: version) { key(of: record, head: $0, hash) }
    }

    /// Whether the record with this key is probably in memory. Two records can have one key.
    func mayContain(_ key: UInt64) -> Bool { blocks[key] != nil }

    /// Returns a block with these bytes, marked if they are a replayed copy of `version`. The
    /// caller owns one reference.
    mutating func block(
        for record: UnsafeRawBufferPointer, asCopyOf version: UInt64? = nil, _ hash: TableHash
    ) -> (block: SharedBlock, isKnown: Bool) {
        let key = Self.key(of: record, asCopyOf: version, hash)
        if let known = blocks[key], Self.isEqual(known, record, asCopyOf: version) {
            known.retain()
            return (known, true)
        }
        if addedBytes > Self.addedBytesMax { removeUnused() }
        addedBytes += record.count
        let block = SharedBlock.copy(of: record)
        if let version { MessageRecord.markAsCopy(of: version, block.mutableBytes) }
        if blocks.count < Self.countMax {
            block.retain()
            blocks.updateValue(block, forKey: key)?.release()
        }
        return (block, false)
    }

    private static func isEqual(
        _ block: SharedBlock, _ record: UnsafeRawBufferPointer, asCopyOf version: UInt64?
    ) -> Bool {
        withHead(of: record, asCopyOf: version) { head in
            block.count == record.count
                && KeyOrder.compare(
                    UnsafeRawBufferPointer(rebasing: block.bytes[..<head.count]), head) == 0
                && KeyOrder.compare(
                    UnsafeRawBufferPointer(rebasing: block.bytes[head.count...]),
                    UnsafeRawBufferPointer(rebasing: record[head.count...])) == 0
        }
    }

    mutating func removeUnused() {
        addedBytes = 0
        for (key, block) in blocks where block.references == 1 {
            blocks[key] = nil
            block.release()
        }
    }
}
