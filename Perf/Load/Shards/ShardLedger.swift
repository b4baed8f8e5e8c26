import Base
import FoundationEssentials
import PerfReport

/// Everything that the merge needs from one shard. It has no addresses, topics or credentials.
struct ShardLedger: Codable {
    /// Increase it with every change to the encoding of this type or its parts, except for a new
    /// optional field.
    private static let version = 1

    /// See `identity(of:)`.
    let identity: [String]
    let rules: RecordedRules
    let results: ScenarioResults
    let thresholds: [Threshold]
    let loops: [LoopLedger]
    let counters: LoadCounters
    /// Those of `timeFields`.
    private let histograms: [LatencyHistogram]
    /// See `RunClock.kernelError`.
    let kernelClockError: Int?

    init(
        _ head: ShardHead, _ outcome: LoadOutcome, _ plan: LoadPlan, _ results: ScenarioResults,
        _ thresholds: [Threshold]
    ) {
        identity = Self.identity(of: head)
        rules = RecordedRules(plan)
        self.results = results
        self.thresholds = thresholds
        loops = outcome.ledgers
        counters = outcome.counters
        histograms = Self.timeFields.map { outcome[keyPath: $0.total] }
        kernelClockError = RunClock.kernelError
    }

    /// Ties a ledger to the head of its record, which the checksum does not cover.
    static func identity(of head: ShardHead) -> [String] {
        [head.run, "\(head.number)/\(head.count)", "\(head.startMilliseconds)"]
            + head.digests.map { "\($0.key) \($0.value)" }.sorted()
    }

    private static var timeFields:
        [(
            total: KeyPath<LoadOutcome, LatencyHistogram>,
            part: WritableKeyPath<LoopResult, LatencyHistogram>
        )]
    {
        [
            (\.latency, \.latency), (\.acknowledgement, \.acknowledgement),
            (\.sendDelay, \.sendDelay), (\.opening, \.opening), (\.connack, \.connack),
            (\.suback, \.suback),
        ]
    }

    /// The shard's results as if it had one loop, without its trackers.
    var result: LoopResult {
        var result = LoopResult()
        result.counters = counters
        result.histories = loops.map(\.history)
        for (field, histogram) in zip(Self.timeFields, histograms) {
            result[keyPath: field.part] = histogram
        }
        result.tallies = (0..<rules.talliedGroups).map { group in
            loops.reduce(into: GroupTally()) { $0.add($1.tallies[group]) }
        }
        for loop in loops {
            for (publisher, stream) in loop.history.streams.values.enumerated() {
                result.sent.append((Int(stream), loop.history.sentAtLeast(publisher, at: .max)))
            }
            for (stream, open) in loop.unconfirmed { result.unconfirmed[stream] = open.values }
        }
        return result
    }

    func sealed() throws -> RunLedger {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        let contents = String(decoding: try encoder.encode(self), as: UTF8.self)
        return RunLedger(
            version: Self.version, checksum: Self.checksum(contents), contents: contents)
    }

    /// The checksum stands in for a check of each index and count. `name` is for errors.
    static func open(_ sealed: RunLedger, of name: String) throws(ScenarioError) -> ShardLedger {
        guard sealed.version == version else {
            throw ScenarioError(
                "\(name) was written by another release of apus-perf; merge with that release")
        }
        guard sealed.checksum == checksum(sealed.contents),
            let ledger = try? JSONDecoder().decode(Self.self, from: Data(sealed.contents.utf8))
        else { throw ScenarioError("the ledger of \(name) is damaged; copy its file again") }
        return ledger
    }

    private static func checksum(_ contents: String) -> String {
        String(BucketHash.hash(Array(contents.utf8)), radix: 16)
    }
}

/// What one loop of a shard has published and received. Times count from the start of the run.
struct LoopLedger: Sendable, Codable {
    /// By group, without losses.
    let tallies: [GroupTally]
    let history: PublishHistory
    /// By stream, the messages that are in flight or were refused.
    let unconfirmed: [Int: PackedNumbers]
    let accounts: [AccountRecord]
    /// See `ClockOffsets`. By sending shard.
    let fastest: [Int?]
    /// Messages that were answered later may have missed the end of this shard.
    let owedUntil: Int
}

/// What one subscriber has received, or one loop's members of a shared group.
struct AccountRecord: Sendable, Codable {
    let group: Int
    let streams: PackedNumbers
    let periods: [SubscriptionPeriod]
    /// Set for a shared group.
    let shared: SharedDeliveries?
    /// Otherwise, for each stream in turn: the number of its ranges of received messages, and the
    /// bounds of those ranges.
    private let rangeCounts: PackedNumbers
    private let bounds: PackedNumbers

    init(
        _ account: SubscriberAccount, group: Int, _ periods: [SubscriptionPeriod],
        _ shared: SharedDeliveries?
    ) {
        self.group = group
        self.periods = periods
        self.shared = shared
        streams = PackedNumbers(account.streams.map { UInt32($0.stream) })
        let seen = shared == nil ? account.streams.map(\.tracker.seen.ranges) : []
        rangeCounts = PackedNumbers(seen.map { UInt32($0.count) })
        bounds = PackedNumbers(seen.joined().flatMap { [$0.lowerBound, $0.upperBound] })
    }

    /// By the position of the stream.
    var seen: [RangeSet<UInt32>] {
        var next = 0
        return rangeCounts.values.map { count in
            defer { next += 2 * Int(count) }
            let starts = stride(from: next, to: next + 2 * Int(count), by: 2)
            return RangeSet(starts.map { bounds.values[$0]..<bounds.values[$0 + 1] })
        }
    }
}
