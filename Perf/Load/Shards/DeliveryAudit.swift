/// Compares what the subscribers of all shards received with what the publishers of all shards
/// sent. The result is trackers like those of a run without shards, so `LoadOutcome` counts the
/// losses of both by the same rules.
struct DeliveryAudit {
    /// A subscription, and the shard whose clock its times are on.
    private typealias Period = (period: SubscriptionPeriod, shard: Int)

    /// An unsynchronized clock drifts by less than one part in this many.
    private static let driftDivisor = 10_000

    /// `LoadOutcome` frees its trackers.
    private(set) var result = LoopResult()
    /// The shared groups with more differences than their sketches can list.
    private(set) var estimatedGroups: [Int] = []
    /// Acknowledged messages that a subscriber lacked when its shard ended, but was not owed yet.
    private(set) var uncheckedCount = 0
    private let rules: RecordedRules
    /// By the receiving shard, then by the sending one.
    private let offsets: [[ClosedRange<Int>]]
    private var streams: [UInt32: (stream: PublishedStream, shard: Int)] = [:]

    init(_ ledgers: [ShardLedger], _ clocks: ClockOffsets) {
        rules = ledgers[0].rules
        result.tallies = (0..<rules.talliedGroups).map { _ in GroupTally() }
        let drift = max(ledgers.flatMap(\.loops).map(\.owedUntil).max() ?? 0, 0) / Self.driftDivisor
        offsets = ledgers.indices.map { receiver in
            ledgers.indices.map { sender in
                let range = clocks.range(from: receiver, to: sender)
                return receiver == sender
                    ? 0...0 : range.lowerBound - drift...range.upperBound + drift
            }
        }
        var members: [Int: [(account: AccountRecord, shard: Int)]] = [:]
        for (shard, ledger) in ledgers.enumerated() {
            for loop in ledger.loops { addPublishers(of: loop, shard: shard) }
        }
        for (shard, ledger) in ledgers.enumerated() {
            for account in ledger.loops.lazy.flatMap(\.accounts) {
                if account.shared == nil {
                    addSubscriber(account, shard: shard)
                } else {
                    members[account.group, default: []].append((account, shard))
                }
            }
        }
        for group in members.keys.sorted() { addSharedGroup(members[group] ?? []) }
    }

    private mutating func addPublishers(of loop: LoopLedger, shard: Int) {
        for (publisher, number) in loop.history.streams.values.enumerated() {
            var stream = PublishedStream(loop.history, publisher: publisher, offset: 0...0)
            stream.unconfirmed = loop.unconfirmed[Int(number)]?.values ?? []
            streams[number] = (stream, shard)
        }
    }

    private func stream(_ number: UInt32, seenFrom shard: Int) -> PublishedStream? {
        guard var source = streams[number] else { return nil }
        source.stream.offset = offsets[shard][source.shard]
        return source.stream
    }

    /// The messages of the account's stream at `position` that one of the periods must have got.
    private mutating func owed(
        _ periods: [Period], at position: Int, of account: AccountRecord
    ) -> RangeSet<UInt32> {
        var owed = RangeSet<UInt32>()
        var abandoned = RangeSet<UInt32>()
        let isQueued = rules.promises(Int(account.streams.values[position]), to: account.group)
        for (whole, shard) in periods {
            let period = isQueued ? whole : whole.withoutRecall
            guard let stream = stream(account.streams.values[position], seenFrom: shard) else {
                continue
            }
            owed.insert(contentsOf: period.owed(at: position, of: stream))
            if period.hasWaited(for: stream) { result.tallies[account.group].hasWaited = true }
            guard account.shared != nil else { continue }
            abandoned.insert(contentsOf: period.abandoned(at: position, of: stream))
        }
        return owed.subtracting(abandoned)
    }

