import Base

/// Divides a loop's time between TLS handshakes and connected clients.
///
/// ```
///   few messages:   | handshakes | message | reply | handshakes | handshakes | message | ...
///   saturated:      | messages ........ | handshakes ...... | messages ........ | ...
/// ```
/// Handshakes run in slices, at most one per turn. After a slice, turns that have other input go
/// first for `sliceMin`, and for at least one turn, so that the reply to a packet does not wait for
/// a second slice. On a saturated loop, every second turn thus has a slice. It is about as long as
/// the other work of two turns, so that neither side starves.
///
/// Owned by one loop. A slice ends with the first handshake step that completes after its time.
struct HandshakeBudget {
    private static let sliceMin = Duration.milliseconds(1)
    private static let sliceMax = Duration.milliseconds(10)

    private var lastSliceEnd = Instant.zero
    /// Whether a slice has run since the previous call of `sliceEnd`.
    private var followsSlice = false
    /// The `inputs` of the previous call of `sliceEnd`.
    private var lastInputs: UInt64 = 0

    /// Returns when this turn's slice must end, or nil if the turn has none. `inputs` is the number
    /// of reads and mail blocks that the loop has handled since it started.
    mutating func sliceEnd(turnStart: Instant, now: Instant, inputs: UInt64) -> Instant? {
        defer { (lastInputs, followsSlice) = (inputs, false) }
        if inputs != lastInputs, followsSlice || now < lastSliceEnd + Self.sliceMin { return nil }
        // Multiplying a `Duration` runs unspecialized generic code.
        let spent = now - turnStart
        return now + min(max(spent + spent, Self.sliceMin), Self.sliceMax)
    }

    mutating func recordSlice(endedAt now: Instant) { (lastSliceEnd, followsSlice) = (now, true) }
}
