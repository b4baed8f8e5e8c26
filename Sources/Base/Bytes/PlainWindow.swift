/// Tracks the layout of a buffer that is decoded in place: decoded (plain) bytes first, then a gap
/// left by decoding, then raw bytes that are not decoded yet.
///
/// ```
///   | plain | gap | raw |        decoding moves payload from raw down to the end of plain
/// ```
/// Used for the transport protocols below MQTT (WebSocket frames, TLS records). The buffer belongs
/// to a connection, which keeps unconsumed bytes and delivers them again with later input. Bytes
/// can only be consumed from the front.
///
/// To close the gap, leftover plain bytes (the start of a packet) are moved up to the raw bytes.
/// This happens only once the gap is large relative to the plain bytes. The total copying is
/// therefore a bounded multiple of the bytes received, however small the pieces are.
@usableFromInline
package struct PlainWindow: Equatable, Sendable {
    /// Plain bytes at the front of the buffer.
    @usableFromInline
    package var plain: UInt32 = 0
    /// The number of discarded bytes between the plain and the raw bytes.
    @usableFromInline
    package var gap: UInt32 = 0

    @inlinable
    package init() {}

    /// Where the raw bytes begin.
    @inlinable
    package var rawStart: Int { Int(plain) &+ Int(gap) }

    /// The most bytes that a buffer with `plain` plain and `raw` raw bytes can occupy, including
    /// the gap. A connection must be allowed to buffer this many.
    @usableFromInline
    package static func keptBytesMax(plain: Int, raw: Int) -> Int { plain + plain / 4 + raw }

    /// Records that `count` raw bytes became plain and that `dropped` further raw bytes were
    /// discarded.
    @inlinable
    package mutating func grow(_ count: Int, dropping dropped: Int) {
        plain &+= UInt32(truncatingIfNeeded: count)
        gap &+= UInt32(truncatingIfNeeded: dropped)
    }

    /// Records that the reader consumed `consumed` plain bytes. Returns how many bytes to drop from
    /// the front of the buffer: the consumed bytes, plus the gap if it was closed.
    @inlinable
    package mutating func settle(
        _ buffer: UnsafeMutableRawBufferPointer, consumed: Int
    ) -> Int {
        invariant(
            consumed >= 0 && consumed <= Int(plain) && rawStart <= buffer.count,
            "cannot consume \(consumed) bytes of \(self) in a \(buffer.count)-byte buffer")
        plain &-= UInt32(truncatingIfNeeded: consumed)
        guard gap > 0, plain &>> 2 <= gap, let base = buffer.baseAddress else { return consumed }
        let front = base + consumed
        (front + Int(gap)).copyMemory(from: front, byteCount: Int(plain))
        defer { gap = 0 }
        return consumed &+ Int(gap)
    }
}
