import Base

/// An engine in memory: pairs in sorted chunks.
///
/// ```
///   chunks, in key order:   [first key, and its first 8 bytes | shared | entries] [ ... ]
///   chunk:                  1 to 64 entries in key order, whose keys share `shared` bytes
///   entry:                  tail u64 (8 bytes of the key after the shared prefix) | block
///   block (one allocation): key length u32 | flags, value length u32 | key | value
/// ```
/// In a layer, a value may end with the address of a `LargeRecord`, which continues it.
///
/// As a layer over a store (`isLayer`), the engine holds the changes since the store was last
/// written. Deleting a key that may exist in the store leaves a tombstone.
///
/// A point operation is two binary searches that mostly compare words and seldom follow a pointer,
/// even though the keys of one session or queue share a long prefix. A full chunk is split and an
/// empty one is freed. Chunks are not merged otherwise, since queues drain from one end. A pair's
/// memory comes from a `PairAllocator`. The engine has no size limit; each store enforces its
/// own.
package final class MemoryEngine: Engine {
    struct Entry {
        /// Orders the entry within its chunk. If two tails are equal, the whole keys must be
        /// compared.
        var tail: UInt64
        var block: UnsafeMutableRawPointer
    }

    /// A sorted sequence of entries. Never empty between calls.
    struct Chunk {
        /// The first eight bytes of the first key, used to order the chunks.
        var head: UInt64 = 0
        /// Block of the first entry, which a search looks at most often.
        private var firstBlock: UnsafeMutableRawPointer
        var entries: UnsafeMutablePointer<Entry>
        var count: Int32 = 0
        /// The length of a prefix common to all keys in the chunk. The longest common prefix may be
        /// longer.
        var shared: Int32 = 0

        /// Takes ownership of `count` entries. `count` is at least one.
        init(entries: UnsafeMutablePointer<Entry>, count: Int, shared: Int32) {
            self.entries = entries
            self.count = Int32(truncatingIfNeeded: count)
            self.shared = shared
            firstBlock = entries[0].block
            head = KeyOrder.prefix(first)
        }

        var size: Int { Int(count) }
        var first: UnsafeRawBufferPointer { MemoryEngine.key(firstBlock) }

        /// Updates the cached first key after the first entry has changed.
        mutating func refreshFirstKey() {
            firstBlock = entries[0].block
            head = KeyOrder.prefix(first)
        }
    }

    /// Like `FoundValue`, but the value is copied.
    package enum Lookup: Equatable {
        case value([UInt8])
        /// The key has no value, regardless of the underlying store.
        case deleted
        /// The layer has no record of the key. Read it from the underlying store.
        case unknown
    }

    /// Entries in a chunk: insertion moves half a kilobyte at most.
    static let chunkEntries = 64
    /// Flags stored above a value's length: the key is deleted; the key is not in the underlying
    /// store; the value ends with a record.
    private static let deletedFlag: UInt32 = 1 << 31
    private static let newFlag: UInt32 = 1 << 30
    private static let recordFlag: UInt32 = 1 << 29
    private static let lengthMask: UInt32 = recordFlag - 1
    /// The memory overhead of one entry in addition to its key and value.
    private static let blockOverhead = 8 + 16 + MemoryLayout<Entry>.stride

    private var chunks: [Chunk] = []
    /// The position of the last lookup. The keys of one session tend to be accessed consecutively.
    private var recent = Position(chunk: 0, index: 0, isFound: false)
    /// Whether the last lookup was at or right after the one before it, as in a queue.
    private var isSequential = false
    private var allocator: PairAllocator
    /// The number of pairs and tombstones.
    package private(set) var count = 0
    /// The memory used by all pairs and tombstones.
    package private(set) var byteCount = 0
    /// The values that end with a record.
    private(set) var recordCount = 0
    private let isLayer: Bool

    package init(isLayer: Bool = false) {
        self.isLayer = isLayer
        allocator = PairAllocator(usesSlabs: isLayer)
    }

    /// Like `byteCount`, but at least the memory that a layer keeps for reuse.
    var heldBytes: Int { max(byteCount, allocator.slabBytes) }

    deinit {
        for chunk in chunks {
            for index in 0..<chunk.size { free(chunk.entries[index].block) }
            chunk.entries.deallocate()
        }
    }

    package func apply(_ batch: borrowing WriteBatch) {
        batch.forEach(
            put: { key, value, isNew in put(key, value, isNew: isNew) },
            delete: { key in delete(key) },
            join: { key, head, tail, isNew in
                put(key, head, isNew: isNew)
                if isLayer, let record = batch.entry?.slice(tail) {
                    extendValue(of: key.borrowedBytes, by: record)
                } else {
                    extendValue(of: key.borrowedBytes, by: tail)
                }
            })
    }

    package func find(_ key: RawSpan) -> FoundValue {
        key.withUnsafeBytes { key in
            let found = position(key)
            guard found.isFound else { return isLayer ? .unknown : .deleted }
            let block = chunks[found.chunk].entries[found.index].block
            if let (head, record) = Self.parts(block) {
                return .joined(head: head, tail: record.takeUnretainedValue().bytes)
            }
            return Self.isDeleted(block) ? .deleted : .value(Self.value(block))
        }
    }

    /// Set `isNew` if the key has no value yet, either here or in the underlying store.
    package func put(_ key: RawSpan, _ value: RawSpan, isNew: Bool = false) {
        key.withUnsafeBytes { key in
            value.withUnsafeBytes { put(key, $0, flags: isNew && isLayer ? Self.newFlag : 0) }
        }
    }

    package func delete(_ key: RawSpan) {
        key.withUnsafeBytes { key in
            let found = position(key)
            let isKnown = found.isFound
            let isNew =
                isKnown
                && Self.flags(chunks[found.chunk].entries[found.index].block) & Self.newFlag != 0
            if isLayer, !isNew {
                put(key, UnsafeRawBufferPointer(start: nil, count: 0), flags: Self.deletedFlag)
            } else if isKnown {
                remove(found.chunk, found.index)
            }
        }
    }

    /// Removes the pairs and tombstones within `bounds`. A layer then has no record of those keys.
    package func forget(_ bounds: KeyBounds) {
        var keys: [[UInt8]] = []
        scanChanges(bounds) { key, _ in
            keys.append(key.array)
            return true
        }
        for key in keys {
            let found = key.withUnsafeBytes { position($0) }
            if found.isFound { remove(found.chunk, found.index) }
        }
    }

    // MARK: Blocks

    private static func key(_ block: UnsafeMutableRawPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: block + 8, count: Int(block.load(as: UInt32.self)))
    }

    private static func value(_ block: UnsafeMutableRawPointer) -> UnsafeRawBufferPointer {
        let keyCount = Int(block.load(as: UInt32.self))
        return UnsafeRawBufferPointer(
            start: block + 8 + keyCount,
            count: Int(block.load(fromByteOffset: 4, as: UInt32.self) & lengthMask))
    }

    private static func flags(_ block: UnsafeMutableRawPointer) -> UInt32 {
        block.load(fromByteOffset: 4, as: UInt32.self) & ~lengthMask
    }

    private static func isDeleted(_ block: UnsafeMutableRawPointer) -> Bool {
        flags(block) == deletedFlag
    }

    private static func byteCount(_ block: UnsafeMutableRawPointer) -> Int {
        key(block).count + value(block).count + blockOverhead
    }

    /// Returns nil unless the value ends with a record.
    @inline(__always)
    private static func parts(_ block: UnsafeMutableRawPointer)
        -> (head: UnsafeRawBufferPointer, record: Unmanaged<LargeRecord>)?
    {
        guard flags(block) & recordFlag != 0 else { return nil }
        let value = value(block)
        let count = value.count - MemoryLayout<UnsafeRawPointer>.size
        let address = value.loadUnaligned(fromByteOffset: count, as: UnsafeRawPointer.self)
        return (UnsafeRawBufferPointer(rebasing: value[..<count]), .fromOpaque(address))
    }

    @inline(never)
    private func release(_ record: Unmanaged<LargeRecord>) {
        byteCount -= record.takeRetainedValue().count
        recordCount -= 1
    }

    private func free(_ block: UnsafeMutableRawPointer) {
        if let (_, record) = Self.parts(block) { release(record) }
        allocator.free(block, size: 8 &+ Self.key(block).count &+ Self.value(block).count)
    }

    private func makeBlock(
        _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, _ flags: UInt32
    ) -> UnsafeMutableRawPointer {
        invariant(value.count <= Int(Self.lengthMask), "value too large: \(value.count) bytes")
        let block = allocator.allocate(8 + key.count + value.count)
        block.storeBytes(of: UInt32(truncatingIfNeeded: key.count), as: UInt32.self)
        block.storeBytes(
            of: UInt32(truncatingIfNeeded: value.count) | flags, toByteOffset: 4, as: UInt32.self)
        if let base = key.baseAddress {
            (block + 8).copyMemory(from: base, byteCount: key.count)
        }
        if let base = value.baseAddress {
            (block + 8 + key.count).copyMemory(from: base, byteCount: value.count)
        }
        return block
    }

    @inline(never)
    fileprivate static func join(_ head: UnsafeRawBufferPointer, _ tail: UnsafeRawBufferPointer)
        -> [UInt8]
    {
        [UInt8](unsafeUninitializedCapacity: head.count + tail.count) { buffer, count in
            let bytes = UnsafeMutableRawBufferPointer(buffer)
            bytes.copyMemory(from: head)
            UnsafeMutableRawBufferPointer(rebasing: bytes[head.count...]).copyMemory(from: tail)
            count = head.count + tail.count
        }
    }

    // MARK: Search

    /// The position of a key, or the position at which it would be inserted.
    private struct Position {
        var chunk: Int
        var index: Int
        var isFound: Bool
    }

    private func position(_ key: UnsafeRawBufferPointer) -> Position {
        let found = chunks.withUnsafeBufferPointer {
            if isSequential, let next = Self.position(key, in: $0, following: recent) {
                return next
            }
            return Self.position(key, in: $0, near: recent.chunk)
        }
        isSequential = found.chunk == recent.chunk && (found.index &- recent.index) & ~1 == 0
        recent = found
        return found
    }

    /// The position of a key that is at `last` or would be inserted right after it. That is where a
    /// queue is consumed and appended to.
    @inline(never)
    private static func position(
        _ key: UnsafeRawBufferPointer, in chunks: UnsafeBufferPointer<Chunk>,
        following last: Position
    ) -> Position? {
        guard last.chunk < chunks.count, last.index < chunks[last.chunk].size else { return nil }
        let chunk = chunks[last.chunk]
        let order = KeyOrder.compare(Self.key(chunk.entries[last.index].block), key)
        if order == 0 { return Position(chunk: last.chunk, index: last.index, isFound: true) }
        guard order < 0 else { return nil }
        let next = Position(chunk: last.chunk, index: last.index &+ 1, isFound: false)
        if next.index == chunk.size, last.chunk &+ 1 == chunks.count { return next }
        let successor =
            next.index < chunk.size
            ? Self.key(chunk.entries[next.index].block) : chunks[last.chunk &+ 1].first
        return KeyOrder.compare(successor, key) > 0 ? next : nil
    }

    private static func position(
        _ key: UnsafeRawBufferPointer, in chunks: UnsafeBufferPointer<Chunk>, near recent: Int
    ) -> Position {
        guard !chunks.isEmpty else { return Position(chunk: 0, index: 0, isFound: false) }
        let chunk = chunk(of: key, in: chunks, near: recent)
        return find(key, in: chunks[chunk], number: chunk)
    }

    /// The last chunk whose first key is not greater than `key`, or else the first chunk.
    private static func chunk(
        of key: UnsafeRawBufferPointer, in chunks: UnsafeBufferPointer<Chunk>, near recent: Int
    ) -> Int {
        let head = KeyOrder.prefix(key)
        func isBehind(_ chunk: Int) -> Bool {
            let other = chunks[chunk].head
            return other != head ? other > head : KeyOrder.compare(chunks[chunk].first, key) > 0
        }
        var low = 0
        var high = chunks.count
        if recent < high, chunks[recent].head <= head, !isBehind(recent) {
            if recent &+ 1 == high || isBehind(recent &+ 1) { return recent }
            low = recent &+ 1
        }
        // Both searches of this type are written out: `partitionPoint` costs a lookup 4 % more.
        while low < high {
            let middle = (low &+ high) &>> 1
            if isBehind(middle) { high = middle } else { low = middle &+ 1 }
        }
        return max(low &- 1, 0)
    }

    private static func find(
        _ key: UnsafeRawBufferPointer, in chunk: Chunk, number: Int
    ) -> Position {
        let shared = Int(chunk.shared)
        let order = compareShared(key, chunk)
        if order != 0 {
            return Position(chunk: number, index: order < 0 ? 0 : chunk.size, isFound: false)
        }
        let tail = KeyOrder.prefix(key, from: shared)
        var low = 0
        var high = chunk.size
        // Fast path: queues are appended to at the end.
        if chunk.entries[high &- 1].tail < tail {
            return Position(chunk: number, index: high, isFound: false)
        }
        while low < high {
            let middle = (low &+ high) &>> 1
            let entry = chunk.entries[middle]
            var order = entry.tail < tail ? -1 : 1
            if entry.tail == tail {
                order = KeyOrder.compare(Self.key(entry.block), key)
                if order == 0 { return Position(chunk: number, index: middle, isFound: true) }
            }
            if order < 0 { low = middle &+ 1 } else { high = middle }
        }
        return Position(chunk: number, index: low, isFound: false)
    }

    /// Compares `key` with the chunk's shared prefix. Returns 0 if the key starts with that prefix.
    @inline(__always)
    private static func compareShared(_ key: UnsafeRawBufferPointer, _ chunk: Chunk) -> Int {
        let shared = Int(chunk.shared)
        if shared == 0 { return 0 }
        let own = UnsafeRawBufferPointer(rebasing: key[..<min(shared, key.count)])
        return KeyOrder.compare(own, UnsafeRawBufferPointer(rebasing: chunk.first[..<shared]))
    }

    // MARK: Mutation

    private func put(
        _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, flags: UInt32
    ) {
        let found = position(key)
        var (chunk, index) = (found.chunk, found.index)
        if found.isFound {
            replace(chunk, index, key, value, flags)
            return
        }
        let block = makeBlock(key, value, flags)
        byteCount += Self.byteCount(block)
        if chunks.isEmpty {
            let entries = UnsafeMutablePointer<Entry>.allocate(capacity: Self.chunkEntries)
            entries.initialize(to: Entry(tail: KeyOrder.prefix(key), block: block))
            chunks.append(Chunk(entries: entries, count: 1, shared: 0))
            count += 1
            return
        }
        if chunks[chunk].size == Self.chunkEntries {
            halve(chunk, insertingAt: index)
            if index > chunks[chunk].size {
                index -= chunks[chunk].size
                chunk += 1
            }
        }
        if Self.compareShared(key, chunks[chunk]) != 0 {
            share(Self.commonCount(key, chunks[chunk].first), in: chunk)
        }
        insert(key, block, chunk, index)
    }

    private func insert(
        _ key: UnsafeRawBufferPointer, _ block: UnsafeMutableRawPointer, _ chunk: Int, _ index: Int
    ) {
        let entries = chunks[chunk].entries
        let tail = KeyOrder.prefix(key, from: Int(chunks[chunk].shared))
        (entries + index + 1).moveInitialize(
            from: entries + index, count: chunks[chunk].size - index)
        (entries + index).initialize(to: Entry(tail: tail, block: block))
        chunks[chunk].count += 1
        if index == 0 { chunks[chunk].refreshFirstKey() }
        count += 1
    }

    /// Replaces a value, in place if the size is unchanged. A key flagged as new stays new, because
    /// the underlying store has no value for it. A deleted key does not become new, because the
    /// store may still have a value.
    private func replace(
        _ chunk: Int, _ index: Int, _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer,
        _ flags: UInt32
    ) {
        let old = chunks[chunk].entries[index].block
        let isDeleting = flags == Self.deletedFlag
        let kept = isDeleting ? flags : Self.flags(old) & Self.newFlag
        if Self.value(old).count == value.count, kept == Self.flags(old) {
            if let base = value.baseAddress {
                (old + 8 + key.count).copyMemory(from: base, byteCount: value.count)
            }
            return
        }
        byteCount -= Self.byteCount(old)
        let block = makeBlock(key, value, kept)
        byteCount += Self.byteCount(block)
        chunks[chunk].entries[index].block = block
        if index == 0 { chunks[chunk].refreshFirstKey() }
        free(old)
    }

    /// Appends to the value of a key that has one.
    @inline(never)
    private func extendValue(of key: UnsafeRawBufferPointer, by tail: UnsafeRawBufferPointer) {
        let found = position(key)
        let old = chunks[found.chunk].entries[found.index].block
        let size = Self.value(old).count + tail.count
        invariant(size <= Int(Self.lengthMask), "value too large: \(size) bytes")
        let kept = 8 + key.count + Self.value(old).count
        let block = allocator.allocate(kept + tail.count)
        block.copyMemory(from: old, byteCount: kept)
        block.storeBytes(of: UInt32(size) | Self.flags(old), toByteOffset: 4, as: UInt32.self)
        UnsafeMutableRawBufferPointer(start: block + kept, count: tail.count).copyMemory(from: tail)
        chunks[found.chunk].entries[found.index].block = block
        if found.index == 0 { chunks[found.chunk].refreshFirstKey() }
        byteCount += tail.count
        free(old)
    }

    /// The same without a copy.
    @inline(never)
    private func extendValue(of key: UnsafeRawBufferPointer, by record: LargeRecord) {
        withUnsafeBytes(of: Unmanaged.passRetained(record).toOpaque()) {
            extendValue(of: key, by: $0)
        }
        let found = position(key)
        let block = chunks[found.chunk].entries[found.index].block
        let word = block.load(fromByteOffset: 4, as: UInt32.self)
        block.storeBytes(of: word | Self.recordFlag, toByteOffset: 4, as: UInt32.self)
        byteCount += record.count
        recordCount += 1
    }

    /// Splits a full chunk in two. When appending at the end, the old chunk stays almost full, so
    /// that ascending keys fill their chunks.
    private func halve(_ chunk: Int, insertingAt index: Int) {
        let kept = index == Self.chunkEntries ? Self.chunkEntries - 1 : Self.chunkEntries / 2
        let moved = Self.chunkEntries - kept
        let upper = UnsafeMutablePointer<Entry>.allocate(capacity: Self.chunkEntries)
        upper.moveInitialize(from: chunks[chunk].entries + kept, count: moved)
        chunks[chunk].count = Int32(kept)
        chunks.insert(
            Chunk(entries: upper, count: moved, shared: chunks[chunk].shared),
            at: chunk + 1)
        for number in chunk...chunk + 1 {
            let last = Self.key(chunks[number].entries[chunks[number].size - 1].block)
            share(Self.commonCount(chunks[number].first, last), in: number)
        }
    }

    /// Sets the length of a chunk's shared prefix and recomputes the tails.
    private func share(_ shared: Int, in chunk: Int) {
        guard shared != Int(chunks[chunk].shared) else { return }
        chunks[chunk].shared = Int32(truncatingIfNeeded: shared)
        let entries = chunks[chunk].entries
        for index in 0..<chunks[chunk].size {
            entries[index].tail = KeyOrder.prefix(Self.key(entries[index].block), from: shared)
        }
    }

    /// The length of the common prefix of two keys.
    private static func commonCount(
        _ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer
    ) -> Int {
        let count = min(left.count, right.count)
        var offset = 0
        while offset < count, left[offset] == right[offset] { offset &+= 1 }
        return offset
    }

    private func remove(_ chunk: Int, _ index: Int) {
        let entries = chunks[chunk].entries
        byteCount -= Self.byteCount(entries[index].block)
        free(entries[index].block)
        (entries + index).moveInitialize(
            from: entries + index + 1, count: chunks[chunk].size - index - 1)
        chunks[chunk].count -= 1
        count -= 1
        if chunks[chunk].count == 0 {
            entries.deallocate()
            chunks.remove(at: chunk)
        } else if index == 0 {
            chunks[chunk].refreshFirstKey()
        }
    }

    // MARK: Scans

    package func scan(_ bounds: KeyBounds, _ body: (_ key: RawSpan, _ value: RawSpan) -> Bool) {
        scanChanges(bounds) { key, value in
            guard let value else { return true }
            return body(key, RawSpan(_unsafeBytes: value))
        }
    }

    /// Calls `body` for each pair and tombstone (nil value) in key order until it returns false.
    /// Another thread may call this while the engine is not being changed.
    package func scanChanges(
        _ bounds: KeyBounds, _ body: (_ key: RawSpan, _ value: UnsafeRawBufferPointer?) -> Bool
    ) {
        let start = bounds.start.withUnsafeBytes { key in
            chunks.withUnsafeBufferPointer { Self.position(key, in: $0, near: 0) }
        }
        var (chunk, index) = (start.chunk, start.index)
        while chunk < chunks.count {
            while index < chunks[chunk].size {
                let block = chunks[chunk].entries[index].block
                let key = RawSpan(_unsafeBytes: Self.key(block))
                if let end = bounds.end, KeyOrder.compare(end, key) <= 0 { return }
                if let (head, record) = Self.parts(block) {
                    let value = Self.join(head, record.takeUnretainedValue().bytes)
                    if !value.withUnsafeBytes({ body(key, $0) }) { return }
                } else if !body(key, Self.isDeleted(block) ? nil : Self.value(block)) {
                    return
                }
                index += 1
            }
            chunk += 1
            index = 0
        }
    }
}

extension Engine {
    /// Like `find`, but returns a copy of the value.
    package func look(_ key: RawSpan) -> MemoryEngine.Lookup {
        switch find(key) {
        case .value(let value): .value([UInt8](value))
        case .joined(let head, let tail): .value(MemoryEngine.join(head, tail))
        case .deleted: .deleted
        case .unknown: .unknown
        }
    }
}
