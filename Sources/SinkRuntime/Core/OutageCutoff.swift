import Base
import Sinks

/// Decides which messages a sink with `outageMaxAge` drops.
///
/// The cutoff follows the attempts that found the destination unreachable, and not the clock: the
/// destination may return during a pause. It advances only once those attempts span the age, so a
/// slow destination loses nothing through a short failure. It stays after the outage, for the
/// messages that had not been read from the queue yet.
struct OutageCutoff {
    /// Each advance costs a scan of the waiting messages.
    private static let stepMilliseconds: Int64 = 100
    /// Another node has stamped the message, and its cluster time may lag a little.
    private static let clockMargin = Duration.milliseconds(100)
    /// A message can outlive its age by one pause, so a pause is at most this part of the age.
    private static let attemptsPerAge = 3

    private let sink: SinkDefinition
    private let age: Duration
    private var time = WallTime.zero
    /// From when and until when the destination is known to be unreachable.
    private var outage: (start: Instant, end: Instant)?
    /// The instant from which `time` was last derived.
    private var derivedFrom = Instant.zero
    /// The time of the newest message that an outage may drop.
    private var newest = WallTime.zero

    /// Nil for a sink that keeps its messages.
    init?(_ sink: SinkDefinition) {
        guard let age = sink.outageMaxAge else { return nil }
        self.sink = sink
        self.age = age
    }

    /// When to try the destination again at the latest. Nil if the result would drop nothing.
    var nextAttempt: Instant? {
        guard let outage, newest > time else { return nil }
        return outage.end + max(age / Self.attemptsPerAge, SinkLimits.retryDelayMin)
    }

    mutating func recordWaiting(_ message: SinkMessage) {
        if message.id.time > newest, applies(to: message) { newest = message.id.time }
    }

    mutating func record(_ result: SendResult, sentAt: Instant, now: Instant) {
        guard result.outcome == .unreachable else { return outage = nil }
        // A timeout shows that the destination was silent until now. With Retry-After, the
        // destination itself says how long the outage lasts.
        var end = result.failure?.suspect == .size ? now : sentAt
        if let asked = result.failure?.retryAfter {
            end = now + min(asked, SinkLimits.retryAfterMax)
        }
        outage = (result.handled > 0 ? sentAt : outage?.start ?? sentAt, end)
    }

    mutating func extendOutage(until now: Instant) {
        outage = outage.map { ($0.start, max($0.end, now)) }
    }

    /// Returns whether the cutoff has moved.
    mutating func advance(now: Instant, wallTime: WallTime) -> Bool {
        guard let outage else { return false }
        let known = min(outage.end, now)
        guard known > derivedFrom, known >= outage.start + age else { return false }
        derivedFrom = known
        let lag: Duration = (now - known) + age + Self.clockMargin
        let new = wallTime.shifted(byMilliseconds: -Int64(lag / .milliseconds(1)))
        guard new.lead(over: time) >= Self.stepMilliseconds else { return false }
        time = new
        return true
    }

    func drops(_ message: SinkMessage) -> Bool { message.id.time < time && applies(to: message) }

    /// A retained message is a state, which the destination needs however old it is.
    private func applies(to message: SinkMessage) -> Bool {
        !message.retain && (!sink.outageQoS0Only || sink.hasQoS0(message))
    }
}
