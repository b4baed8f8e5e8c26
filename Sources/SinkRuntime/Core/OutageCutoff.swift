import Base
import Sinks

/// Decides which messages a sink with `outageMaxAge` drops.
///
/// The cutoff advances only while the sink fails, so a slow destination loses nothing. It stays
/// after the outage, for the messages that had not been read from the queue yet.
struct OutageCutoff {
    /// Each advance costs a scan of the waiting messages.
    private static let stepMilliseconds: Int64 = 100

    private let sink: SinkDefinition
    private let ageMilliseconds: Int64
    private var time = WallTime.zero

    /// Nil for a sink that keeps its messages.
    init?(_ sink: SinkDefinition) {
        guard let age = sink.outageMaxAge else { return nil }
        self.sink = sink
        ageMilliseconds = Int64(age / .milliseconds(1))
    }

    /// Returns whether the cutoff has moved.
    mutating func advance(failingAt now: WallTime) -> Bool {
        let new = now.shifted(byMilliseconds: -ageMilliseconds)
        guard new.lead(over: time) >= Self.stepMilliseconds else { return false }
        time = new
        return true
    }

    /// A retained message is a state, which the destination needs however old it is.
    func drops(_ message: SinkMessage) -> Bool {
        !message.retain && message.id.time < time && (!sink.outageQoS0Only || sink.hasQoS0(message))
    }
}
