import Base

/// How fast a client reads while its output is stalled. Part of an entry of `OutputBacklogs`.
struct ReadRate {
    private static var sampleTime: Duration { .seconds(1) }

    private var sample: (since: Instant, sent: Int)?
    /// Nil until the first sample is complete.
    private var bytesPerSecond: Int?

    /// `sent` is the total that the connection has sent. One slow sample at most halves the rate,
    /// so that a short pause does not make a fast client slow.
    mutating func record(sent: Int, now: Instant) {
        if let sample {
            guard now - sample.since >= Self.sampleTime else { return }
            let milliseconds = Int(now.nanoseconds(since: sample.since) / 1_000_000)
            let measured = max(sent - sample.sent, 0) * 1_000 / milliseconds
            bytesPerSecond = max(measured, (bytesPerSecond ?? 0) / 2)
        }
        sample = (now, sent)
    }

    /// False while the rate is unknown.
    func needsLonger(than seconds: Int, for bytes: Int) -> Bool {
        bytesPerSecond.map { $0 * seconds < bytes } ?? false
    }
}
