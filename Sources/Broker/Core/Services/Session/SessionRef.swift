/// Identifies a session on this worker by slab index. The generation distinguishes sessions that
/// reuse the same cell.
struct SessionRef: Hashable, BitwiseCopyable, Sendable {
    var index: Int32
    var generation: UInt32
}

extension SessionRef {
    init(token: UInt64) {
        self.init(
            index: Int32(truncatingIfNeeded: token >> 32),
            generation: UInt32(truncatingIfNeeded: token))
    }

    /// The reference as one number, for timers and for messages to other workers.
    var token: UInt64 { UInt64(UInt32(bitPattern: index)) << 32 | UInt64(generation) }
}
