extension RawSpan {
    /// The bytes, for use while the span is borrowed. In Swift 6.2, `withUnsafeBytes` calls its
    /// closure in two places, so a closure of any size is not inlined.
    @inlinable @inline(__always)
    package var borrowedBytes: UnsafeRawBufferPointer { withUnsafeBytes { $0 } }
}

extension UnsafeRawBufferPointer {
    /// A part of the buffer, for a caller that has already checked the bounds.
    @inlinable @inline(__always)
    package func uncheckedPart(at offset: Int, count: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: baseAddress.map { $0 + offset }, count: count)
    }
}
