import Base

/// Limits the unacknowledged bytes sent to a client according to its recent throughput.
///
/// A control packet such as PINGRESP is sent after everything that was written before it. This
/// window limits that data to 48 KiB or a few seconds at the client's own pace, whatever its
/// backlog. A fast client's window grows fivefold with each round trip.
///
/// Owned by a session. Message sizes are not stored: an acknowledgement frees the average size of
/// the in-flight messages, so the byte count is exact whenever none is in flight.
package struct SendPacer {
    /// The window of a client that has acknowledged nothing recently.
    package static let windowBytesMin = 48 << 10
    /// The window is this many times `recentBytes`.
    private static let gain = 4
    /// A period lasts 2^29 nanoseconds, about half a second.
    private static let periodShift: Int64 = 29

    private var openBytes: UInt32 = 0
    /// Acknowledged bytes, halved with each period.
    private var recentBytes: UInt32 = 0
    private var period: UInt16 = 0
    /// This many messages may be in flight regardless of their size.
    package var messagesMin = UInt16.max

    package init() {}

    package var windowBytes: Int {
        max(Self.windowBytesMin, Self.gain &* Int(recentBytes))
    }

    /// Like `windowBytes`, for a client that may have been silent for a while.
    func windowBytes(at now: Instant) -> Int {
        var pacer = self
        pacer.advance(to: now)
        return pacer.windowBytes
    }

    /// Whether one more message may be sent while `open` are unacknowledged.
    @inline(__always)
    package func hasRoom(open: Int) -> Bool { open < messagesMin || openBytes < windowBytes }

    @inline(__always)
    package mutating func recordSent(bytes: Int, now: Instant) {
        advance(to: now)
        openBytes = UInt32(clamping: Int(openBytes) &+ bytes)
    }

    /// Keeps a message that took long to write from counting as recent throughput.
    mutating func forget(bytes: Int) { openBytes -= min(openBytes, UInt32(clamping: bytes)) }

    /// Records that `count` messages were acknowledged and `open` remain in flight.
    package mutating func recordAcknowledged(_ count: Int, open: Int, now: Instant) {
        let before = period
        advance(to: now)
        let bytes = open == 0 ? Int(openBytes) : Int(openBytes) * count / (count + open)
        openBytes -= UInt32(bytes)
        // A large message that took many periods does not show a fast client.
        let periods = Int(period &- before)
        recentBytes = UInt32(
            clamping: Int(recentBytes) + (periods > 2 ? 2 * bytes / periods : bytes))
    }

    @inline(__always)
    private mutating func advance(to now: Instant) {
        let current = UInt16(truncatingIfNeeded: now.nanoseconds >> Self.periodShift)
        guard current != period else { return }
        recentBytes >>= current &- period
        period = current
    }
}
