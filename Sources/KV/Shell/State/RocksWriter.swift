import Base

/// Writes one checkpoint or one snapshot: a file of rows, and a file of `ValueChunks` if any of
/// them changes. Both are ingested in one step.
///
/// Used by one thread at a time. No other writer may change the same keys meanwhile, unless this
/// one also deletes their range.
final class RocksWriter: StateIntake {
    private let store: RocksStateStore
    private let rows: SortedFile
    private var chunks: SortedFile?
    /// No later key before this one has chunks in the store. Nil if no later key has any.
    private var nextChunked: [UInt8]?
    /// The first error. Nothing is written after it.
    private var error: StoreError?

    init(_ store: RocksStateStore) throws(StoreError) {
        self.store = store
        rows = try SortedFile(store.nextIncomingFile(), store.settings)
        nextChunked = store.mayHaveChunks ? [] : nil
    }

    func put(_ key: RawSpan, _ value: RawSpan) {
        attempt { () throws(StoreError) in
            guard value.byteCount >= ValueChunks.valueBytesMin, store.dividesLargeValues else {
                try rows.put(key, value)
                return try deleteChunks(of: key, from: 0)
            }
            let (name, reference) = (key.array, ValueChunks.reference(length: value.byteCount))
            try rows.put(key, reference.span.bytes)
            let count = ValueChunks.count(length: value.byteCount)
            for number in 0..<count {
                let start = number * ValueChunks.chunkBytes
                let end = min(start + ValueChunks.chunkBytes, value.byteCount)
                let chunk = ValueChunks.key(ofChunk: number, of: name)
                try chunkFile().put(chunk.span.bytes, value.extracting(start..<end))
            }
            try deleteChunks(of: key, from: count)
        }
    }

    func delete(_ key: RawSpan) {
        attempt { () throws(StoreError) in
            try rows.delete(key)
            try deleteChunks(of: key, from: 0)
        }
    }

    func deleteRange(_ bounds: KeyBounds) {
        attempt { () throws(StoreError) in
            try rows.deleteRange(try store.closed(bounds))
            guard store.mayHaveChunks, !bounds.isEmpty, try store.firstChunkedKey(in: bounds) != nil
            else { return }
            try chunkFile().deleteRange(try store.closed(ValueChunks.bounds(of: bounds)))
        }
    }

    func finish() throws(StoreError) {
        do throws(StoreError) {
            if let error { throw error }
            let files = [try rows.finish(), try chunks?.finish()].compactMap { $0 }
            guard let first = files.first else { return }
            if chunks != nil { store.mayHaveChunks = true }
            try store.take(first, files.dropFirst().first)
        } catch {
            store.quota?.record(error)
            throw error
        }
    }

    /// Deletes the stored chunks of a key that its new value does not overwrite.
    private func deleteChunks(of key: RawSpan, from first: Int) throws(StoreError) {
        guard let known = nextChunked, KeyOrder.compare(known, key) <= 0 else { return }
        let name = key.array
        if known != name {
            nextChunked = try store.firstChunkedKey(in: KeyBounds(start: name, end: nil))
        }
        guard nextChunked == name, let length = try store.chunkedLength(of: name) else { return }
        for number in stride(from: first, to: ValueChunks.count(length: length), by: 1) {
            let chunk = ValueChunks.key(ofChunk: number, of: name)
            try chunkFile().delete(chunk.span.bytes)
        }
    }

    private func chunkFile() throws(StoreError) -> SortedFile {
        if let chunks { return chunks }
        let file = try SortedFile(store.nextIncomingFile(), store.settings)
        chunks = file
        return file
    }

    private func attempt(_ body: () throws(StoreError) -> Void) {
        guard error == nil else { return }
        do throws(StoreError) { try body() } catch { self.error = error }
    }
}
