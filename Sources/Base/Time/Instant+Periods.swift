extension Instant {
    /// The first later instant that is a multiple of `period`. Periodic timers that use it fire
    /// together, and so share their wake-ups.
    package func nextMultiple(of period: Duration) -> Instant {
        let length = UInt64(period.nanoseconds)
        return Instant(nanoseconds: (nanoseconds / length + 1) * length)
    }
}
