import Base
import Sinks

/// Tells refused messages from a destination that refuses everything.
///
/// The first few refusals in a row become dead letters. Later ones are *held*, and the sink works
/// in rounds with a growing pause between them:
///
/// ```
///   send the first held ones again ------ accepted --> the destination was at fault: resend all
///   send some of the later messages ---- accepted --> the held ones get a last try, unless
/// overtaken
/// ```
/// Owned by a `SinkMachine`, and bounded by the messages that it is given.
struct RefusalRun<Entry> {
    /// The batches that follow the first held message without a pause.
    private static var firstAttempts: Int { 16 }
    /// A destination that recovers during a round accepts a later message first. So the rounds stay
    /// short for as long as most outages last, which is about 15 s.
    private static var shortRounds: Int { 5 }
    private static var shortAttempts: Int { 2 }
    /// A later round takes a twentieth of the longest pause.
    private static var roundTime: Duration { SinkLimits.retryDelayMax / 20 }

    private let blockAfter: Int
    private var refusals = 0
    private var roundEnd = Instant.distantFuture
    private var rounds = 0
    private var attemptsLeft = Self.firstAttempts
    private(set) var held: [(entry: Entry, reason: String)] = []
    /// The held message that is the next batch. The first one may be at fault too, so each round
    /// tries one more.
    private(set) var retried: Int?

    /// With 0, nothing is held.
    init(blockAfter: Int) { self.blockAfter = blockAfter }

    /// Returns false if the message becomes a dead letter now.
    mutating func hold(_ entry: Entry, _ rejection: SendResult.Rejection) -> Bool {
        guard rejection.evidence != .certain, blockAfter > 0 else { return false }
        refusals += 1
        guard refusals > blockAfter || rejection.evidence == .doubtful || !held.isEmpty else {
            return false
        }
        held.append((entry, rejection.reason))
        return true
    }

    var isOngoing: Bool { refusals > 0 }

    /// Ends the run after a success, and returns what was held.
    mutating func end() -> [(entry: Entry, reason: String)] {
        defer { self = Self(blockAfter: blockAfter) }
        return held
    }

    /// Whether the round allows another batch of later messages.
    mutating func takeAttempt(now: Instant) -> Bool {
        attemptsLeft -= 1
        return attemptsLeft >= 0 && now < roundEnd
    }

    /// Returns the failure that explains the pause.
    mutating func endRound() -> ConnectorFailure {
        restartRound()
        let subject = refusals == 1 ? "a message was" : "\(refusals) messages in a row were"
        return ConnectorFailure(
            .configuration,
            "\(subject) refused, and none accepted since (see deadLetters.blockAfter): "
                + held[0].reason)
    }

    mutating func restartRound() { retried = held.isEmpty ? nil : 0 }

    /// A held message was refused again.
    mutating func recordRefusal(of index: Int, _ reason: String, now: Instant) {
        held[index].reason = reason
        guard index >= min(held.count - 1, rounds, Self.firstAttempts) else {
            return retried = index + 1
        }
        rounds += 1
        let roundSize = rounds <= Self.shortRounds ? Self.shortAttempts : .max
        roundEnd = now + Self.roundTime
        (retried, attemptsLeft) = (nil, roundSize)
    }

    mutating func remove(where isGone: (Entry) -> Bool) {
        held.removeAll { isGone($0.entry) }
        if let retried, retried >= held.count { restartRound() }
    }
}
