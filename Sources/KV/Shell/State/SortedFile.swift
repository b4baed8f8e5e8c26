import Base
import CRocksDB

/// A sorted (SST) file that RocksDB is to ingest. Keys must ascend. Used by one thread at a time.
final class SortedFile {
    private let path: String
    private let writer: OpaquePointer
    private var isEmpty = true

    init(_ path: String, _ settings: borrowing RocksSettings) throws(StoreError) {
        self.path = path
        writer = rocksdb_sstfilewriter_create(settings.files, settings.options)
        try RocksProblem.check(path) { rocksdb_sstfilewriter_open(writer, path, $0) }
    }

    deinit {
        rocksdb_sstfilewriter_destroy(writer)
        // Ingestion moves the file away. Delete a file that was not ingested, so that it does not
        // fill the disk.
        if FileBytes.exists(path) { try? Directory.remove(file: path) }
    }

    func put(_ key: RawSpan, _ value: RawSpan) throws(StoreError) {
        let (key, value) = (key.borrowedBytes, value.borrowedBytes)
        try write {
            rocksdb_sstfilewriter_put(
                writer, key.characters, key.count, value.characters, value.count, $0)
        }
    }

    func delete(_ key: RawSpan) throws(StoreError) {
        let key = key.borrowedBytes
        try write { rocksdb_sstfilewriter_delete(writer, key.characters, key.count, $0) }
    }

    func deleteRange(_ bounds: (start: [UInt8], end: [UInt8])) throws(StoreError) {
        guard KeyOrder.compare(bounds.start, bounds.end) < 0 else { return }
        try write { problem in
            bounds.start.withUnsafeBytes { start in
                bounds.end.withUnsafeBytes { end in
                    rocksdb_sstfilewriter_delete_range(
                        writer, start.characters, start.count, end.characters, end.count, problem)
                }
            }
        }
    }

    /// Syncs the file and returns its path, or nil if it is empty.
    func finish() throws(StoreError) -> String? {
        guard !isEmpty else { return nil }
        try RocksProblem.check(path) { rocksdb_sstfilewriter_finish(writer, $0) }
        return path
    }

    private func write(_ body: (RocksProblem.ErrorPointer) -> Void) throws(StoreError) {
        isEmpty = false
        do throws(StoreError) {
            try RocksProblem.check(path, body)
        } catch {
            invariant(!error.problem.contains("ascending order"), "\(error)")
            throw error
        }
    }
}
