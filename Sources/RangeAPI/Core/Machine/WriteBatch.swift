import Base

/// The ordered puts and deletes of one apply call, encoded as one block of bytes for the engine.
///
/// Layout of an operation: kind u8 (1 put, 2 delete, 3 insert), key length u32, key, and for a put
/// or an insert value length u32, value. Kind 4 is an insert whose value continues with the next of
/// `tails`, and kind 5 is such a put.
@usableFromInline
package struct WriteBatch: ~Copyable {
    @usableFromInline package internal(set) var bytes = ByteWriter(capacity: 256)
    /// Operations in the batch.
    @usableFromInline package internal(set) var count = 0
    /// Bytes that stay valid until the batch is emptied, so that it can refer to them.
    @usableFromInline package var lasting = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The large entry that is being applied. An engine may keep tails that lie within it.
    package var entry: LargeRecord?
    @usableFromInline var tails: [UnsafeRawBufferPointer] = []

    /// A shorter tail is cheaper to copy.
    package var tailBytesMin = 2 << 10

    package init() {}

    /// Puts a pair whose key is known to have no value. If it is deleted before it reaches the
    /// disk, no tombstone is needed.
    package mutating func insert(key: RawSpan, value: RawSpan) {
        bytes.append(3)
        bytes.append(lengthPrefixed32: key)
        bytes.append(lengthPrefixed32: value)
        count += 1
    }

    /// Inserts a pair whose value is `head` followed by `tail`.
    package mutating func insert(key: RawSpan, head: RawSpan, tail: UnsafeRawBufferPointer) {
        add(isNew: true, key: key, head: head, tail: tail)
    }

    /// Puts a pair whose value is `head` followed by `tail`.
    package mutating func put(key: RawSpan, head: RawSpan, tail: UnsafeRawBufferPointer) {
        add(isNew: false, key: key, head: head, tail: tail)
    }

    @inline(__always)
    private mutating func add(
        isNew: Bool, key: RawSpan, head: RawSpan, tail: UnsafeRawBufferPointer
    ) {
        if tail.count >= tailBytesMin, refer(to: tail, key, head, isNew: isNew) { return }
        bytes.append(isNew ? 3 : 1)
        bytes.append(lengthPrefixed32: key)
        bytes.append(bigEndian: UInt32(head.byteCount + tail.count))
        bytes.append(head)
        bytes.append(tail)
        count += 1
    }

    @inline(never)
    private mutating func refer(
        to tail: UnsafeRawBufferPointer, _ key: RawSpan, _ head: RawSpan, isNew: Bool
    ) -> Bool {
        guard let start = tail.baseAddress, let base = lasting.baseAddress, start >= base,
            start + tail.count <= base + lasting.count
        else { return false }
        bytes.append(isNew ? 4 : 5)
        bytes.append(lengthPrefixed32: key)
        bytes.append(lengthPrefixed32: head)
        tails.append(tail)
        count += 1
        return true
    }

    package mutating func put(key: RawSpan, value: RawSpan) {
        bytes.append(1)
        bytes.append(lengthPrefixed32: key)
        bytes.append(lengthPrefixed32: value)
        count += 1
    }

    package mutating func put(key: [UInt8], value: [UInt8]) {
        put(key: key.span.bytes, value: value.span.bytes)
    }

    package mutating func delete(key: RawSpan) {
        bytes.append(2)
        bytes.append(lengthPrefixed32: key)
        count += 1
    }

    package mutating func delete(key: [UInt8]) {
        delete(key: key.span.bytes)
    }

    @inlinable
    package mutating func removeAll() {
        bytes.removeAll()
        count = 0
        lasting = UnsafeRawBufferPointer(start: nil, count: 0)
        if !tails.isEmpty { tails = [] }
    }

    /// Calls `put` or `delete` for each operation in order.
    package func forEach(
        put: (_ key: RawSpan, _ value: RawSpan, _ isNew: Bool) -> Void,
        delete: (_ key: RawSpan) -> Void
    ) {
        forEach(put: put, delete: delete) { key, head, tail, isNew in
            (head.array + tail).withRawSpan { put(key, $0, isNew) }
        }
    }

    /// The same, but a value that is not in one piece goes to `join`.
    @inlinable @inline(__always)
    package func forEach(
        put: (_ key: RawSpan, _ value: RawSpan, _ isNew: Bool) -> Void,
        delete: (_ key: RawSpan) -> Void,
        join: (_ key: RawSpan, _ head: RawSpan, _ tail: UnsafeRawBufferPointer, _ isNew: Bool) ->
            Void
    ) {
        var tailCount = 0
        let span = RawSpan(_unsafeBytes: bytes.bytes)
        var reader = ByteReader(span)
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                let kind = try reader.readUInt8(span)
                let key = try reader.takeLengthPrefixed32(span)
                guard kind != 2 else {
                    delete(span.extracting(key.range))
                    continue
                }
                let value = try reader.takeLengthPrefixed32(span)
                guard kind >= 4 else {
                    put(span.extracting(key.range), span.extracting(value.range), kind == 3)
                    continue
                }
                join(
                    span.extracting(key.range), span.extracting(value.range), tails[tailCount],
                    kind == 4)
                tailCount += 1
            }
        } catch {
            invariantFailed("a write batch of \(bytes.count) bytes cannot be read back")
        }
    }
}
