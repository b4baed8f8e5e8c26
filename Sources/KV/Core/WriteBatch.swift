import Base

/// The ordered puts and deletes of one apply call, encoded as one block of bytes for the engine.
///
/// Layout of an operation: kind u8 (1 put, 2 delete, 3 insert), key length u32, key, and for a put
/// or an insert value length u32, value.
package struct WriteBatch: ~Copyable {
    package private(set) var bytes = ByteWriter(capacity: 256)
    /// Operations in the batch.
    package private(set) var count = 0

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
        bytes.append(3)
        bytes.append(lengthPrefixed32: key)
        bytes.append(bigEndian: UInt32(head.byteCount + tail.count))
        bytes.append(head)
        bytes.append(tail)
        count += 1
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

    package mutating func removeAll() {
        bytes.removeAll()
        count = 0
    }

    /// Calls `put` or `delete` for each operation in order.
    package func forEach(
        put: (_ key: RawSpan, _ value: RawSpan, _ isNew: Bool) -> Void,
        delete: (_ key: RawSpan) -> Void
    ) {
        let span = RawSpan(_unsafeBytes: bytes.bytes)
        var reader = ByteReader(span)
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                let kind = try reader.readUInt8(span)
                let key = try reader.takeLengthPrefixed32(span)
                if kind != 2 {
                    let value = try reader.takeLengthPrefixed32(span)
                    put(span.extracting(key.range), span.extracting(value.range), kind == 3)
                } else {
                    delete(span.extracting(key.range))
                }
            }
        } catch {
            invariantFailed("a write batch of \(bytes.count) bytes cannot be read back")
        }
    }
}
