import Base
import RangeAPI

/// Reads the fields of a command, query or message in place. Truncated input sets an error flag
/// instead of throwing.
///
/// A reader is valid only inside a `withUnsafeBytes` call on its input. After the first error,
/// every read returns zero or an empty value, so a decoder can read all its fields and check
/// `isValid` once. A loop whose count comes from the input must check `isValid` in its condition.
package struct FieldReader {
    let bytes: UnsafeRawBufferPointer
    /// Position of the next byte to read.
    var offset = 0
    /// False once a read has gone past the end of the input or a value was invalid.
    package private(set) var isValid = true

    package init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    /// Whether all reads succeeded and consumed the whole input.
    package var isComplete: Bool { isValid && offset == bytes.count }
    /// Bytes not yet read.
    var remaining: Int { bytes.count - offset }

    @inline(__always)
    mutating func integer<I: FixedWidthInteger & BitwiseCopyable>(_ type: I.Type) -> I {
        let size = MemoryLayout<I>.size
        guard isValid, bytes.count &- offset >= size else {
            isValid = false
            return 0
        }
        defer { offset &+= size }
        return I(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: I.self))
    }

    @inline(__always) mutating func u8() -> UInt8 { integer(UInt8.self) }
    @inline(__always) mutating func u16() -> UInt16 { integer(UInt16.self) }
    @inline(__always) mutating func u32() -> UInt32 { integer(UInt32.self) }
    @inline(__always) mutating func u64() -> UInt64 { integer(UInt64.self) }
    mutating func flag() -> Bool { u8() != 0 }
    mutating func time() -> WallTime { WallTime(milliseconds: u64()) }

    /// Records that an invalid value was read.
    mutating func fail() { isValid = false }

    @inline(__always)
    mutating func slice(_ count: Int) -> UnsafeRawBufferPointer {
        guard isValid, bytes.count &- offset >= count else {
            isValid = false
            return UnsafeRawBufferPointer(start: nil, count: 0)
        }
        defer { offset &+= count }
        return UnsafeRawBufferPointer(rebasing: bytes[offset..<offset &+ count])
    }

    /// Reads bytes with a 16-bit length prefix, without copying.
    @inline(__always)
    mutating func slice16() -> UnsafeRawBufferPointer { slice(Int(u16())) }
    /// Reads bytes with a 32-bit length prefix, without copying.
    @inline(__always)
    mutating func slice32() -> UnsafeRawBufferPointer { slice(Int(u32())) }
    /// Reads and copies bytes with a 16-bit length prefix.
    mutating func bytes16() -> [UInt8] { [UInt8](slice16()) }
    /// Reads and copies bytes with a 32-bit length prefix.
    mutating func bytes32() -> [UInt8] { [UInt8](slice32()) }

    /// Reads a string component of a key (see `KeySchema`).
    mutating func keyString() -> [UInt8] {
        var reader = ByteReader(offset: offset, end: bytes.count)
        guard isValid, let string = try? reader.readKeyString(RawSpan(_unsafeBytes: bytes)) else {
            isValid = false
            return []
        }
        offset = reader.offset
        return string
    }

    /// Reads a list with a 16-bit count prefix. A count above `countMax` is an error.
    mutating func list16<Element>(
        countMax: Int = 0xFFFF, _ element: (inout FieldReader) -> Element
    ) -> [Element] {
        let count = Int(u16())
        if count > countMax { isValid = false }
        var list: [Element] = []
        // Every element takes at least one byte, so the input size bounds the reserved capacity.
        list.reserveCapacity(min(count, remaining))
        while isValid, list.count < count { list.append(element(&self)) }
        return list
    }

    mutating func address() -> WorkerAddress {
        let node = NodeID(u64())
        return WorkerAddress(node: node, worker: WorkerIndex(u16()))
    }
}

extension ByteWriter {
    /// Appends bytes with a 16-bit length prefix. Passing more than 65,535 bytes is a programming
    /// error.
    mutating func append(bytes16 bytes: UnsafeRawBufferPointer) {
        invariant(bytes.count <= 0xFFFF, "\(bytes.count) bytes overflow a 16-bit length prefix")
        append(bigEndian: UInt16(truncatingIfNeeded: bytes.count))
        append(bytes)
    }

    /// Appends bytes with a 32-bit length prefix.
    mutating func append(bytes32 bytes: UnsafeRawBufferPointer) {
        append(bigEndian: UInt32(bytes.count))
        append(bytes)
    }

    mutating func append(bytes32 bytes: [UInt8]) {
        bytes.withUnsafeBytes { append(bytes32: $0) }
    }

    /// Appends a 16-bit count and the elements.
    mutating func append<Element>(
        list16 list: [Element], _ element: (inout ByteWriter, Element) -> Void
    ) {
        invariant(list.count <= 0xFFFF, "\(list.count) elements overflow a 16-bit count prefix")
        append(bigEndian: UInt16(truncatingIfNeeded: list.count))
        for one in list { element(&self, one) }
    }
}
