import Base

/// Chooses what a sink sends while it holds refused messages, in search of one that is accepted.
///
/// ```
///   waiting:  | held: all refused | not tried yet                               |
///   a round:    1. the oldest       3. the next     2. the first of other topics
/// ```
/// A growing pause separates the rounds. A message of another sender does not wait for its end.
/// Each round starts with the oldest message, so that a destination that has recovered gets
/// everything in order. Owned by a `RefusalRun`.
struct ProbeRounds {
    /// What to send.
    enum Probe {
        case single(offset: Int)
        case batch(offset: Int)
    }

    /// When a probe may be a later message of a held one's topic. If it is accepted, the held one
    /// becomes a dead letter, even if an outage has just ended. After `throttledRounds`, any may.
    enum Overtaking {
        case always
        /// Until a second message is refused, which suggests an outage or a rate limit.
        case once
        case onceAfterShortRounds
    }

    /// The attempts that remain in a round.
    private struct Round {
        var oldest = 0..<1
        var newTenants = SenderSurvey.manySenders
        var newPublishers = SenderSurvey.manySenders
        var knownPublishers = SenderSurvey.manySenders
        var batches = 0
        /// Set at the first of the batches.
        var deadline: Instant?
    }

    /// The batches that follow the first held message at once. They pass a short burst in order.
    private static let firstBatches = 16
    /// The same for refusals that seldom end by themselves. A recovery among these is unlikely.
    private static let firstBatchesIfLasting = 256
    /// The oldest message may be at fault too, so each round retries one more, up to this number.
    private static let oldestMax = 16
    /// A destination that recovers during a round accepts a later message first. So the rounds stay
    /// short for as long as most outages last, which is about 15 s.
    private static let shortRounds = 5
    private static let shortBatches = 2
    /// These take about a minute, which outlasts the period of most rate limits.
    private static let throttledRounds = 7
    /// A later round takes a twentieth of the longest pause.
    private static let roundTime = SinkLimits.retryDelayMax / 20

    private let overtaking: Overtaking
    /// The sequence numbers of the first two refused messages.
    private var firstRefused: Set<UInt64> = []
    private var survey = SenderSurvey()
    /// Nil during a pause.
    private var round: Round?
    /// The rounds that have followed a pause.
    private var rounds = 0
    /// Set while the destination is down or has asked for the pause.
    private var mustPause = false
    /// The messages before this sequence number are held.
    private var heldEnd: UInt64 = 0
    /// Whether the messages at hand have not sufficed to find an accepted one.
    private(set) var hasPaused = false

    init(isRefusalLasting: Bool, _ overtaking: Overtaking) {
        self.overtaking = overtaking
        round = Round(
            oldest: 0..<0, newTenants: 0, newPublishers: 0, knownPublishers: 0,
            batches: isRefusalLasting ? Self.firstBatchesIfLasting : Self.firstBatches)
    }

    /// The senders of the waiting messages, once their refusals have outlasted most outages.
    var longRefused: (topics: Int, publishers: Int)? {
        rounds > Self.shortRounds && !mustPause ? survey.counts : nil
    }

    mutating func recordRefusal(at offset: Int, in waiting: WaitingMessages) {
        if firstRefused.count < 2 { firstRefused.insert(waiting.sequence(at: offset)) }
        if offset == waiting.count(before: heldEnd) { heldEnd = waiting.sequence(at: offset) + 1 }
    }

    /// Ends the round after a failure that is not a refusal.
    mutating func abandonRound() {
        round = nil
        mustPause = true
    }

    /// Returns nil if the sink pauses. `isDue` says that the last pause is over.
    mutating func next(in waiting: WaitingMessages, isDue: Bool, now: Instant) -> Probe? {
        let held = waiting.count(before: heldEnd)
        if round == nil, isDue { beginRound(waiting, held: held) }
        if let probe = continueRound(waiting, held: held, now: now) { return probe }
        survey.update(waiting, held: held)
        let isUrgent =
            survey.ofNewTenants.isUrgent || survey.ofNewPublishers.isUrgent
            || survey.ofKnownPublishers.isUrgent
            || mayOvertake && held < waiting.count(before: survey.urgentEnd)
        guard isUrgent, !mustPause else {
            round = nil
            hasPaused = true
            return nil
        }
        round = Round()
        return continueRound(waiting, held: held, now: now)
    }

    private var mayOvertake: Bool {
        if overtaking == .always || rounds > Self.throttledRounds { return true }
        return firstRefused.count < 2 && (overtaking == .once || rounds > Self.shortRounds)
    }

    private func maySend(_ offset: Int, of waiting: WaitingMessages) -> Bool {
        let topic = waiting[offset].scopedTopic
        return mayOvertake || !(0..<offset).contains { waiting[$0].scopedTopic == topic }
    }

    private mutating func beginRound(_ waiting: WaitingMessages, held: Int) {
        rounds += 1
        mustPause = false
        // A probe may have been refused only because of an outage, so all are tried again.
        if survey.isExhausted { survey = SenderSurvey() }
        survey.update(waiting, held: held)
        round = Round(
            oldest: 0..<min(rounds, Self.oldestMax),
            batches: rounds <= Self.shortRounds ? Self.shortBatches : .max)
    }

    private mutating func continueRound(_ waiting: WaitingMessages, held: Int, now: Instant)
        -> Probe?
    {
        guard var left = round else { return nil }
        defer { round = left }
        while let offset = left.oldest.popFirst(), offset < max(held, 1) {
            if maySend(offset, of: waiting) { return .single(offset: offset) }
        }
        left.oldest = 0..<0
        if left.newTenants > 0, let offset = survey.ofNewTenants.take(from: waiting) {
            left.newTenants -= 1
            return .single(offset: offset)
        }
        while left.newPublishers > 0, let offset = survey.ofNewPublishers.take(from: waiting) {
            guard maySend(offset, of: waiting) else { continue }
            left.newPublishers -= 1
            return .single(offset: offset)
        }
        while left.knownPublishers > 0, let offset = survey.ofKnownPublishers.take(from: waiting) {
            guard maySend(offset, of: waiting) else { continue }
            left.knownPublishers -= 1
            return .single(offset: offset)
        }
        guard held < waiting.count, maySend(held, of: waiting) else { return nil }
        let next: Probe = mayOvertake ? .batch(offset: held) : .single(offset: held)
        if waiting.sequence(at: held) < survey.urgentEnd { return next }
        let deadline = left.deadline ?? now + Self.roundTime
        guard left.batches > 0, now < deadline else { return nil }
        left.deadline = deadline
        left.batches -= 1
        return next
    }
}
