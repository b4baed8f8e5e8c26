import Base
import CRocksDB

/// The option objects of RocksDB, made once, freed with their owner.
struct RocksSettings: ~Copyable {
    let options: OpaquePointer
    let files: OpaquePointer
    let ingesting: OpaquePointer
    private let cache: OpaquePointer
    private let cacheBytes: Int

    init(_ limits: RocksOptions) {
        options = rocksdb_options_create()
        files = rocksdb_envoptions_create()
        ingesting = rocksdb_ingestexternalfileoptions_create()
        cacheBytes = limits.cacheBytes
        cache = rocksdb_cache_create_lru(cacheBytes)
        setTables(limits)
        setMerging(limits)
        rocksdb_options_set_max_open_files(options, Int32(limits.openFilesMax))
        // The memtable is never written to: see `RocksStateStore`.
        rocksdb_options_set_write_buffer_size(options, 64 << 10)
        rocksdb_options_set_paranoid_checks(options, 1)
        rocksdb_options_set_info_log_level(options, 3)
        rocksdb_options_set_stats_dump_period_sec(options, 0)
        rocksdb_options_set_max_manifest_file_size(options, 4 << 20)
        // Move a checkpoint's file into the database instead of copying it.
        rocksdb_ingestexternalfileoptions_set_move_files(ingesting, 1)
    }

    deinit {
        rocksdb_ingestexternalfileoptions_destroy(ingesting)
        rocksdb_envoptions_destroy(files)
        rocksdb_options_destroy(options)
        rocksdb_cache_destroy(cache)
    }

    /// Frees the blocks that no reader is using.
    func emptyCache() {
        rocksdb_cache_set_capacity(cache, 0)
        rocksdb_cache_set_capacity(cache, cacheBytes)
    }

    private func setTables(_ limits: RocksOptions) {
        let tables: OpaquePointer = rocksdb_block_based_options_create()
        rocksdb_block_based_options_set_block_cache(tables, cache)
        // RocksDB 9 would write version 6, which 7.8 reports as corruption.
        rocksdb_block_based_options_set_format_version(tables, 5)
        // Partition the filters. A whole filter may be larger than its cache shard, and would then
        // be read and checksummed again for every key.
        rocksdb_block_based_options_set_cache_index_and_filter_blocks(tables, 1)
        rocksdb_block_based_options_set_index_type(
            tables, Int32(rocksdb_block_based_table_index_type_two_level_index_search))
        rocksdb_block_based_options_set_partition_filters(tables, 1)
        rocksdb_block_based_options_set_metadata_block_size(tables, 16 << 10)
        rocksdb_block_based_options_set_block_size(tables, limits.blockBytes)
        rocksdb_block_based_options_set_filter_policy(
            tables, rocksdb_filterpolicy_create_bloom_full(limits.filterBits))
        rocksdb_options_set_block_based_table_factory(options, tables)
        rocksdb_block_based_options_destroy(tables)
    }

    /// Compaction gets a quarter of a core that it shares with a saturated loop. RocksDB's own low
    /// priority would leave it 1.5 %, and nothing slows checkpoints when compaction falls behind.
    private static let compactionNiceness: Int32 = 5

    private func setMerging(_ limits: RocksOptions) {
        // RocksDB sets at least one of the jobs aside for flushes.
        let threadCount = Int32(max(1, limits.backgroundThreads - 1))
        apus_rocks_start_compaction_threads(threadCount, Self.compactionNiceness)
        rocksdb_options_set_max_background_jobs(options, Int32(limits.backgroundThreads))
        rocksdb_options_set_compression(options, limits.compression.rawValue)
        rocksdb_options_set_level0_file_num_compaction_trigger(
            options, Int32(limits.unmergedFiles))
        rocksdb_options_set_target_file_size_base(options, UInt64(limits.fileBytes))
        rocksdb_options_set_max_bytes_for_level_base(options, UInt64(limits.levelBytes))
        rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1)
        rocksdb_options_set_disable_auto_compactions(options, limits.compactsAutomatically ? 0 : 1)
    }

    func open(_ path: String, isReadOnly: Bool = false) throws(StoreError) -> OpaquePointer {
        let logs = try? Directory.createUnique(prefix: Self.memoryFolder + "/apus-")
        // The options outlive this call, and may still name the directory of an earlier one.
        rocksdb_options_set_db_log_dir(options, logs ?? "")
        defer { logs.map(Self.forget) }
        rocksdb_options_set_create_if_missing(options, isReadOnly ? 0 : 1)
        let opened = try RocksProblem.check(path) { problem -> OpaquePointer? in
            isReadOnly
                ? rocksdb_open_for_read_only(options, path, 0, problem)
                : rocksdb_open(options, path, problem)
        }
        guard let database = opened else {
            throw StoreError(.inputOutput, path, "cannot be opened")
        }
        return database
    }

    /// RocksDB writes an info log, and some builds abort when the disk has no room for it. The log
    /// is therefore placed in memory and unlinked. Nothing reads it, since errors are returned to
    /// the caller.
    private static let memoryFolder = "/dev/shm"

    private static func forget(_ logs: String) {
        for name in (try? Directory.names(in: logs)) ?? [] {
            try? Directory.remove(file: logs + "/" + name)
        }
        try? Directory.remove(folder: logs)
    }
}

/// Converts RocksDB's error strings, which begin with the kind of error.
enum RocksProblem {
    typealias ErrorPointer = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>

    /// Runs a call that reports failure through an error string, and throws that error.
    @discardableResult
    static func check<R>(_ path: String, _ body: (ErrorPointer) -> R) throws(StoreError) -> R {
        var problem: UnsafeMutablePointer<CChar>?
        let result = body(&problem)
        guard let problem else { return result }
        let text = String(cString: problem)
        rocksdb_free(problem)
        // RocksDB decodes a record of its manifest only if the checksum is right, so this one is
        // intact. Version 9 writes such records when it compacts deleted ranges.
        if text.hasPrefix("Corruption: VersionEdit: ") {
            throw StoreError(.newerFormat, path, laterVersionProblem(path, text))
        }
        throw StoreError(kind(of: text), path, text)
    }

    private static func laterVersionProblem(_ path: String, _ text: String) -> String {
        let version = writingVersion(path).map { "RocksDB \($0)" } ?? "a later RocksDB"
        return "was written by \(version), and this build's RocksDB cannot read it (\(text)). "
            + "The data is intact: start the build that has written it. To change the build, "
            + "restore a backup, or replace the nodes of a cluster one at a time"
    }

    /// The version of RocksDB that has last opened the database, from its newest options file.
    private static func writingVersion(_ path: String) -> Substring? {
        let names = (try? Directory.names(in: path)) ?? []
        guard let name = names.last(where: { $0.hasPrefix("OPTIONS-") }),
            let bytes = try? FileBytes.read(path + "/" + name, limit: 1 << 20)
        else { return nil }
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        return lines.first { $0.contains("rocksdb_version=") }?.split(separator: "=").last
    }

    private static func kind(of text: String) -> StoreError.Kind {
        if text.hasPrefix("Corruption") { return .corruption }
        if text.contains("No space left") || text.contains("quota exceeded") { return .full }
        if text.contains("Read-only file system") || text.contains("Permission denied") {
            return .readOnly
        }
        if text.contains("/LOCK") { return .inUse }
        return .inputOutput
    }
}

extension UnsafeRawBufferPointer {
    /// The bytes as a C character pointer. Must not be nil, since RocksDB compares the bytes that
    /// it points to.
    var characters: UnsafePointer<CChar>? {
        baseAddress?.assumingMemoryBound(to: CChar.self)
    }
}
