import Base

/// The queue entries that have arrived for sinks in this turn. Each sink's thread gets them in one
/// block at the end of the turn.
///
/// ```
///   block:  (sequence u64 | record length u32 | record) ...
/// ```
/// Owned by one worker, and bounded by the credit of the sinks.
struct ConnectorPushes {
    private var blocks: [(token: UInt64, bytes: [UInt8])] = []

    var isEmpty: Bool { blocks.isEmpty }

    @inline(never)
    mutating func add(_ sequence: UInt64, _ record: UnsafeRawBufferPointer, for token: UInt64) {
        let index = blocks.lastIndex { $0.token == token } ?? blocks.count
        if index == blocks.count { blocks.append((token, [])) }
        withUnsafeBytes(of: sequence.bigEndian) { blocks[index].bytes += $0 }
        withUnsafeBytes(of: UInt32(record.count).bigEndian) { blocks[index].bytes += $0 }
        blocks[index].bytes += record
    }

    @inline(never)
    mutating func flush(to port: some WorkerPort) {
        for block in blocks { port.sendAdminResponse(block.token, block.bytes) }
        blocks.removeAll(keepingCapacity: true)
    }
}
