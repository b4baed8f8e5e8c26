/// Compares `left.count` bytes, eight at a time. `right` must be at least as long.
///
/// Intended for keys of a few dozen bytes on the per-message path, where calling `memcmp` would
/// cost more than the comparison.
@inlinable @inline(__always)
package func equalBytes(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
    let count = left.count
    if count < 8 { return equalShortBytes(left, right) }
    guard let left = left.baseAddress, let right = right.baseAddress else { return false }
    var offset = 0
    while offset &+ 8 < count {
        if left.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            != right.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        {
            return false
        }
        offset &+= 8
    }
    // Compare the last eight bytes, which may overlap the previous word.
    return left.loadUnaligned(fromByteOffset: count &- 8, as: UInt64.self)
        == right.loadUnaligned(fromByteOffset: count &- 8, as: UInt64.self)
}

/// Compares up to seven bytes, either as two overlapping words or byte by byte.
@inlinable @inline(__always)
func equalShortBytes(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
    let count = left.count
    guard count > 0 else { return true }
    guard let left = left.baseAddress, let right = right.baseAddress else { return false }
    if count >= 4 {
        return left.loadUnaligned(as: UInt32.self) == right.loadUnaligned(as: UInt32.self)
            && left.loadUnaligned(fromByteOffset: count &- 4, as: UInt32.self)
                == right.loadUnaligned(fromByteOffset: count &- 4, as: UInt32.self)
    }
    for offset in 0..<count
    where left.load(fromByteOffset: offset, as: UInt8.self)
        != right.load(fromByteOffset: offset, as: UInt8.self)
    {
        return false
    }
    return true
}

extension RawSpan {
    /// Whether the `count` bytes at two offsets are equal. Returns false if either part is out of
    /// bounds.
    @inlinable @inline(__always)
    package func hasEqualBytes(_ first: Int, _ second: Int, count: Int) -> Bool {
        guard first >= 0, second >= 0, count >= 0, first &+ count <= byteCount,
            second &+ count <= byteCount
        else { return false }
        return withUnsafeBytes {
            equalBytes(
                $0.uncheckedPart(at: first, count: count),
                $0.uncheckedPart(at: second, count: count))
        }
    }
}
