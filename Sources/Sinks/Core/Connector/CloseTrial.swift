import Base

/// Tells a broker that refuses a message by closing the connection from a link that breaks.
///
/// The connector sends the message alone, on one new connection after another. The message is
/// refused if all of them are closed in response. Before the last attempt, the connection must
/// survive twice as long as the others did. A link that breaks after some time fails that test.
///
/// A value of constant size, owned by the connector's thread.
package struct CloseTrial {
    /// The closes that make a refusal, and the pause after each.
    private typealias Standard = (closes: Int, pause: Duration)

    /// The pauses outlast a limit on the messages in one second.
    private static let usual: Standard = (4, .milliseconds(500))
    /// For `refusalMemory` after a refusal, so that many refused messages delay the others little.
    private static let afterRefusal: Standard = (3, .zero)
    /// Once a trial has met a close that its message did not cause, until the next refusal.
    private static let afterBreak: Standard = (20, .milliseconds(100))
    private static let refusalMemory = Duration.seconds(60)

    private var standard = usual
    private var hasBroken = false
    private var refusedAt: Instant?
    /// The message on trial, its closes, and the longest time that one of them took.
    private var position: UInt64 = 0
    private var closes = 0
    private var longest = Duration.zero
    /// The size of the largest accepted message in bytes, or 0.
    private var largestAccepted = 0

    package init() {}

    package var isOngoing: Bool { closes > 0 }

    /// How long to wait before the next connection.
    package var pause: Duration { isOngoing ? standard.pause : .zero }

    /// How long that connection must survive before the message is sent.
    package var idleTime: Duration { closes == standard.closes - 1 ? longest * 2 : .zero }

    /// Records a close that came `time` after the start of an attempt with only this message.
    /// Returns nil unless the message now counts as refused.
    package mutating func recordClose(at message: SinkMessage, after time: Duration, now: Instant)
        -> Blame.Evidence?
    {
        if !isOngoing || message.position != position { begin(message.position, now: now) }
        if idleTime == .zero { longest = max(longest, time) }
        closes += 1
        guard closes >= standard.closes else { return nil }
        closes = 0
        hasBroken = false
        refusedAt = now
        // A broker with a wrong access rule closes at every message. An unusual size is a likelier
        // cause.
        let isLarge = largestAccepted > 0 && Self.size(of: message) > 2 * largestAccepted
        return isLarge ? .suspicious : .doubtful
    }

    /// Records that a connection has ended before the message was sent on it.
    package mutating func recordBreak() {
        guard isOngoing else { return }
        // Otherwise the message would never be sent again over a link that is always that brief.
        if idleTime > .zero { closes = 0 }
        hasBroken = true
        standard = Self.afterBreak
    }

    /// Call it when any message is finished, with those that the broker has accepted.
    package mutating func end(accepting messages: ArraySlice<SinkMessage>) {
        for index in messages.indices {
            largestAccepted = max(largestAccepted, Self.size(of: messages[index]))
        }
        if isOngoing, messages.first?.position == position { hasBroken = true }
        closes = 0
    }

    /// Omits the properties, which MQTT 3.1.1 does not carry.
    private static func size(of message: SinkMessage) -> Int {
        message.topic.count + message.payload.count
    }

    private mutating func begin(_ position: UInt64, now: Instant) {
        self.position = position
        closes = 0
        longest = .zero
        let isRefusing = refusedAt.map { now - $0 < Self.refusalMemory } ?? false
        standard = hasBroken ? Self.afterBreak : isRefusing ? Self.afterRefusal : Self.usual
    }
}
