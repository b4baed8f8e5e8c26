import Base
import CRocksDB

/// Applied state on disk: one RocksDB of one column family, without a write-ahead log.
///
/// A checkpoint is written as a sorted (SST) file, fsynced, and then ingested atomically by one
/// manifest entry. Nothing is ever written by key, so the memtables stay empty. Every read verifies
/// the block checksums. Large values are stored as `ValueChunks`, which no caller sees.
package final class RocksStateStore: StateStore, @unchecked Sendable {
    // Safe to share: RocksDB takes calls from any thread, and nothing here changes after `init`.
    private let database: OpaquePointer
    let settings: RocksSettings
    private let reading: OpaquePointer
    private let path: String
    /// Learns of the errors of writes.
    let quota: DiskQuota?
    /// Numbers the files of checkpoints.
    private let counter = AtomicCells(count: 1)
    /// Counts the calls of `ageCache` since the last read.
    private let idleSeconds = AtomicCells(count: 1)
    /// 1 once new large values are divided, and 1 once the store may have chunks.
    private let dividing = AtomicCells(count: 1)
    private let chunked = AtomicCells(count: 1)
    /// The cache is emptied after this long without a read.
    package static let cacheIdleSecondsMax: UInt64 = 30

    /// Opens or creates the database in its own directory.
    package init(
        _ path: String, _ options: RocksOptions = RocksOptions(), quota: DiskQuota? = nil
    ) throws(StoreError) {
        self.path = path
        self.quota = quota
        try Self.makeFolders(path)
        try Self.clearIncoming(path)
        settings = RocksSettings(options)
        database = try settings.open(path)
        reading = rocksdb_readoptions_create()
        findChunks()
    }

    /// Opens an existing database without changing any of its files.
    package init(readOnly path: String) throws(StoreError) {
        self.path = path
        quota = nil
        settings = RocksSettings(RocksOptions())
        database = try settings.open(path, isReadOnly: true)
        reading = rocksdb_readoptions_create()
        findChunks()
    }

    deinit {
        rocksdb_readoptions_destroy(reading)
        rocksdb_close(database)
    }

    private static func incoming(_ path: String) -> String { path + "/incoming" }

    private static func makeFolders(_ path: String) throws(StoreError) {
        do throws(FileError) {
            try Directory.create(path)
            try Directory.create(incoming(path))
        } catch {
            throw StoreError(error)
        }
    }

    /// Removes the files of checkpoints and snapshots that a crash left uningested. Must not be
    /// called while a store is open at `path`.
    static func clearIncoming(_ path: String) throws(StoreError) {
        let folder = incoming(path)
        guard FileBytes.exists(folder) else { return }
        do throws(FileError) {
            for name in try Directory.names(in: folder) {
                try Directory.remove(file: folder + "/" + name)
            }
        } catch {
            throw StoreError(error)
        }
    }

    /// Removes what a failed or interrupted compaction has written. RocksDB does that only after it
    /// has opened, for which it needs room. Must not be called while a store is open at `path`.
    static func removeUnusedTables(_ path: String) {
        for file in (try? RocksStateStore(readOnly: path))?.unusedTables ?? [] {
            try? Directory.remove(file: file)
        }
    }

    /// The paths of the table files that are not part of the database.
    var unusedTables: [String] {
        let files: OpaquePointer = rocksdb_livefiles(database)
        defer { rocksdb_livefiles_destroy(files) }
        // RocksDB's names begin with a slash.
        let used = Set(
            (0..<rocksdb_livefiles_count(files)).map {
                String(cString: rocksdb_livefiles_name(files, $0)).drop { $0 == "/" }
            })
        let names = (try? Directory.names(in: path)) ?? []
        return names.filter { $0.hasSuffix(".sst") && !used.contains($0[...]) }
            .map { path + "/" + $0 }
    }

    package var metrics: RocksMetrics {
        func property(_ name: String) -> UInt64 {
            var value: UInt64 = 0
            return rocksdb_property_int(database, "rocksdb." + name, &value) == 0 ? value : 0
        }
        return RocksMetrics(
            fileBytes: property("total-sst-files-size"),
            pendingCompactionBytes: property("estimate-pending-compaction-bytes"),
            runningCompactions: property("num-running-compactions"),
            blockCacheBytes: property("block-cache-usage"),
            backgroundErrors: property("background-errors"))
    }

    /// The error after which RocksDB refuses all writes, if there is one. Only a write reveals it,
    /// so this makes an empty one, which touches no file.
    package var stoppingError: StoreError? {
        let (writing, batch) = (rocksdb_writeoptions_create(), rocksdb_writebatch_create())
        defer {
            rocksdb_writebatch_destroy(batch)
            rocksdb_writeoptions_destroy(writing)
        }
        rocksdb_writeoptions_disable_WAL(writing, 1)
        // A write that waits for compactions would hold up the checkpoints.
        rocksdb_writeoptions_set_no_slowdown(writing, 1)
        do throws(StoreError) {
            try RocksProblem.check(path) { rocksdb_write(database, writing, batch, $0) }
            return nil
        } catch {
            return error.problem.hasPrefix("Result incomplete") ? nil : error
        }
    }

    /// Empties the cache if nothing reads. RocksDB caches the whole index and filter of each file
    /// that it opens or writes, and most files hold offline queues, which nobody may read for days.
    /// Call it once a second.
    package func ageCache() {
        _ = idleSeconds.add(0, 1)
        guard idleSeconds.load(0) >= Self.cacheIdleSecondsMax else { return }
        idleSeconds.publish(0, 0)
        settings.emptyCache()
    }

    // MARK: Reading

    package func get(_ keys: [[UInt8]]) throws(StoreError) -> [[UInt8]?] {
        try get(keys, bytesMax: .max)
    }

    package func get(_ keys: [[UInt8]], bytesMax: Int) throws(StoreError) -> [[UInt8]?] {
        try get(keys, bytesMax, reading, snapshot: nil)
    }

    package func scan(_ bounds: KeyBounds, _ limits: ScanLimits) throws(StoreError) -> StateRows {
        try scan(bounds, limits, snapshot: nil)
    }

    package func read(_ offsets: Range<Int>, of value: OmittedValue) throws(StoreError) -> [UInt8] {
        try read(offsets, of: value, snapshot: nil)
    }

    package func snapshot(of bounds: KeyBounds) -> any StateView { RocksSnapshot(self) }

    package func approximateSize(of bounds: KeyBounds) -> Int {
        parts(of: bounds).reduce(0) { $0 + approximateSize(ofRows: $1) }
    }

    /// The rows of the keys within `bounds`, and those of their chunks.
    private func parts(of bounds: KeyBounds) -> [(start: [UInt8], end: [UInt8])] {
        let all = mayHaveChunks ? [bounds, ValueChunks.bounds(of: bounds)] : [bounds]
        return all.compactMap { try? closed($0) }
    }

    private func approximateSize(ofRows bounds: (start: [UInt8], end: [UInt8])) -> Int {
        var size: UInt64 = 0
        bounds.start.withUnsafeBytes { start in
            bounds.end.withUnsafeBytes { end in
                var starts: UnsafePointer<CChar>? = start.characters
                var ends: UnsafePointer<CChar>? = end.characters
                var startCount = start.count
                var endCount = end.count
                var problem: UnsafeMutablePointer<CChar>?
                rocksdb_approximate_sizes(
                    database, 1, &starts, &startCount, &ends, &endCount, &size, &problem)
                rocksdb_free(problem)
            }
        }
        return Int(size)
    }

    private func get(
        _ keys: [[UInt8]], _ bytesMax: Int, _ reading: OpaquePointer, snapshot: OpaquePointer?
    ) throws(StoreError) -> [[UInt8]?] {
        idleSeconds.publish(0, 0)
        let rows =
            Self.areSequential(keys)
            ? try walk(keys, bytesMax, reading)
            : try MachineRead.collect(keys, bytesMax: bytesMax) { key throws(StoreError) in
                try row(key, reading)
            }
        guard mayHaveChunks,
            rows.contains(where: { $0?.withUnsafeBytes(ValueChunks.length) != nil })
        else { return rows }
        // A checkpoint must not come between a row and its chunks.
        guard let snapshot else { return try RocksSnapshot(self).get(keys, bytesMax) }
        var position = -1
        return try MachineRead.collect(Array(keys[..<rows.count]), bytesMax: bytesMax) {
            key throws(StoreError) in
            position += 1
            guard let length = rows[position]?.withUnsafeBytes(ValueChunks.length) else {
                return rows[position]
            }
            var value: [UInt8] = []
            try appendChunks(of: key, at: 0..<length, to: &value, snapshot: snapshot)
            return value
        }
    }

    private func row(_ key: [UInt8], _ reading: OpaquePointer) throws(StoreError) -> [UInt8]? {
        let slice = try RocksProblem.check(path) { problem in
            key.withUnsafeBytes {
                rocksdb_get_pinned(database, reading, $0.characters, $0.count, problem)
            }
        }
        guard let slice else { return nil }
        defer { rocksdb_pinnableslice_destroy(slice) }
        var count = 0
        let bytes = rocksdb_pinnableslice_value(slice, &count)
        return [UInt8](UnsafeRawBufferPointer(start: bytes, count: count))
    }

    /// Looking up a key costs about as much as this many steps of an iterator.
    private static var stepsPerSeek: UInt64 { 6 }

    /// Whether the keys are ascending and differ only in their last eight bytes, as the keys of one
    /// queue do, and are close enough that stepping over the rows between them pays.
    package static func areSequential(_ keys: [[UInt8]]) -> Bool {
        guard keys.count >= 8, let first = keys.first, let last = keys.last,
            first.count == last.count, first.count > 8, first.dropLast(8) == last.dropLast(8)
        else { return false }
        func number(_ key: [UInt8]) -> UInt64 { key.suffix(8).reduce(0) { $0 << 8 | UInt64($1) } }
        return number(last) &- number(first) < stepsPerSeek * UInt64(keys.count)
            && zip(keys, keys.dropFirst()).allSatisfy { KeyOrder.compare($0, $1) < 0 }
    }

    /// Reads adjacent keys with one iterator pass, which takes a sixth of the time of separate
    /// lookups.
    private func walk(
        _ keys: [[UInt8]], _ bytesMax: Int, _ reading: OpaquePointer
    ) throws(StoreError) -> [[UInt8]?] {
        let iterator: OpaquePointer = rocksdb_create_iterator(database, reading)
        defer { rocksdb_iter_destroy(iterator) }
        keys[0].withUnsafeBytes { rocksdb_iter_seek(iterator, $0.characters, $0.count) }
        let values = MachineRead.collect(keys, bytesMax: bytesMax) { key in
            key.withUnsafeBytes { key -> [UInt8]? in
                while rocksdb_iter_valid(iterator) != 0 {
                    var count = 0
                    let found = UnsafeRawBufferPointer(
                        start: rocksdb_iter_key(iterator, &count), count: count)
                    let order = KeyOrder.compare(found, key)
                    if order > 0 { return nil }
                    if order == 0 {
                        let value = rocksdb_iter_value(iterator, &count)
                        return [UInt8](UnsafeRawBufferPointer(start: value, count: count))
                    }
                    rocksdb_iter_next(iterator)
                }
                return nil
            }
        }
        _ = try RocksProblem.check(path) { rocksdb_iter_get_error(iterator, $0) }
        return values
    }

    private func scan(
        _ bounds: KeyBounds, _ limits: ScanLimits, snapshot: OpaquePointer?
    ) throws(StoreError) -> StateRows {
        guard !bounds.isEmpty else { return StateRows(bytes: [], count: 0, next: nil) }
        if snapshot == nil, mayHaveChunks { return try RocksSnapshot(self).scan(bounds, limits) }
        let rows = try withIterator(over: bounds, snapshot: snapshot) { Self.rows($0, limits) }
        guard mayHaveChunks else { return rows }
        // The first chunks have been written meanwhile.
        guard let snapshot else { return try scan(bounds, limits, snapshot: nil) }
        return try joinChunks(in: rows, limits, snapshot: snapshot)
    }

    /// Passes each row to `body`, which may return a later key at which to continue. Unlike a
    /// series of scans, this reads no block twice and copies no small row. Nothing may write to
    /// `bounds` meanwhile.
    package func forEachRow(
        in bounds: KeyBounds, _ body: (_ key: RawSpan, _ value: RawSpan) -> [UInt8]?
    ) throws(StoreError) {
        guard !bounds.isEmpty else { return }
        var failure: StoreError?
        try withIterator(over: bounds, snapshot: nil) { iterator in
            while rocksdb_iter_valid(iterator) != 0 {
                var count = 0
                let key = UnsafeRawBufferPointer(
                    start: rocksdb_iter_key(iterator, &count), count: count)
                let value = UnsafeRawBufferPointer(
                    start: rocksdb_iter_value(iterator, &count), count: count)
                var next: [UInt8]?
                if let length = ValueChunks.length(in: value) {
                    var whole: [UInt8] = []
                    do throws(StoreError) {
                        try appendChunks(of: Array(key), at: 0..<length, to: &whole, snapshot: nil)
                    } catch {
                        return failure = error
                    }
                    next = whole.withRawSpan { body(RawSpan(_unsafeBytes: key), $0) }
                } else {
                    next = body(RawSpan(_unsafeBytes: key), RawSpan(_unsafeBytes: value))
                }
                if let next {
                    next.withUnsafeBytes { rocksdb_iter_seek(iterator, $0.characters, $0.count) }
                } else {
                    rocksdb_iter_next(iterator)
                }
            }
        }
        if let failure { throw failure }
    }

    func withIterator<Result>(
        over bounds: KeyBounds, snapshot: OpaquePointer?, _ body: (OpaquePointer) -> Result
    ) throws(StoreError) -> Result {
        idleSeconds.publish(0, 0)
        let reading: OpaquePointer = rocksdb_readoptions_create()
        defer { rocksdb_readoptions_destroy(reading) }
        // A scan must not evict the blocks that point lookups use from the cache.
        rocksdb_readoptions_set_fill_cache(reading, 0)
        if let snapshot { rocksdb_readoptions_set_snapshot(reading, snapshot) }
        let end = bounds.end ?? ValueChunks.keysEnd
        return try end.withUnsafeBufferPointer { end throws(StoreError) in
            // The iterator refers to these bytes.
            let end = UnsafeRawBufferPointer(end)
            rocksdb_readoptions_set_iterate_upper_bound(reading, end.characters, end.count)
            let iterator: OpaquePointer = rocksdb_create_iterator(database, reading)
            defer { rocksdb_iter_destroy(iterator) }
            bounds.start.withUnsafeBytes { rocksdb_iter_seek(iterator, $0.characters, $0.count) }
            let result = body(iterator)
            _ = try RocksProblem.check(path) { rocksdb_iter_get_error(iterator, $0) }
            return result
        }
    }

    private static func rows(_ iterator: OpaquePointer, _ limits: ScanLimits) -> StateRows {
        var writer = ByteWriter(capacity: 4_096)
        var count = 0
        var room = min(limits.bytesMax, 64 << 10)
        while true {
            let start = writer.count
            var read = apus_rocks_rows()
            writer.append(count: room) { destination in
                read = apus_rocks_read_rows(
                    iterator, destination.assumingMemoryBound(to: UInt8.self), UInt64(room),
                    UInt64(limits.rowsMax - count))
            }
            writer.truncate(to: start + Int(read.bytes))
            count += Int(read.rows)
            if read.is_done != 0 {
                return StateRows(bytes: writer.array, count: count, next: nil)
            }
            let left = limits.bytesMax - writer.count
            if count > 0 && Int(read.next) > left || count == limits.rowsMax {
                var size = 0
                let key = rocksdb_iter_key(iterator, &size)
                let next = [UInt8](UnsafeRawBufferPointer(start: key, count: size))
                return StateRows(bytes: writer.array, count: count, next: next)
            }
            room = max(Int(read.next), min(left, writer.count))
        }
    }

    /// A point-in-time view. It keeps the store alive.
    private final class RocksSnapshot: StateView, @unchecked Sendable {
        // Safe to share, like the store.
        private let store: RocksStateStore
        private let snapshot: OpaquePointer
        private let reading: OpaquePointer

        init(_ store: RocksStateStore) {
            self.store = store
            snapshot = rocksdb_create_snapshot(store.database)
            reading = rocksdb_readoptions_create()
            rocksdb_readoptions_set_snapshot(reading, snapshot)
        }

        deinit {
            rocksdb_readoptions_destroy(reading)
            rocksdb_release_snapshot(store.database, snapshot)
        }

        func get(_ keys: [[UInt8]]) throws(StoreError) -> [[UInt8]?] {
            try get(keys, .max)
        }

        func get(_ keys: [[UInt8]], _ bytesMax: Int) throws(StoreError) -> [[UInt8]?] {
            defer { withExtendedLifetime(self) {} }
            return try store.get(keys, bytesMax, reading, snapshot: snapshot)
        }

        func scan(_ bounds: KeyBounds, _ limits: ScanLimits) throws(StoreError) -> StateRows {
            defer { withExtendedLifetime(self) {} }
            return try store.scan(bounds, limits, snapshot: snapshot)
        }

        func read(_ offsets: Range<Int>, of value: OmittedValue) throws(StoreError) -> [UInt8] {
            defer { withExtendedLifetime(self) {} }
            return try store.read(offsets, of: value, snapshot: snapshot)
        }
    }

    // MARK: Writing

    package func ingest(_ body: (any StateWriter) -> Void) throws(StoreError) {
        let writer = try RocksWriter(self)
        body(writer)
        try writer.finish()
    }

    package func beginIntake() throws(StoreError) -> any StateIntake {
        try RocksWriter(self)
    }

    /// A new name for a file that is to be ingested.
    func nextIncomingFile() -> String { Self.incoming(path) + "/\(counter.add(0, 1)).sst" }

    /// Stores new large values as chunks from now on, which earlier releases cannot read.
    package func divideLargeValues() { dividing.publish(0, 1) }

    var dividesLargeValues: Bool { dividing.load(0) != 0 }

    /// Set it before the first chunk is ingested.
    var mayHaveChunks: Bool {
        get { chunked.acquire(0) != 0 }
        set { chunked.publish(0, newValue ? 1 : 0) }
    }

    /// The length of a value that is stored as chunks, or nil for any other key.
    func chunkedLength(of key: [UInt8]) throws(StoreError) -> Int? {
        try row(key, reading)?.withUnsafeBytes(ValueChunks.length)
    }

    func corruption(_ problem: String) -> StoreError { StoreError(.corruption, path, problem) }

    /// Rewrites the files that hold keys within `bounds`, and returns when that is done.
    package func compact(_ bounds: KeyBounds) {
        for part in parts(of: bounds) { compact(rows: part) }
    }

    private func compact(rows bounds: (start: [UInt8], end: [UInt8])) {
        let options: OpaquePointer = rocksdb_compactoptions_create()
        defer { rocksdb_compactoptions_destroy(options) }
        rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0)
        bounds.start.withUnsafeBytes { start in
            bounds.end.withUnsafeBytes { end in
                rocksdb_compact_range_opt(
                    database, options, start.characters, start.count, end.characters, end.count)
            }
        }
    }

    /// Changes the sizes that decide when and how much RocksDB compacts.
    func setMerging(_ limits: RocksOptions) throws(StoreError) {
        let values = [
            ("max_compaction_bytes", limits.compactionBytes),
            ("target_file_size_base", limits.fileBytes),
            ("max_bytes_for_level_base", limits.levelBytes),
            ("level0_file_num_compaction_trigger", limits.unmergedFiles),
        ]
        for (name, value) in values { try setOption(name, String(value)) }
    }

    func setAutomaticCompactions(_ areEnabled: Bool) throws(StoreError) {
        try setOption("disable_auto_compactions", String(!areEnabled))
    }

    private func setOption(_ name: String, _ value: String) throws(StoreError) {
        try RocksProblem.check(path) { problem in
            name.withCString { name in
                value.withCString { rocksdb_set_options(database, 1, [name], [$0], problem) }
            }
        }
    }

    /// The size of the checkpoints that have not been compacted, and of the level that they go to.
    /// One compaction rewrites all of that, whereas it takes the later levels in steps.
    var unmergedBytes: UInt64 {
        let files: OpaquePointer = rocksdb_livefiles(database)
        defer { rocksdb_livefiles_destroy(files) }
        let levelZero = (0..<rocksdb_livefiles_count(files)).filter {
            rocksdb_livefiles_level(files, $0) == 0
        }
        guard !levelZero.isEmpty else { return 0 }
        var base: UInt64 = 0
        _ = rocksdb_property_int(database, "rocksdb.base-level", &base)
        return (0..<rocksdb_livefiles_count(files)).reduce(0) {
            rocksdb_livefiles_level(files, $1) <= base
                ? $0 + UInt64(rocksdb_livefiles_size(files, $1)) : $0
        }
    }

    func cancelCompactions() { rocksdb_cancel_all_background_work(database, 0) }

    /// Ingests one or two files in one atomic step.
    func take(_ first: String, _ second: String?) throws(StoreError) {
        try RocksProblem.check(path) { problem in
            first.withCString { first in
                (second ?? "").withCString { other in
                    let names = second == nil ? [first] : [first, Optional(other)]
                    rocksdb_ingest_external_file(
                        database, names, names.count, settings.ingesting, problem)
                }
            }
        }
    }

    /// Returns bounds with an end. If `bounds` has none, the end is the first key after the store's
    /// last key.
    func closed(
        _ bounds: KeyBounds
    ) throws(StoreError) -> (start: [UInt8], end: [UInt8]) {
        if let end = bounds.end { return (bounds.start, end) }
        let iterator: OpaquePointer = rocksdb_create_iterator(database, reading)
        defer { rocksdb_iter_destroy(iterator) }
        rocksdb_iter_seek_to_last(iterator)
        _ = try RocksProblem.check(path) { rocksdb_iter_get_error(iterator, $0) }
        guard rocksdb_iter_valid(iterator) != 0 else { return (bounds.start, bounds.start) }
        var size = 0
        let key = rocksdb_iter_key(iterator, &size)
        let end = [UInt8](UnsafeRawBufferPointer(start: key, count: size)) + [0]
        return (bounds.start, end.starts(with: ValueChunks.keysEnd) ? ValueChunks.keysEnd : end)
    }
}
