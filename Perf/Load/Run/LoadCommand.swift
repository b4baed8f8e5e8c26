import Base

/// A command from the main thread to every loop.
enum LoadCommand: Sendable {
    /// Opens the group's clients that are not open, at `perSecond` over all loops, or immediately
    /// if that is 0. With `forgets`, the clients start clean sessions and subscribe to nothing,
    /// which deletes their persistent sessions.
    case open(group: Int, perSecond: Double, start: Instant, forgets: Bool)
    case publish(group: Int, PublishRound)
    /// Stops the publishers. Messages in flight may still be acknowledged.
    case pause(group: Int)
    /// Records the latencies of messages whose intended time is in this interval.
    case measure(from: Instant, until: Instant)
    /// Hands over the latencies recorded since the last sample.
    case sample
    /// Closes the group's connections, with DISCONNECT or abruptly without it.
    case close(group: Int, isAbrupt: Bool)
    /// Changes the rate of a group's open loop, or starts it.
    case pace(group: Int, perSecond: Double, from: Instant)
    /// Acts on the clients of a group whose indices are in `clients`.
    case direct(ClientAction, group: Int, clients: Range<Int>, perSecond: Double)
    /// Connects the members that have left a shared group.
    case recall(group: Int)
    /// Gives up on the recalled members that are not connected yet.
    case endRecall
    /// A stage of a scenario begins.
    case stage(Int, at: Instant)
    /// Hands over a scenario's tallies by stage. Unlike `audit`, it changes nothing.
    case tally
    /// Says which groups of a scenario are starved.
    case findStarved
    /// Hands over the results so far, as if the run ended now.
    case audit
    case finish
}

/// The state of a run that the loops and the main thread share.
///
/// Commands are stored here, and mail tells a loop to fetch them. Counters are published at the end
/// of each turn. Per-second latencies and the results of finished loops are handed over as whole
/// values. The main thread and every loop hold a reference.
final class LoadExchange: @unchecked Sendable {
    // All fields are constants with their own synchronization: locks off the data plane, atomic
    // cells on it.
    let commands = Guarded<[LoadCommand]>([])
    let samples = Guarded<SampleBox>(SampleBox())
    let results = Guarded<[LoopResult]>([])
    /// By loop, stage and group.
    let stageTallies = Guarded<[[[GroupTally]]]>([])
    /// By group: whether `ScenarioLedger.isStarved` holds on every loop that has its clients.
    let starved = Guarded<[Int: Bool]>([:])
    /// Failure messages, with the number of occurrences of each.
    let failures = Guarded<[String: Int]>([:])
    let counters: AtomicCells
    /// The number of received messages by loop and stream, for lag windows that span loops.
    let progress: AtomicCells
    let streamCount: Int
    /// For a scenario: the messages sent by stream, and by group the clients that are not yet
    /// ready.
    let sent: AtomicCells
    let pending: AtomicCells
    /// For a scenario, by stream: the messages that the broker answered at least `LoadPlan.drain`
    /// ago, and those that it accepted at least `ScenarioLedger.firstMessageWait` ago.
    let overdue: AtomicCells
    let accepted: AtomicCells
    /// The TLS version, cipher and group of each group's first connection.
    let negotiated = Guarded<Set<String>>([])
    /// A message with an earlier intended time belongs to an earlier run, even if that run used the
    /// same seed.
    let firstIntended: UInt64
    static let counterStride = (LoadCounters.wordCount + 15) & ~7
    static let failureKindsMax = 64

    init(_ plan: LoadPlan, streamCount: Int, firstIntended: UInt64) {
        let loops = plan.loops
        let senderCells = (plan.routes?.senders.count ?? 0) + 1
        sent = AtomicCells(count: senderCells)
        overdue = AtomicCells(count: senderCells)
        accepted = AtomicCells(count: senderCells)
        pending = AtomicCells(count: plan.groups.count + 1)
        self.streamCount = streamCount
        self.firstIntended = firstIntended
        counters = AtomicCells(count: loops * Self.counterStride)
        progress = AtomicCells(count: max(loops * streamCount, 1))
    }

    func note(_ failure: String) {
        failures.withLock {
            guard $0[failure] != nil || $0.count < Self.failureKindsMax else { return }
            $0[failure, default: 0] += 1
        }
    }
}

/// The latencies since the last sample, and the number of loops that have contributed theirs.
struct SampleBox: Sendable {
    var latency = LatencyHistogram(.two)
    var acknowledgement = LatencyHistogram(.two)
    var loops = 0
}

/// The final results of a loop: its trackers, its streams and its latencies.
struct LoopResult: @unchecked Sendable {
    // The trackers hold pointers that no loop uses any more. The main thread reads and frees them.
    var counters = LoadCounters()
    var latency = LatencyHistogram()
    var acknowledgement = LatencyHistogram()
    var sendDelay = LatencyHistogram()
    /// Connection setup latencies: from the first TCP packet to an open connection (including TLS),
    /// from CONNECT to CONNACK, and from the first SUBSCRIBE to the last SUBACK.
    var opening = LatencyHistogram(.two)
    var connack = LatencyHistogram(.two)
    var suback = LatencyHistogram(.two)
    /// The number of messages that this loop's publishers sent, by stream.
    var sent: [(stream: Int, count: UInt32)] = []
    /// When they were sent, in a scenario.
    var histories: [PublishHistory] = []
    var trackers: [TrackedStream] = []
    var counted: [CountedStreams] = []
    /// By stream, the messages that are in flight or were refused.
    var unconfirmed: [Int: [UInt32]] = [:]
    var tallies: [GroupTally] = []
    /// In a shard, it replaces `trackers` and `counted`.
    var ledger: LoopLedger?
    var loopCounters: (turns: UInt64, reads: UInt64, sends: UInt64) = (0, 0, 0)
}

/// The tracker of one stream for one subscriber, or for one loop's members of a shared group.
struct TrackedStream {
    var stream: Int
    var isShared: Bool
    /// The subscribers' group.
    var group: Int
    var tracker: StreamTracker
    /// The messages that the subscriber is not owed, in ascending order.
    var excused: [Range<UInt32>] = []
    /// The messages that a shared group's member may have taken with it.
    var abandoned: [Range<UInt32>] = []
    /// The repeated deliveries to a shared group that a merge has found.
    var extraCopies = 0
    /// Whether a merge knows only how many messages are missing, and not which.
    var isEstimated = false

    func excuses(_ sequence: UInt32) -> Bool { excused.contains { $0.contains(sequence) } }
}
