/// The limits of a node's RocksDB. Its memory is the cache, two small write buffers, and about a
/// megabyte for each checkpoint that is being written.
package struct RocksOptions: Equatable, Sendable {
    /// The size of the block cache, which holds data blocks, indexes and filters of all files.
    package var cacheBytes = 64 << 20
    /// Files kept open; each costs a descriptor.
    package var openFilesMax = 512
    /// The number of compaction threads, which bounds the CPUs that compaction uses.
    package var backgroundThreads = 2
    /// Bloom filter bits per key. 10 bits avoid 99 % of the reads of files that lack the key.
    package var filterBits = 10.0
    /// The block size: the smallest unit that is read and checksummed.
    package var blockBytes = 8 << 10
    /// The number of level-0 files (checkpoints) that triggers a compaction. A read checks each of
    /// them.
    package var unmergedFiles = 8
    /// The size of the first level that they are compacted into. A larger level rewrites long-lived
    /// rows less often.
    package var levelBytes = 512 << 20
    /// The target size of the files that compaction produces.
    package var fileBytes = 32 << 20
    /// The most input of one compaction below level 0. This is RocksDB's default of 25 files.
    var compactionBytes = 800 << 20
    /// Whether RocksDB begins compactions by itself: see `CompactionThread`.
    var compactsAutomatically = true
    package var compression = Compression.lz4

    /// The block compression algorithm.
    package enum Compression: Int32, Sendable {
        case none = 0
        case lz4 = 4
    }

    package init() {}

    /// The same with compactions that fit into the default disk reserve. They rewrite rows more
    /// often.
    var withSmallCompactions: RocksOptions {
        var options = self
        options.unmergedFiles = 1
        options.levelBytes = 32 << 20
        options.fileBytes = 8 << 20
        options.compactionBytes = 64 << 20
        return options
    }
}
