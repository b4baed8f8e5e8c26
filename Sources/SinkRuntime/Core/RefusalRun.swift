import Base
import Sinks

/// Tells refused messages from a destination that refuses everything.
///
/// The first few refusals in a row become dead letters. Later ones are *held*: they go on waiting,
/// while `ProbeRounds` looks for a message that is accepted. That message ends the run. It shows
/// that the destination works, so the older ones that are still refused are at fault themselves.
///
/// Owned by a `SinkMachine`.
struct RefusalRun {
    private let blockAfter: Int
    private var refusals = 0
    /// A refused message before this sequence number is at fault.
    private var blamedEnd: UInt64 = 0
    /// What `blameOlderHalf` has given up since a message was accepted.
    private var blamedBytes = 0
    /// The first of those that have used this partition, up to one more than a few.
    private var topics: [[UInt8]] = []
    private var publishers: [[UInt8]] = []
    /// Set while messages are held.
    var probes: ProbeRounds?

    /// With 0, nothing is held.
    init(blockAfter: Int) { self.blockAfter = blockAfter }

    var isOngoing: Bool { refusals > 0 }

    /// Returns false if the message becomes a dead letter now.
    mutating func holds(
        _ rejection: SendResult.Rejection, at offset: Int, in waiting: WaitingMessages
    ) -> Bool {
        guard rejection.evidence != .certain, blockAfter > 0 else { return false }
        if waiting[note: offset].refusal == nil || probes == nil { refusals += 1 }
        guard probes == nil else { return true }
        guard waiting.sequence(at: offset) >= blamedEnd,
            refusals > blockAfter || rejection.evidence == .doubtful
        else { return false }
        probes = ProbeRounds()
        return true
    }

    /// Until the next call, refused messages before `sequence` become dead letters at once.
    mutating func end(blamingBefore sequence: UInt64) {
        refusals = 0
        blamedBytes = 0
        blamedEnd = sequence
        probes = nil
    }

    mutating func recordSender(of message: SinkMessage) {
        if topics.count <= SenderSurvey.fewSenders, !topics.contains(message.topic) {
            topics.append(message.topic)
        }
        if publishers.count <= SenderSurvey.fewSenders, !publishers.contains(message.clientID) {
            publishers.append(message.clientID)
        }
    }

    /// The last resort when a few senders fill all that can be read, and so keep known others out.
    /// An outage can look the same, so it gives up too little to fill the dead letters.
    mutating func blameOlderHalf(of waiting: WaitingMessages) -> Bool {
        guard let refused = probes?.longRefused, blamedBytes < SinkLimits.searchBytes,
            refused.publishers <= SenderSurvey.fewSenders,
            topics.count > refused.topics || publishers.count > refused.publishers
        else { return false }
        blamedBytes += max(waiting.byteCount, waiting.count * SinkLimits.searchBytesPerMessage) / 2
        blamedEnd = waiting.sequence(at: waiting.count / 2) + 1
        probes = nil
        return true
    }

    /// Explains a pause.
    func failure(_ reason: String) -> ConnectorFailure {
        let subject = refusals == 1 ? "a message was" : "\(refusals) messages in a row were"
        return ConnectorFailure(
            .configuration,
            "\(subject) refused, and none accepted since (see deadLetters.blockAfter): " + reason)
    }
}
