import Sinks

/// Tells refused messages from a destination that refuses everything.
///
/// The first few refusals in a row become dead letters. Later ones are *held*, and the sink works
/// in rounds with a growing pause between them:
///
/// ```
///   send the first held message again -- accepted --> the destination was at fault: resend all
///   send some of the later messages ---- accepted --> the held ones were at fault: dead letters
/// ```
/// Owned by a `SinkMachine`, and bounded by the messages that it is given.
struct RefusalRun<Entry> {
    /// The batches that follow the first held message without a pause, and the most in one round.
    private static var firstAttempts: Int { 16 }
    private static var attemptsMax: Int { 512 }

    private let blockAfter: Int
    private var refusals = 0
    private var roundSize = Self.firstAttempts / 4
    private var attemptsLeft = Self.firstAttempts
    private(set) var held: [(entry: Entry, reason: String)] = []
    /// Whether the next batch is the first held message.
    private(set) var isRetrying = false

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
    mutating func takeAttempt() -> Bool {
        attemptsLeft -= 1
        return attemptsLeft >= 0
    }

    /// Returns the failure that explains the pause.
    mutating func endRound() -> ConnectorFailure {
        isRetrying = true
        let subject = refusals == 1 ? "a message was" : "\(refusals) messages in a row were"
        return ConnectorFailure(
            .configuration, "\(subject) refused, and none accepted since: \(held[0].reason)")
    }

    /// The first held message was refused again.
    mutating func beginRound(_ reason: String) {
        roundSize = min(2 * roundSize, Self.attemptsMax)
        (isRetrying, attemptsLeft, held[0].reason) = (false, roundSize, reason)
    }

    mutating func remove(where isGone: (Entry) -> Bool) {
        held.removeAll { isGone($0.entry) }
        if held.isEmpty { isRetrying = false }
    }
}
