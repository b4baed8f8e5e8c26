import Base

/// Writes one checkpoint or one snapshot: a file of rows, and a file of `ValueChunks` if any of
/// them changes. Both are ingested in one step.
///
/// Used by one thread at a time. No other writer may change the same keys meanwhile, unless this
/// one also deletes their range.
final class RocksWriter: StateIntake {
    /// A value that is being written in pieces.
    private struct OpenValue {
        let key: [UInt8]
        let length: Int
        let isDivided: Bool
        /// The number of bytes that have been written as chunks.
        var writtenCount = 0
        /// The start of the next chunk, or of the value if it is not divided.
        var held: [UInt8] = []
    }

    private let store: RocksStateStore
    private let rows: SortedFile
    private var chunks: SortedFile?
    /// No later key before this one has chunks in the store. Nil if no later key has any.
    private var nextChunked: [UInt8]?
    private var open: OpenValue?
    /// The first error. Nothing is written after it.
    private var error: StoreError?

    init(_ store: RocksStateStore) throws(StoreError) {
        self.store = store
        rows = try SortedFile(store.nextIncomingFile(), store.settings)
        nextChunked = store.mayHaveChunks ? [] : nil
    }

    func put(_ key: RawSpan, _ value: RawSpan) {
        guard divides(value.byteCount) else {
            return attempt { () throws(StoreError) in try putWhole(key, value) }
        }
        beginValue(of: key, length: value.byteCount)
        extend(by: value)
    }

    func beginValue(of key: RawSpan, length: Int) {
        open = OpenValue(key: key.array, length: length, isDivided: divides(length))
    }

    func extend(by piece: RawSpan) {
        guard var value = open.take() else { invariantFailed("no value is being written") }
        var rest = piece.borrowedBytes[...]
        while !rest.isEmpty {
            let missing = value.length - value.writtenCount
            invariant(missing > 0, "a value exceeds its length of \(value.length) bytes")
            let rowBytes = value.isDivided ? min(missing, ValueChunks.chunkBytes) : missing
            let taken = UnsafeRawBufferPointer(rebasing: rest.prefix(rowBytes - value.held.count))
            rest = rest.dropFirst(taken.count)
            if taken.count == rowBytes {
                write(taken, of: value)
            } else {
                value.held.reserveCapacity(rowBytes)
                value.held += taken
                if value.held.count < rowBytes { break }
                value.held.withUnsafeBytes { write($0, of: value) }
                value.held.removeAll(keepingCapacity: true)
            }
            value.writtenCount += rowBytes
        }
        if value.writtenCount < value.length { open = value }
    }

    @inline(__always)
    private func divides(_ length: Int) -> Bool {
        length >= ValueChunks.valueBytesMin && store.dividesLargeValues
    }

    @inline(__always)
    private func putWhole(_ key: RawSpan, _ value: RawSpan) throws(StoreError) {
        try rows.put(key, value)
        try deleteChunks(of: key, from: 0)
    }

    /// Writes the next chunk of a value, or all of it if it is not divided.
    private func write(_ bytes: UnsafeRawBufferPointer, of value: OpenValue) {
        attempt { () throws(StoreError) in
            let key = value.key
            let row = RawSpan(_unsafeBytes: bytes)
            guard value.isDivided else { return try putWhole(key.span.bytes, row) }
            let number = value.writtenCount / ValueChunks.chunkBytes
            let chunk = ValueChunks.key(ofChunk: number, of: key)
            try chunkFile().put(chunk.span.bytes, row)
            guard value.writtenCount + bytes.count == value.length else { return }
            let reference = ValueChunks.reference(length: value.length)
            try rows.put(key.span.bytes, reference.span.bytes)
            try deleteChunks(of: key.span.bytes, from: number + 1)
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
