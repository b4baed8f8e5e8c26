import Base

/// How long a sign that a client needs low latency stays in effect: twice as long as such signs
/// have kept coming, within `lengthMin` and `lengthMax`.
///
/// One burst therefore costs the other clients little, and a client that always needs low latency
/// is rarely slowed to find that out again.
package struct GrowingHold {
    package static var lengthMin: Duration { .milliseconds(500) }
    package static var lengthMax: Duration { .seconds(10) }

    /// The first sign of the series. A series ends if a hold is followed by as long without a sign.
    private var since = Instant.zero
    package private(set) var end = Instant.zero
    private(set) var length = Duration.zero

    package init() {}

    func isOn(at now: Instant) -> Bool { now < end }

    package mutating func recordSign(at now: Instant) {
        if now > end + length { since = now }
        length = min(max((now - since) * 2, Self.lengthMin), Self.lengthMax)
        end = now + length
    }
}
