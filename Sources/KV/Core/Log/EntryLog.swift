import Base

/// The Raft log of all ranges on a node: append-only segments that contain groups of records.
///
/// ```
///   segment 7 [head | summary | group | group ...]  segment 8 [head | summary | group <- here
/// ```
/// Owned by one thread. It appends the queued batches as one group and fsyncs once, and only then
/// may anything act on them. Each segment begins with a summary of every range, so the oldest
/// segments can be removed as soon as the state store or a later segment holds all their entries.
/// Nothing is modified in place. After a failed write or fsync, the log must not be used again and
/// the call must not be retried: see `LogWriter`.
package final class EntryLog {
    private let disk: any LogDisk
    private let identity: LogIdentity
    private var table: LogTable
    /// The existing segments and their sizes. The last one is being written.
    private var sizes: [(number: UInt64, size: Int)]
    /// The size up to which the newest segment has been fsynced.
    private var syncedSize = 0
    private var seed: UInt32 = 0
    private var head = ByteWriter()
    private let segmentBytesMax: Int

    /// The total size of all segments. It determines disk usage and startup time.
    package var byteCount: Int { sizes.reduce(0) { $0 + $1.size } }
    package var segmentCount: Int { sizes.count }
    /// Whether anything has been written since the last fsync.
    package var isDirty: Bool { (sizes.last?.size ?? 0) > syncedSize }

    /// Opens the existing log or creates a new one. Check `damage` before using any range.
    package static func open(
        _ disk: any LogDisk, as identity: LogIdentity,
        segmentBytesMax: Int = LogLimits.segmentBytesMax
    ) throws(StoreError) -> (log: EntryLog, recovery: LogRecovery) {
        let reader = try LogReader(disk, identity: identity)
        if let unused = reader.unused { try disk.remove(unused) }
        // This also fsyncs data that a store without fsync had left in the page cache.
        if let newest = reader.sizes.last { try disk.truncate(newest.number, to: newest.size) }
        let log = EntryLog(disk, identity, reader.table, reader.sizes, segmentBytesMax)
        try log.beginSegment()
        // Keep the evidence of corruption until the replicas have been told that they lost data.
        if reader.recovery.damage.isEmpty { try log.removeCovered() }
        return (log, reader.recovery)
    }

    /// Reads a log without changing it.
    package static func inspect(
        _ disk: any LogDisk, as identity: LogIdentity
    ) throws(StoreError) -> LogRecovery {
        try LogReader(disk, identity: identity).recovery
    }

    private init(
        _ disk: any LogDisk, _ identity: LogIdentity, _ table: LogTable,
        _ sizes: [(number: UInt64, size: Int)], _ segmentBytesMax: Int
    ) {
        self.disk = disk
        self.identity = identity
        self.table = table
        self.sizes = sizes
        self.segmentBytesMax = segmentBytesMax
    }

    /// Writes the batches as one group. They survive a process crash on return, and a power failure
    /// after `sync`.
    package func append(_ batches: [LogBatch]) throws(StoreError) {
        var parts: [UnsafeRawBufferPointer] = []
        parts.reserveCapacity(batches.count + 2)
        parts.append(UnsafeRawBufferPointer(start: nil, count: 0))
        for batch in batches where batch.finish() > 0 { parts.append(batch.bytes) }
        guard parts.count > 1 else { return }
        let length = parts.reduce(0) { $0 + $1.count }
        invariant(length <= Int(UInt32.max), "log group too large: \(length) bytes")
        if let size = sizes.last?.size, size + length > segmentBytesMax, !isFresh {
            try sync()
            try beginSegment()
        }
        for part in parts.dropFirst() { note(part) }
        try write(&parts, length)
    }

    /// Fsyncs everything appended so far.
    package func sync() throws(StoreError) {
        guard isDirty else { return }
        try disk.sync()
        syncedSize = sizes.last?.size ?? 0
    }

    /// Whether an appended record may have made old segments unnecessary.
    package private(set) var hasCompacted = false

    /// Removes the oldest segments that no range needs, and returns their number.
    @discardableResult
    package func removeCovered() throws(StoreError) -> Int {
        hasCompacted = false
        let newest = sizes.last?.number ?? 0
        let needed = min(table.oldestNeeded ?? newest, newest)
        let covered = sizes.prefix { $0.number < needed }
        guard !covered.isEmpty else { return 0 }
        // The records that make these segments unnecessary must be durable before the segments are
        // removed.
        try sync()
        for segment in covered {
            try disk.remove(segment.number)
            sizes.removeFirst()
        }
        return covered.count
    }

    /// The ranges that pin the oldest segment. A checkpoint of them allows it to be removed. Empty
    /// while that segment is still being written.
    package var rangesPinningOldest: [RangeID] {
        guard let oldest = sizes.first, sizes.count > 1 else { return [] }
        return table.ranges(pinning: oldest.number)
    }

    /// Closes the log on a clean shutdown. It records that everything was fsynced, so that the next
    /// start treats any fault as corruption.
    package func close() throws(StoreError) {
        try sync()
        var parts = [UnsafeRawBufferPointer(start: nil, count: 0)]
        try write(&parts, 0)
        try sync()
    }

    // MARK: Writing

    /// Whether the newest segment contains only its summary.
    private var isFresh = true

    private func note(_ part: UnsafeRawBufferPointer) {
        let bytes = RawSpan(_unsafeBytes: part)
        let segment = sizes.last?.number ?? 0
        var reader = ByteReader(bytes)
        while !reader.isAtEnd {
            guard let record = try? LogRecord(bytes, reader: &reader, isChecked: false) else {
                invariantFailed("a batch of \(part.count) bytes cannot be read back")
            }
            hasCompacted = hasCompacted || record.frees
            do throws(LogTable.Contradiction) {
                try table.apply(record, in: segment)
            } catch {
                invariantFailed("inconsistent log record: \(error.problem)")
            }
        }
    }

    /// Writes one group. The first element of `parts` is replaced by the group's header.
    private func write(
        _ parts: inout [UnsafeRawBufferPointer], _ length: Int
    ) throws(StoreError) {
        let offset = sizes.last?.size ?? 0
        let group = GroupHead(length: length, synced: syncedSize)
        head.removeAll()
        group.encode(at: offset, seed: seed, into: &head)
        head.append(GroupHead.trailer)
        parts[0] = UnsafeRawBufferPointer(rebasing: head.bytes.prefix(GroupHead.byteCount))
        parts.append(UnsafeRawBufferPointer(rebasing: head.bytes.suffix(GroupHead.trailer.count)))
        try disk.append(parts)
        sizes[sizes.count - 1].size = offset + group.totalCount
        isFresh = false
    }

    /// Starts a new segment. The current one must have been fsynced, because a fault in any segment
    /// but the newest counts as corruption.
    private func beginSegment() throws(StoreError) {
        let previous = sizes.last
        let number = (previous?.number ?? 0) + 1
        seed = GroupHead.seed(segment: number, identity: identity)
        var summary = ByteWriter(capacity: 4_096)
        table.encode(into: &summary)
        let batch = LogBatch()
        batch.append(summary: summary)
        batch.finish()
        let records = batch.bytes
        var beginning = ByteWriter(capacity: records.count + 128)
        SegmentHead(
            number: number, identity: identity, previousSize: UInt64(previous?.size ?? 0)
        ).encode(into: &beginning)
        GroupHead(length: records.count, synced: 0)
            .encode(at: beginning.count, seed: seed, into: &beginning)
        beginning.append(records)
        beginning.append(GroupHead.trailer)
        try disk.create(number, beginningWith: beginning.array, reserve: segmentBytesMax)
        sizes.append((number, beginning.count))
        syncedSize = beginning.count
        isFresh = true
    }
}