    private mutating func countUnchecked(
        _ periods: [Period], at position: Int, of account: AccountRecord,
        besides seen: RangeSet<UInt32>, _ owed: RangeSet<UInt32>
    ) {
        let number = account.streams.values[position]
        guard rules.promises(Int(number), to: account.group) else { return }
        let tails = periods.compactMap { period, shard in
            stream(number, seenFrom: shard).map { period.unchecked(at: position, of: $0) }
        }
        let open = streams[number]?.stream.unconfirmed ?? []
        let missing = RangeSet(tails).subtracting(seen).subtracting(owed)
        uncheckedCount += missing.subtracting(RangeSet(open.map { $0..<$0 + 1 })).size
    }

    private func tracked(
        _ account: AccountRecord, at position: Int, seen: RangeSet<UInt32>, owed: RangeSet<UInt32>
    ) -> TrackedStream {
        TrackedStream(
            stream: Int(account.streams.values[position]), isShared: false, group: account.group,
            tracker: StreamTracker(seen: seen),
            excused: Array(RangeSet(0..<UInt32.max).subtracting(owed).ranges))
    }

    private func isTracked(_ account: AccountRecord, at position: Int) -> Bool {
        rules.isTracked(Int(account.streams.values[position]))
    }

    // MARK: Subscribers

    private mutating func addSubscriber(_ account: AccountRecord, shard: Int) {
        let periods = account.periods.map { ($0, shard) }
        for (position, seen) in account.seen.enumerated() where isTracked(account, at: position) {
            let owed = owed(periods, at: position, of: account)
            result.trackers.append(tracked(account, at: position, seen: seen, owed: owed))
            countUnchecked(periods, at: position, of: account, besides: seen, owed)
        }
        addCountedStreams(of: account, periods)
    }

    private mutating func addCountedStreams(of account: AccountRecord, _ periods: [Period]) {
        var counted: [TrackedStream] = []
        var positions: [Int] = []
        for (position, stream) in account.streams.values.enumerated()
        where !isTracked(account, at: position) {
            let owed = owed(periods, at: position, of: account)
            guard rules.promises(Int(stream), to: account.group) else { continue }
            counted.append(tracked(account, at: position, seen: RangeSet(), owed: owed))
            positions.append(position)
        }
        guard !counted.isEmpty else { return }
        var deliveries = CountedDeliveries()
        var owedSoFar = 0
        for entry in periods {
            deliveries.total += entry.period.counted
            deliveries.credited += entry.period.counted
            guard account.shared == nil, entry.period.hasLeft else { continue }
            // What an ended session got beyond its due must not hide a later session's loss.
            for position in positions { owedSoFar += owed([entry], at: position, of: account).size }
            deliveries.credited = min(deliveries.credited, owedSoFar)
        }
        result.counted.append(CountedStreams(streams: counted, deliveries: deliveries))
    }

    // MARK: Shared groups

    /// All accounts of a shared group have the same streams.
    private mutating func addSharedGroup(_ members: [(account: AccountRecord, shard: Int)]) {
        let account = members[0].account
        let periods = members.flatMap { member in member.account.periods.map { ($0, member.shard) }
        }
        let positions = account.streams.values.indices.filter { isTracked(account, at: $0) }
        var receipts = SharedReceipts(members.compactMap(\.account.shared), account.streams.values)
        for position in positions {
            let sent = 0..<(streams[account.streams.values[position]]?.stream.count ?? 0)
            receipts.expect(
                RangeSet(periods.map { $0.0.span(at: position).clamped(to: sent) }), at: position)
        }
        let isEstimated = !receipts.reconcile()
        if isEstimated { estimatedGroups.append(account.group) }
        for position in positions {
            let owed = owed(periods, at: position, of: account)
            let open = streams[account.streams.values[position]]?.stream.unconfirmed ?? []
            let confirmed = owed.subtracting(RangeSet(open.map { $0..<$0 + 1 }))
            let (seen, extraCopies) = receipts.received(at: position, owed: confirmed)
            result.trackers.append(tracked(account, at: position, seen: seen, owed: owed))
            result.trackers[result.trackers.count - 1].extraCopies = extraCopies
            result.trackers[result.trackers.count - 1].isEstimated = isEstimated
            countUnchecked(periods, at: position, of: account, besides: seen, owed)
        }
        addCountedStreams(of: account, periods)
    }
}
