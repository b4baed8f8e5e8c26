/// A growable byte buffer with big-endian append methods. All of Apus's own formats are encoded
/// with it.
///
/// The writer is noncopyable, and its memory is freed with its single owner. `removeAll` keeps the
/// memory, so a writer that is reused for every message allocates only when it grows.
@usableFromInline
package struct ByteWriter: ~Copyable {
    @usableFromInline
    var base: UnsafeMutableRawPointer
    /// Bytes allocated.
    @usableFromInline
    var capacity: Int
    /// Bytes written so far.
    @inlinable
    package var count: Int { countStorage }
    @usableFromInline
    var countStorage: Int

    @inlinable
    package init(capacity: Int = 64) {
        base = .allocate(byteCount: max(capacity, 16), alignment: 16)
        self.capacity = max(capacity, 16)
        countStorage = 0
    }

    deinit { base.deallocate() }

    @inlinable
    package var isEmpty: Bool { countStorage == 0 }

    @inlinable
    package var allocatedBytes: Int { capacity }

    /// The bytes written so far; valid until the next mutation.
    @inlinable
    package var bytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: base, count: countStorage)
    }

    /// A copy of the bytes written so far.
    @usableFromInline
    package var array: [UInt8] { [UInt8](bytes) }

    /// Calls `body` with the bytes as a checked span.
    @inlinable
    package func withSpan<R: ~Copyable>(_ body: (RawSpan) -> R) -> R {
        body(RawSpan(_unsafeBytes: UnsafeRawBufferPointer(start: base, count: countStorage)))
    }

    @inlinable
    package mutating func removeAll() { countStorage = 0 }

    /// Drops everything after the first `count` bytes.
    @inlinable
    package mutating func truncate(to count: Int) {
        invariant(count <= countStorage, "cannot truncate \(countStorage) bytes to \(count)")
        countStorage = count
    }

    /// Drops the first `count` bytes and moves the rest to the front.
    package mutating func removeFirst(_ count: Int) {
        invariant(count <= countStorage, "cannot remove \(count) of \(countStorage) bytes")
        countStorage -= count
        base.copyMemory(from: base + count, byteCount: countStorage)
    }

    /// Ensures that `more` bytes can be appended without reallocating.
    @inlinable
    package mutating func reserve(_ more: Int) {
        if countStorage &+ more > capacity { grow(more) }
    }

    /// Below this size, one more copy costs too little to reserve memory against it.
    private static var largeAppendBytes: Int { 256 << 10 }

    @usableFromInline
    mutating func grow(_ more: Int) {
        // A few fields usually follow a large message, and must not cause another copy of it.
        let spare = more < Self.largeAppendBytes ? 0 : more / 32
        let size = max(capacity * 2, countStorage + more + spare)
        let larger = UnsafeMutableRawPointer.allocate(byteCount: size, alignment: 16)
        larger.copyMemory(from: base, byteCount: countStorage)
        base.deallocate()
        base = larger
        capacity = size
    }

    @inlinable
    package mutating func append(_ byte: UInt8) {
        reserve(1)
        base.storeBytes(of: byte, toByteOffset: countStorage, as: UInt8.self)
        countStorage &+= 1
    }

    /// Appends an integer, big-endian.
    @inlinable
    package mutating func append<I: FixedWidthInteger & BitwiseCopyable>(bigEndian value: I) {
        let size = MemoryLayout<I>.size
        reserve(size)
        base.storeBytes(of: value.bigEndian, toByteOffset: countStorage, as: I.self)
        countStorage &+= size
    }

    @inlinable
    package mutating func append(_ bytes: UnsafeRawBufferPointer) {
        guard let start = bytes.baseAddress, bytes.count > 0 else { return }
        reserve(bytes.count)
        (base + countStorage).copyMemory(from: start, byteCount: bytes.count)
        countStorage &+= bytes.count
    }

    @inlinable
    package mutating func append(_ bytes: RawSpan) {
        append(bytes.borrowedBytes)
    }

    @inlinable
    package mutating func append(_ bytes: [UInt8]) {
        bytes.withUnsafeBytes { append($0) }
    }

    /// Appends the UTF-8 bytes of a string.
    @usableFromInline
    package mutating func append(utf8 string: String) {
        var string = string
        string.withUTF8 { append(UnsafeRawBufferPointer($0)) }
    }

    /// Appends a 16-bit length and the bytes. The caller must have checked that the length fits.
    @inlinable
    package mutating func append(lengthPrefixed16 bytes: RawSpan) {
        invariant(bytes.byteCount <= 0xFFFF, "\(bytes.byteCount) bytes exceed a 16-bit length")
        append(bigEndian: UInt16(truncatingIfNeeded: bytes.byteCount))
        append(bytes)
    }

    /// Appends a 16-bit length and the bytes. The caller must have checked that the length fits.
    @inlinable
    package mutating func append(lengthPrefixed16 bytes: [UInt8]) {
        invariant(bytes.count <= 0xFFFF, "\(bytes.count) bytes exceed a 16-bit length")
        append(bigEndian: UInt16(truncatingIfNeeded: bytes.count))
        append(bytes)
    }

    /// Appends a 32-bit length and the bytes.
    @inlinable
    package mutating func append(lengthPrefixed32 bytes: RawSpan) {
        let bytes = bytes.borrowedBytes
        reserve(4 &+ bytes.count)
        let start = base + countStorage
        start.storeBytes(of: UInt32(bytes.count).bigEndian, as: UInt32.self)
        countStorage &+= 4 &+ bytes.count
        guard let source = bytes.baseAddress else { return }
        (start + 4).copyMemory(from: source, byteCount: bytes.count)
    }

    /// Overwrites bytes that were written earlier, such as a length that was not yet known.
    @inlinable
    package mutating func patch<I: FixedWidthInteger & BitwiseCopyable>(
        bigEndian value: I, at offset: Int
    ) {
        invariant(
            offset >= 0 && offset + MemoryLayout<I>.size <= countStorage,
            "patch at offset \(offset) is outside the \(countStorage) bytes written")
        base.storeBytes(of: value.bigEndian, toByteOffset: offset, as: I.self)
    }
}
