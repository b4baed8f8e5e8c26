import Base
import Sinks

/// Applies `Blame` to the waiting messages of a sink.
///
/// While messages are held, `ProbeRounds` looks for one that is accepted. That message ends the
/// run. It shows that the destination works, so the older ones that are still refused are at fault.
/// A destination that is half down also accepts some messages, and gives handler errors for the
/// others. After such an error, `PublisherProbes` therefore tries the other waiting publishers.
///
/// Owned by a `SinkMachine`.
struct RefusalRun {
    /// So few letters are easy to replay, if `blameRest` was wrong.
    private static let smallRestMax = 100

    /// A receiver that fails one request in ten at random does this once in a million messages,
    /// and a dead letter needs it twice.
    private static let handlerErrorsMin = 6

    /// A few bad devices look like a partial outage. After this time the oldest message is given
    /// up, so that they do not stop the sink for good.
    private static let partialOutageTimeMax = Duration.seconds(15 * 60)

    private var blame: Blame
    /// The handler errors in a row of a message that was sent alone.
    private var handlerErrors = 0
    /// Set if the latest result was a handler error that counts as a refusal.
    private var handlerError: ConnectorFailure?
    /// A broker refuses by its rules and limits, whereas a service also does so in a deployment.
    private let isBridge: Bool
    private let holdsMessages: Bool
    /// Whether the destination has accepted a later message than one that it kept refusing. Until
    /// then, a broker that closes the connection is more likely to have an outage.
    private(set) var refusesSelectively = false
    /// What `blameOlderHalf` has given up since a message was accepted.
    private var blamedBytes = 0
    /// The first of those that have used this partition, up to one more than a few.
    private var topics: [TenantScoped] = []
    private var publishers: [TenantScoped] = []
    private var failing = FailingSenders()
    /// One of these is set while messages are held.
    private var probes: ProbeRounds?
    private var publisherProbes: PublisherProbes?
    /// The first acceptance beside handler errors. It lasts until the oldest message is finished.
    private var partialOutage: (oldest: UInt64, since: Instant)?

    /// With 0, nothing is held.
    init(blockAfter: Int, isBridge: Bool = false) {
        blame = Blame(blockAfter: blockAfter)
        self.isBridge = isBridge
        holdsMessages = blockAfter > 0
    }

    var isOngoing: Bool { blame.refusals > 0 }
    var isHolding: Bool { probes != nil || publisherProbes != nil }
    /// Whether the messages at hand have not sufficed to end the run.
    var hasPaused: Bool { (probes?.hasPaused ?? publisherProbes?.hasPaused) == true }

    /// Turns the failure of a single message into its refusal, if it may be one. A handler error
    /// must repeat first, except in a probe, which is only held.
    mutating func interpret(_ result: SendResult, of count: Int) -> SendResult {
        let errors = exchange(&handlerErrors, with: 0) + 1
        handlerError = nil
        guard count == 1, result.handled == 0, let failure = result.failure else { return result }
        func refusal(_ evidence: Blame.Evidence) -> SendResult {
            SendResult(handled: 1, rejections: [.init(offset: 0, reason: failure.reason, evidence)])
        }
        if failure.kind == .message { return refusal(.refused) }
        // Without holding, an outage would turn every message into a dead letter.
        guard failure.isHandlerError, holdsMessages else { return result }
        guard errors >= Self.handlerErrorsMin || isHolding else {
            handlerErrors = errors
            return result
        }
        handlerError = failure
        return refusal(.doubtful)
    }

    /// Whether the oldest message is being repeated, to see if its handler error is by chance.
    var isRepeating: Bool { handlerErrors > 0 }

    /// Returns false if the message becomes a dead letter now.
    mutating func holds(
        _ rejection: SendResult.Rejection, at offset: Int, in waiting: WaitingMessages,
        now: Instant
    ) -> Bool {
        let isExpected = rejection.evidence == .suspicious && refusesSelectively
        let evidence = isExpected ? .refused : rejection.evidence
        let isRepeat = waiting[note: offset].refusal != nil
        var sequence = waiting.sequence(at: offset)
        if let handlerError {
            // The verdict on a held message must outlast its repetitions, however slow they are.
            if !isHolding, !isRepeat { failing.forgetOld(now: now) }
            publisherProbes?.recordFailure(handlerError)
            failing.recordFailure(at: offset, in: waiting, now: now)
            // A later message that was accepted says nothing about a sender that is new to this.
            if !failing.isAtFault(for: waiting[offset]) { sequence = .max }
        }
        let verdict = blame.recordRefusal(of: sequence, evidence, isRepeat: isRepeat)
        guard verdict == .held else {
            if isRepeat { recordSelectiveRefusal() }
            return false
        }
        if handlerError != nil {
            // Rounds that may overtake would make dead letters at the end of an outage.
            probes = nil
            if publisherProbes == nil { publisherProbes = PublisherProbes() }
        } else if !isHolding {
            probes = ProbeRounds(
                isRefusalLasting: isBridge && evidence == .refused, overtaking(after: evidence))
        }
        return true
    }

    /// Call it for a held message, once the finished messages of its batch are removed.
    mutating func recordHeld(at offset: Int, in waiting: WaitingMessages) {
        probes?.recordRefusal(at: offset, in: waiting)
    }

