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

    func read(_ offsets: Range<Int>, of value: OmittedValue, snapshot: OpaquePointer?)
        throws(StoreError) -> [UInt8]
    {
        var bytes: [UInt8] = []
        try appendChunks(of: value.key, at: offsets, to: &bytes, snapshot: snapshot)
        return bytes
    }

    /// Appends the bytes at these offsets of a value.
    func appendChunks(
        of key: [UInt8], at offsets: Range<Int>, to bytes: inout [UInt8], snapshot: OpaquePointer?
    ) throws(StoreError) {
        let end = bytes.count + offsets.count
        let first = offsets.lowerBound / ValueChunks.chunkBytes
        var skipped = offsets.lowerBound % ValueChunks.chunkBytes
        let bounds = KeyBounds(
            start: ValueChunks.key(ofChunk: first, of: key),
            end: ValueChunks.key(ofChunk: ValueChunks.count(length: offsets.upperBound), of: key))
        bytes.reserveCapacity(end)
        try withIterator(over: bounds, snapshot: snapshot) { iterator in
            while rocksdb_iter_valid(iterator) != 0 {
                var count = 0
                let start = rocksdb_iter_value(iterator, &count)
                let chunk = UnsafeRawBufferPointer(start: start, count: count)
                let wanted = chunk.dropFirst(skipped).prefix(end - bytes.count)
                bytes.append(contentsOf: UnsafeRawBufferPointer(rebasing: wanted))
                skipped = 0
                rocksdb_iter_next(iterator)
            }
        }
        guard bytes.count == end else { throw corruption("a chunk of a large value is missing") }
    }

    /// Puts the whole values into the rows of a scan, which then may end earlier.
    func joinChunks(in rows: StateRows, _ limits: ScanLimits, snapshot: OpaquePointer)
        throws(StoreError) -> StateRows
    {
        var joined = StateRows(bytes: [], count: 0, next: nil)
        var failure: StoreError?
        rows.forEach { key, row in
            guard joined.next == nil, failure == nil else { return }
            let length = row.withUnsafeBytes(ValueChunks.length)
            if let length, length > limits.valueBytesMax {
                return joined.omit(OmittedValue(key: key.array, length: length))
            }
            let size = 8 + key.byteCount + (length ?? row.byteCount)
            if joined.count > 0, size > limits.bytesMax - joined.bytes.count {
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
                    of: key.array, at: 0..<length, to: &joined.bytes, snapshot: snapshot)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        joined.next = joined.next ?? rows.next
        return joined
    }
}
