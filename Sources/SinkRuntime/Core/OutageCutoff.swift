import Base
import Sinks

/// Decides which messages a sink with `outageMaxAge` drops.
///
/// The cutoff advances only after the sink has failed for that long, so a slow destination loses
/// nothing through a short failure. It stays after the outage, for the messages that had not been
/// read from the queue yet.
struct OutageCutoff {
    /// Each advance costs a scan of the waiting messages.
    private static let stepMilliseconds: Int64 = 100

    private let sink: SinkDefinition
    private let ageMilliseconds: Int64
    private var time = WallTime.zero
    /// When the first failed request of the current outage was sent.
    private var outageStart: Instant?

    /// Nil for a sink that keeps its messages.
    init?(_ sink: SinkDefinition) {
        guard let age = sink.outageMaxAge else { return nil }
        self.sink = sink
        ageMilliseconds = Int64(age / .milliseconds(1))
    }

    /// `failedRequest` is when the latest request was sent, or nil unless the sink is failing.
    /// Returns whether the cutoff has moved.
    mutating func advance(failedRequest: Instant?, now: Instant, wallTime: WallTime) -> Bool {
        outageStart = failedRequest.map { outageStart ?? $0 }
        guard let outageStart, now - outageStart >= .milliseconds(ageMilliseconds) else {
            return false
        }
        let new = wallTime.shifted(byMilliseconds: -ageMilliseconds)
        guard new.lead(over: time) >= Self.stepMilliseconds else { return false }
        time = new
        return true
    }

    /// A retained message is a state, which the destination needs however old it is.
    func drops(_ message: SinkMessage) -> Bool {
        !message.retain && message.id.time < time && (!sink.outageQoS0Only || sink.hasQoS0(message))
    }
}