    /// Returns nil if the sink pauses, or if the run has ended. `isDue` says that the last pause is
    /// over.
    mutating func nextProbe(in waiting: WaitingMessages, isDue: Bool, now: Instant)
        -> ProbeRounds.Probe?
    {
        guard publisherProbes != nil else {
            return probes?.next(in: waiting, isDue: isDue, now: now)
        }
        if isDue, publisherProbes?.endPause() == true { failing.forgetOld(now: now) }
        publisherProbes?.knownFailures = failing.countAtFault
        // In a large fleet, a whole round for each bad message would slow all other devices.
        let isKnown = publisherProbes?.accepted != nil && failing.areAllAtFault
        if !isKnown, let offset = publisherProbes?.next(in: waiting) {
            return .single(offset: offset)
        }
        if let round = publisherProbes, let accepted = round.accepted,
            isKnown && !round.mustPause || !round.isCutShort && failing.count <= round.failuresMax
        {
            failing.blameAll()
            end(blamingBefore: accepted)
        } else if waiting.count > 0 {
            reviewPartialOutage(of: waiting, now: now)
        }
        publisherProbes?.pause()
        return nil
    }

    private mutating func reviewPartialOutage(of waiting: WaitingMessages, now: Instant) {
        let oldest = waiting.sequence(at: 0)
        if partialOutage?.oldest != oldest {
            partialOutage = publisherProbes?.accepted == nil ? nil : (oldest, now)
        }
        guard let since = partialOutage?.since, now - since >= Self.partialOutageTimeMax else {
            return
        }
        failing.blame(senderOf: waiting[0])
        end(blamingBefore: oldest + 1)
    }

    /// Ends the round after a failure that is not a refusal.
    mutating func abandonRound() {
        probes?.abandonRound()
        publisherProbes?.abandonRound()
    }

    /// `offsets` ascend.
    mutating func recordAcceptance(
        of offsets: some BidirectionalCollection<Int>, in waiting: WaitingMessages
    ) {
        guard let last = offsets.last else { return }
        if !failing.isEmpty {
            for offset in offsets { failing.recordAcceptance(of: waiting[offset]) }
        }
        let sequence = waiting.sequence(at: last)
        guard publisherProbes != nil, last > 0 else { return end(blamingBefore: sequence) }
        publisherProbes?.recordAcceptance(of: waiting[last], sequence: sequence)
    }

    /// Call it when a message that was held becomes a dead letter.
    mutating func recordSelectiveRefusal() { refusesSelectively = true }

    private func overtaking(after evidence: Blame.Evidence) -> ProbeRounds.Overtaking {
        guard isBridge, evidence != .refused else { return .always }
        return evidence == .suspicious || refusesSelectively ? .once : .onceAfterShortRounds
    }

    /// Until the next call, refused messages before `sequence` become dead letters at once.
    private mutating func end(blamingBefore sequence: UInt64) {
        blame.recordAcceptance(blamingBefore: sequence)
        blamedBytes = 0
        stopHolding()
    }

    mutating func stopHolding(blamingBefore sequence: UInt64? = nil) {
        blame.stopHolding(blamingBefore: sequence)
        probes = nil
        publisherProbes = nil
    }

    mutating func recordSender(of message: SinkMessage) {
        if topics.count <= SenderSurvey.fewSenders, !topics.contains(message.scopedTopic) {
            topics.append(message.scopedTopic)
        }
        if publishers.count <= SenderSurvey.fewSenders,
            !publishers.contains(message.scopedPublisher)
        {
            publishers.append(message.scopedPublisher)
        }
    }

    /// The last resort when a few senders fill all that can be read, and so keep known others out.
    /// An outage can look the same, so it gives up too little to fill the dead letters.
    mutating func blameOlderHalf(of waiting: WaitingMessages) -> Bool {
        guard let refused = probes?.longRefused, blamedBytes < SinkLimits.searchBytes,
            refused.publishers <= SenderSurvey.fewSenders,
            topics.count > refused.topics || publishers.count > refused.publishers
        else { return false }
        blamedBytes += max(waiting.byteCount, waiting.count * SinkLimits.bytesPerMessage) / 2
        stopHolding(blamingBefore: waiting.sequence(at: waiting.count / 2) + 1)
        return true
    }

    /// For the rest of a sink's old source, which no later message may follow as evidence. Very
    /// many
    /// refusals of many senders suggest a fault of the destination, and stay held.
    mutating func blameRest(_ waiting: WaitingMessages) -> Bool {
        guard let refused = probes?.longRefused, blamedBytes < SinkLimits.searchBytes,
            refused.publishers <= SenderSurvey.fewSenders || waiting.count <= Self.smallRestMax
        else { return false }
        blamedBytes += max(waiting.byteCount, waiting.count * SinkLimits.bytesPerMessage)
        stopHolding(blamingBefore: waiting.sequence(at: waiting.count - 1) + 1)
        return true
    }

    /// Explains a pause.
    func failure(_ reason: String) -> ConnectorFailure {
        if let failure = handlerError ?? publisherProbes?.failure { return failure }
        let refusals = blame.refusals
        let subject = refusals == 1 ? "a message was" : "\(refusals) messages in a row were"
        return ConnectorFailure(
            .configuration,
            "\(subject) refused, and none accepted since (see deadLetters.blockAfter): " + reason)
    }
}
