import Base

/// The replays of one SUBSCRIBE whose topics are in one range, while a `RetainProbe` finds out
/// which of them have anything to send. Only those become a `ReplayTask`.
///
/// Owned by the session's entry in `ReplayTable`. It keeps the connection's input paused.
final class ReplayProbe {
    /// A probe delays the messages that exist by one round trip, which pays only for many topics.
    static var topicsMin: Int { 8 }
    /// A query is repeated whole. Larger ones would crowd a slow link.
    static var bytesMax: Int { 256 << 10 }
    /// The bytes of a probe that count as one query in its tenant's window.
    static var bytesPerQuery: Int { 4 << 10 }

    let holder: SubscribeTask
    let entries: [SubscribeTask.Entry]
    /// The ascending positions in `entries` of the filters that are probed.
    let positions: [Int]
    /// The message time of the SUBACK.
    let startedAt: WallTime

    init(
        _ holder: SubscribeTask, _ entries: [SubscribeTask.Entry], positions: [Int], now: WallTime
    ) {
        self.holder = holder
        self.entries = entries
        self.positions = positions
        startedAt = now
    }
}
