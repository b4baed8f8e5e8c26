import Base
import Sinks

/// Chooses what a sink sends while it holds a message that gets handler errors, to tell a bad
/// device from a partial outage.
///
/// ```
///   waiting:   A1  B1  A2  C1  B2  D1
///   a round:   1.  2.      3.      4.      the oldest message of each publisher, alone
/// ```
/// A round ends early once more than `failuresMax` probes have failed, and a growing pause follows
/// it. A publisher that appears during the pause is probed at once. Owned by a `RefusalRun`, and
/// bounded by the waiting messages. Invariant: no probe passes a message of its publisher or topic.
struct PublisherProbes {
    /// One failing publisher among this many is no outage.
    static let acceptancesPerFailure = 20
    /// The most publishers that a round probes. It thus allows 256 bad devices to wait at once.
    static let probesMax = 5_120

    /// The messages before this sequence number have been probed or passed in this round.
    private var cursor: UInt64 = 0
    private var lastProbe: UInt64?
    private var probes = 0
    private var failures = 0
    private var acceptances = 0
    /// The probes of a whole round. They are counted only once more than a few have failed.
    private var candidates: Int?
    /// The failing publishers that an earlier round has found to be bad devices.
    var knownFailures = 0
    /// Those that need no further probe, and those of the messages that were passed.
    private var publishers: Set<TenantScoped> = []
    private var topics: Set<TenantScoped> = []
    private var isPausing = false
    /// Set while the destination is down or has asked for the pause.
    private(set) var mustPause = false
    /// The sequence number of the latest probe that was accepted in this round.
    private(set) var accepted: UInt64?
    /// The latest handler error of this round.
    private(set) var failure: ConnectorFailure?
    /// Whether the messages at hand have not sufficed for a verdict.
    private(set) var hasPaused = false

    /// The most failing publishers that count as bad devices. A large fleet has more than a few.
    var failuresMax: Int {
        max(SenderSurvey.fewSenders, max(acceptances, candidates ?? 0) / Self.acceptancesPerFailure)
    }

    private var hasTooManyFailures: Bool { failures > max(failuresMax, knownFailures) }

    /// Whether the round has ended before every publisher had its probe.
    var isCutShort: Bool { mustPause || hasTooManyFailures }

    /// Returns whether a new round has begun. Call it when the last pause is over.
    mutating func endPause() -> Bool {
        guard isPausing else { return false }
        self = PublisherProbes()
        hasPaused = true
        return true
    }

    mutating func pause() {
        isPausing = true
        hasPaused = true
    }

    /// Ends the round after a failure that is not a refusal.
    mutating func abandonRound() {
        isPausing = true
        mustPause = true
    }

    /// The offset of the next probe.
    mutating func next(in waiting: WaitingMessages) -> Int? {
        // The messages of bad devices collect at the head, so their probes fail before any other is
        // accepted.
        if failures > failuresMax, candidates == nil {
            var rest = self
            while rest.advance(in: waiting) != nil {}
            candidates = rest.probes
        }
        return isCutShort ? nil : advance(in: waiting)
    }

    private mutating func advance(in waiting: WaitingMessages) -> Int? {
        guard probes < Self.probesMax else { return nil }
        for offset in waiting.count(before: cursor)..<waiting.count {
            let (topic, publisher) = (waiting[offset].scopedTopic, waiting[offset].scopedPublisher)
            cursor = waiting.sequence(at: offset)
            if cursor != lastProbe, !publishers.contains(publisher), !topics.contains(topic) {
                lastProbe = cursor
                probes += 1
                return offset
            }
            publishers.insert(publisher)
            topics.insert(topic)
            cursor += 1
        }
        return nil
    }

    mutating func recordFailure(_ failure: ConnectorFailure) {
        self.failure = failure
        failures += 1
    }

    mutating func recordAcceptance(of probe: SinkMessage, sequence: UInt64) {
        publishers.insert(probe.scopedPublisher)
        accepted = sequence
        acceptances += 1
    }
}
