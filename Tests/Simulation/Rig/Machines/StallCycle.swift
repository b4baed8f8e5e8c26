import Base

/// Stalls that recur: from `start` on, each `period` begins with a stall of `length`.
struct StallCycle {
    let start: Instant
    let length: Duration
    let period: Duration

    /// The end of the stall in which `time` lies, or nil if it lies in none.
    func end(ofStallAt time: Instant) -> Instant? {
        guard time >= start else { return nil }
        let passed = Int64(time.nanoseconds(since: start)) % period.nanoseconds
        return passed < length.nanoseconds ? time + .nanoseconds(length.nanoseconds - passed) : nil
    }
}
