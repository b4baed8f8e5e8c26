import Base
import CRocksDB

/// Reads the values that are stored as `ValueChunks`.
extension RocksStateStore {
    /// Sets `mayHaveChunks`. A read error is left to the first read that depends on it.
    func findChunks() {
        do throws(StoreError) {
            mayHaveChunks = try firstChunkedKey(in: .all) != nil
        } catch {
            mayHaveChunks = true
        }
    }

    func firstChunkedKey(in bounds: KeyBounds) throws(StoreError) -> [UInt8]? {
        try withIterator(over: ValueChunks.bounds(of: bounds), snapshot: nil) { iterator in
            guard rocksdb_iter_valid(iterator) != 0 else { return nil }
            var count = 0
            let key = rocksdb_iter_key(iterator, &count)
            return ValueChunks.owner(ofChunk: UnsafeRawBufferPointer(start: key, count: count))
        }
    }

    func appendChunks(
        of key: [UInt8], length: Int, to bytes: inout [UInt8], snapshot: OpaquePointer?
    ) throws(StoreError) {
        let end = bytes.count + length
        let bounds = KeyBounds(
            start: ValueChunks.key(ofChunk: 0, of: key),
            end: ValueChunks.key(ofChunk: ValueChunks.count(length: length), of: key))
        bytes.reserveCapacity(end)
        try withIterator(over: bounds, snapshot: snapshot) { iterator in
            while rocksdb_iter_valid(iterator) != 0 {
                var count = 0
                let chunk = rocksdb_iter_value(iterator, &count)
                bytes.append(contentsOf: UnsafeRawBufferPointer(start: chunk, count: count))
                rocksdb_iter_next(iterator)
            }
        }
        guard bytes.count == end else { throw corruption("a chunk of a large value is missing") }
    }

    /// Puts the whole values into the rows of a scan, which then may end earlier.
    func joinChunks(in rows: StateRows, bytesMax: Int, snapshot: OpaquePointer)
        throws(StoreError) -> StateRows
    {
        var joined = StateRows(bytes: [], count: 0, next: nil)
        var failure: StoreError?
        rows.forEach { key, row in
            guard joined.next == nil, failure == nil else { return }
            let length = row.withUnsafeBytes(ValueChunks.length)
            let size = 8 + key.byteCount + (length ?? row.byteCount)
            if joined.count > 0, size > bytesMax - joined.bytes.count {
                return joined.next = key.array
            }
            joined.count += 1
            for count in [key.byteCount, length ?? row.byteCount] {
                withUnsafeBytes(of: UInt32(count).bigEndian) { joined.bytes += $0 }
            }
            key.withUnsafeBytes { joined.bytes += $0 }
            guard let length else { return row.withUnsafeBytes { joined.bytes += $0 } }
            do throws(StoreError) {
                try appendChunks(
                    of: key.array, length: length, to: &joined.bytes, snapshot: snapshot)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        joined.next = joined.next ?? rows.next
        return joined
    }
}
