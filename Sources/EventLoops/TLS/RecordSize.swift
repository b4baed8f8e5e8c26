import Base

/// The most plaintext that one connection puts into a TLS record.
///
/// Many embedded TLS libraries drop a connection at a record above 2 or 4 KiB, and do not say so in
/// their handshake. Small records cost CPU time, which matters only at high rates. An adaptive
/// connection therefore starts with small records, and changes to full ones for good once it has
/// taken more than a small device could: `surplusBytesMin` on top of `deviceBytesPerSecond`.
///
/// The size of a burst proves nothing, because a sleeping device's queue is a burst too. Records
/// ignore packet boundaries: one for each packet would multiply the cost of a fan-out.
package struct RecordSize: Hashable, Sendable {
    /// A record of this size fits into one TCP segment on Ethernet.
    private static var smallBytes: UInt16 { 1_400 }
    /// More than a microcontroller or a cellular modem decrypts.
    private static var deviceBytesPerSecond: Int { 1 << 20 }
    /// More than the socket buffers of the node and a proxy hold, so the peer has really read it.
    private static var surplusBytesMin: Int { 16 << 20 }

    package static var full: RecordSize { RecordSize(fixed: RecordSuite.plaintextBytesMax) }
    package static var adaptive: RecordSize {
        var size = RecordSize(fixed: Int(smallBytes))
        size.adapts = true
        return size
    }

    /// When a small device would have read all output so far.
    private var readAt = Instant.zero
    private var limit: UInt16
    private var adapts = false

    package init(fixed bytes: Int) { limit = UInt16(bytes) }

    package var bytes: Int { Int(limit) }

    /// Records that `count` bytes have been encrypted for the peer.
    package mutating func record(_ count: Int, now: Instant) {
        guard adapts else { return }
        readAt = max(readAt, now)
        readAt.nanoseconds += Self.readingNanoseconds(count)
        let lag = readAt.nanoseconds(since: now)
        if lag > Self.readingNanoseconds(Self.surplusBytesMin) { self = .full }
    }

    private static func readingNanoseconds(_ count: Int) -> UInt64 {
        UInt64(count * (1_000_000_000 / deviceBytesPerSecond))
    }
}
