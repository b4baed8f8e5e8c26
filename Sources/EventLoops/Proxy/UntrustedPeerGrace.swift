import Base

/// Limits how many untrusted peers of a PROXY listener may stay connected for a moment.
///
/// A health check connects and closes without sending a byte. The loop must wait to tell it from a
/// client that bypasses the proxy. No connection limit counts these peers, so at most `countMax`
/// are admitted in each period of `time`. One per listener and loop.
struct UntrustedPeerGrace {
    /// How long a silent peer may stay.
    static let time = Duration.seconds(1)
    private static let countMax = 32

    private var periodEnd = Instant.zero
    private var count = 0

    /// Counts a peer. Returns false if it must be closed at once.
    mutating func admits(now: Instant) -> Bool {
        if now >= periodEnd { (periodEnd, count) = (now + Self.time, 0) }
        guard count < Self.countMax else { return false }
        count += 1
        return true
    }
}
