import Base

/// The Raft log of all ranges on a node: append-only segments that contain groups of records.
///
/// ```
///   segment 7 [head | summary | group | group ...]  segment 8 [head | summary | group <- here
/// ```
/// Owned by one thread at a time. It appends the queued batches as one group and fsyncs once, and
/// only then may anything act on them. Each segment begins with a summary of every range, so the
/// oldest segments can be removed as soon as the state store or a later segment holds all their
/// entries. Nothing is modified in place. After a failed write or fsync, the log must not be used
/// again and the call must not be retried: see `LogWriter`.
package final class EntryLog {
    private let disk: any LogDisk
    private let identity: LogIdentity
    private var table: LogTable
    /// The existing segments and their sizes. The last one is being written.
    private var sizes: [(number: UInt64, size: Int)]
    /// The size up to which the newest segment has been fsynced.
    private var syncedSize = 0 { didSet { disk.syncedMark = syncedMark } }
    private var seed: UInt32 = 0
    private var head = ByteWriter()
    private let segmentBytesMax: Int

    /// The total size of all segments. It determines disk usage and startup time.
    package var byteCount: Int { sizes.reduce(0) { $0 + $1.size } }
    package var segmentCount: Int { sizes.count }
    package var syncedMark: LogMark { LogMark(segment: sizes.last?.number ?? 0, size: syncedSize) }
    /// Whether anything has been written since the last fsync.
    package var isDirty: Bool { size > syncedSize }

    /// Opens the existing log or creates a new one. Check `damage` before using any range. `check`
    /// can refuse the log before any file is changed. Entries from `largeBytesMin` on stay on disk.
    package static func open(
        _ disk: any LogDisk, as identity: LogIdentity,
        segmentBytesMax: Int = LogLimits.segmentBytesMax, largeBytesMin: Int = .max,
        check: (LogRecovery) throws(StoreError) -> Void = { _ throws(StoreError) in }
    ) throws(StoreError) -> (log: EntryLog, recovery: LogRecovery) {
        let reader = try LogReader(disk, identity: identity, largeBytesMin: largeBytesMin)
        try check(reader.recovery)
        if let unused = reader.unused { try disk.remove(unused) }
        // This also fsyncs data that a store without fsync had left in the page cache.
        if let newest = reader.sizes.last { try disk.truncate(newest.number, to: newest.size) }
        let log = EntryLog(disk, identity, reader.table, reader.sizes, segmentBytesMax)
        try log.beginSegment(after: reader.recovery.lostMark)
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
        guard let parts = try prepare(batches) else { return }
        try disk.append(parts)
        advance(over: parts)
    }

    /// Has the effect of `append` and `sync`, but lets the disk do both in one step.
    package func appendAndSync(_ batches: [LogBatch]) throws(StoreError) {
        guard !isDirty, let parts = try prepare(batches) else {
            try append(batches)
            return try sync()
        }
        try disk.appendAndSync(parts)
        advance(over: parts)
        syncedSize = size
    }

    /// Starts `appendAndSync` without blocking. The caller performs the returned write, and must
    /// call `finishStaged` before it uses the log again. Returns nil, and has no effect, if the
    /// group needs more than that one write.
    package func stage(_ batches: [LogBatch]) -> DirectWrite? {
        let length = batches.reduce(0) { $0 + $1.finish() }
        guard length > 0, !isDirty, size + length <= capacity,
            batches.allSatisfy({ $0.largeBytes == 0 })
        else { return nil }
        let parts = group(batches, length)
        guard let write = disk.stage(parts) else { return nil }
        for batch in batches { note(batch.bytes) }
        advance(over: parts)
        return write
    }

    /// Takes the result of the staged write. Its batches are durable on return.
    package func finishStaged(_ result: Int32) throws(StoreError) {
        try disk.finishStaged(result)
        syncedSize = size
    }

    /// Fsyncs everything appended so far.
    package func sync() throws(StoreError) {
        guard isDirty else { return }
        try disk.sync()
        syncedSize = size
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
        let parts = group([], 0)
        try disk.append(parts)
        advance(over: parts)
        try sync()
        try disk.trim()
    }

    // MARK: Writing

    /// Whether the newest segment contains only its summary.
    private var isFresh = true
    /// The size at which the newest segment ends.
    private var capacity = 0
    /// The size of the newest segment.
    private var size: Int { sizes.last?.size ?? 0 }

    private func note(_ part: UnsafeRawBufferPointer) {
        let bytes = RawSpan(_unsafeBytes: part)
        let segment = sizes.last?.number ?? 0
        var reader = ByteReader(bytes)
        while !reader.isAtEnd {
            guard let record = try? LogRecord(bytes, reader: &reader, isChecked: false) else {
                invariantFailed("a batch of \(part.count) bytes cannot be read back")
            }
            note(record, in: segment)
        }
    }

    @inline(__always)
    private func note(_ record: LogRecord, in segment: UInt64) {
        hasCompacted = hasCompacted || record.frees
        do throws(LogTable.Contradiction) {
            try table.apply(record, in: segment)
        } catch {
            invariantFailed("inconsistent log record: \(error.problem)")
        }
    }

    /// Like `note`, for a batch that has large entries.
    @inline(never)
    private func noteLarge(_ batch: LogBatch) {
        var start = 0
        for entry in batch.largeEntries {
            note(UnsafeRawBufferPointer(rebasing: batch.bytes[start..<entry.head.lowerBound]))
            note(
                .entries(
                    entry.range, first: entry.id.index, count: 1, lastTerm: entry.id.term,
                    body: ByteRange(offset: 0, count: 0)), in: sizes.last?.number ?? 0)
            start = entry.head.upperBound
        }
        note(UnsafeRawBufferPointer(rebasing: batch.bytes[start...]))
    }

    /// Adds the pieces of a batch to its group, and records the places of its large entries.
    @inline(never)
    private func addLarge(_ batch: LogBatch, to parts: inout [UnsafeRawBufferPointer]) {
        var (start, offset) = (0, parts.reduce(size) { $0 + $1.count })
        for (position, entry) in batch.largeEntries.enumerated() {
            let record = entry.record
            parts.append(
                UnsafeRawBufferPointer(rebasing: batch.bytes[start..<entry.head.upperBound]))
            parts.append(record.bytes)
            offset += entry.head.upperBound - start
            batch.largeEntries[position].place = LogPlace(
                segment: sizes.last?.number ?? 0, offset: offset, count: record.count)
            (start, offset) = (entry.head.upperBound, offset + record.count)
        }
        parts.append(UnsafeRawBufferPointer(rebasing: batch.bytes[start...]))
    }

    private func needsSegment(for length: Int) -> Bool {
        size + length > capacity && !isFresh
    }

    /// Makes room for the batches and applies their records to the table. Returns the parts of
    /// their group, or nil if they are empty.
    private func prepare(_ batches: [LogBatch]) throws(StoreError) -> [UnsafeRawBufferPointer]? {
        let length = batches.reduce(0) { $0 + $1.finish() }
        guard length > 0 else { return nil }
        invariant(length <= Int(UInt32.max), "log group too large: \(length) bytes")
        if needsSegment(for: length) {
            try sync()
            try disk.trim()
            try beginSegment()
        }
        if size + length > capacity { disk.makeRoom(for: length) }
        for batch in batches {
            if batch.largeBytes == 0 { note(batch.bytes) } else { noteLarge(batch) }
        }
        return group(batches, length)
    }

    /// The parts of the next group: header, batches and trailer. They are valid until the next
    /// call.
    private func group(_ batches: [LogBatch], _ length: Int) -> [UnsafeRawBufferPointer] {
        head.removeAll()
        GroupHead(length: length, synced: syncedSize).encode(at: size, seed: seed, into: &head)
        head.append(GroupHead.trailer)
        var parts: [UnsafeRawBufferPointer] = []
        parts.reserveCapacity(batches.count + 2)
        parts.append(UnsafeRawBufferPointer(rebasing: head.bytes.prefix(GroupHead.byteCount)))
        for batch in batches where !batch.isEmpty {
            if batch.largeBytes == 0 {
                parts.append(batch.bytes)
            } else {
                addLarge(batch, to: &parts)
            }
        }
        parts.append(UnsafeRawBufferPointer(rebasing: head.bytes.suffix(GroupHead.trailer.count)))
        return parts
    }

    private func advance(over parts: [UnsafeRawBufferPointer]) {
        sizes[sizes.count - 1].size += parts.reduce(0) { $0 + $1.count }
        isFresh = false
    }

    /// Starts a new segment. The current one must have been fsynced, because a fault in any segment
    /// but the newest counts as corruption. After a `lost` length, the header keeps the evidence.
    private func beginSegment(after lost: LogMark? = nil) throws(StoreError) {
        let previous = lost.map { (number: $0.segment, size: $0.size) } ?? sizes.last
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
        capacity = min(disk.shortSegmentBytes ?? .max, segmentBytesMax)
        sizes.append((number, beginning.count))
        syncedSize = beginning.count
        isFresh = true
    }
}
