import PerfReport

/// The combined results of all loops of a run.
package struct LoadOutcome: Sendable {
    package var counters = LoadCounters()
    package var latency = LatencyHistogram()
    package var acknowledgement = LatencyHistogram()
    package var sendDelay = LatencyHistogram()
    package var opening = LatencyHistogram(.two)
    package var connack = LatencyHistogram(.two)
    package var suback = LatencyHistogram(.two)
    /// The number of expected deliveries, where that is known.
    package var expected = 0
    package var lost = 0
    /// Messages that were lost although both publisher and subscriber used QoS 1 or 2.
    package var lostPromised = 0
    private(set) var firstLost: [LostMessage] = []
    private var losses = FirstLosses()
    package var duplicates = 0
    package var allowedDuplicates = 0
    /// Publishes of QoS 1 or 2 that were refused, or had no response by the end. They are not lost.
    package var unconfirmed = 0
    /// By group, for a scenario.
    package var tallies: [GroupTally] = []
    /// By loop, in a shard. Its losses are unknown until the merge.
    var ledgers: [LoopLedger] = []
    package var negotiated: [String] = []
    /// Whether a subscriber lacks a message that the broker has not confirmed.
    private var lacksUnconfirmed = false
    package var orderViolations = 0
    package var failures: [(text: String, count: Int)] = []
    package var turns: UInt64 = 0
    package var reads: UInt64 = 0
    package var sends: UInt64 = 0

    init(
        _ results: [LoopResult], of plan: some LossRules, failures: [(text: String, count: Int)]
    ) {
        self.failures = failures
        tallies = (0..<plan.talliedGroups).map { _ in GroupTally() }
        for result in results { add(result) }
        allowedDuplicates = Int(counters.repeats)
        duplicates = Int(counters.duplicates)
        orderViolations = Int(counters.late)
        countLoss(results, of: plan)
        firstLost = losses.messages(plan)
        demandPartialDeliveries(plan)
        guard counters.lost == 0, !plan.isDisturbed else { return }
        // Nothing has failed, so there was no reason to repeat a message.
        allowedDuplicates = 0
        for group in tallies.indices {
            let repeats = exchange(&tallies[group][.duplicates], with: 0)
            tallies[group][.violations] += repeats
        }
    }

    private mutating func add(_ result: LoopResult) {
        counters = counters.adding(result.counters)
        for (group, tally) in result.tallies.enumerated() { tallies[group].add(tally) }
        if let ledger = result.ledger { ledgers.append(ledger) }
        losses.add(result.histories)
        latency.add(result.latency)
        acknowledgement.add(result.acknowledgement)
        sendDelay.add(result.sendDelay)
        opening.add(result.opening)
        connack.add(result.connack)
        suback.add(result.suback)
        turns += result.loopCounters.turns
        reads += result.loopCounters.reads
        sends += result.loopCounters.sends
    }

    /// Each subscriber must have received every message of its streams. In a shared group, one
    /// member must have received each message.
    private mutating func countLoss(_ results: [LoopResult], of plan: some LossRules) {
        var senders: [Int: Sender] = [:]
        for result in results {
            for (stream, count) in result.sent {
                let open = result.unconfirmed[stream] ?? []
                senders[stream] = (Int(count), open)
                unconfirmed += open.count
                guard !tallies.isEmpty, let group = plan.publisher(of: stream) else { continue }
                tallies[group][.sent] += Int(count)
                tallies[group][.unacknowledged] += open.count
            }
        }
        var shared: [[Int]: [TrackedStream]] = [:]
        for tracked in results.lazy.flatMap(\.trackers) {
            if tracked.isShared {
                shared[[tracked.group, tracked.stream], default: []].append(tracked)
            } else {
                count([tracked], senders[tracked.stream], plan)
            }
        }
        for members in shared.values { count(members, senders[members[0].stream], plan) }
        var sharedCounts: [[Int]: [CountedStreams]] = [:]
        for counted in results.lazy.flatMap(\.counted) {
            // The first stream tells the tenants of a shared group apart.
            let first = counted.streams[0]
            if first.isShared {
                sharedCounts[[first.group, first.stream], default: []].append(counted)
            } else {
                compareCounts([counted], senders)
            }
        }
        for members in sharedCounts.values { compareCounts(members, senders) }
        for tracked in results.lazy.flatMap(\.trackers) { tracked.tracker.free() }
        if expected == 0 { expected = Int(counters.received) }
    }

    /// A lower bound on the messages that an external publisher sent: all up to the highest
    /// sequence received. The bound is at least 1, because receiving nothing counts as loss.
    private static func minimumSentCount(_ members: [TrackedStream]) -> Int {
        members.reduce(1) { max($0, Int($1.tracker.next)) }
    }

    private typealias Sender = (count: Int, unconfirmed: [UInt32])

    /// Of the messages of a stream that no member has seen: how many are excused, and how many
    /// others the broker has not confirmed.
    private static func notOwed(
        _ members: [TrackedStream], _ sender: Sender
    ) -> (excused: Int, unconfirmed: Int) {
        let abandoned = members.flatMap(\.abandoned)
        let sent = 0..<UInt32(sender.count)
        var excused = 0
        for range in abandoned.isEmpty ? members[0].excused : [sent] {
            excused += range.clamped(to: sent).count { members.lack($0) && members.excuse($0) }
        }
        return (excused, sender.unconfirmed.count { members.lack($0) && !members.excuse($0) })
    }

    private static func firstLoss(_ members: [TrackedStream], _ sender: Sender) -> UInt32? {
        guard !members[0].isEstimated else { return nil }
        let unconfirmed = Set(sender.unconfirmed)
        return stride(from: members[0].tracker.firstUnseen, to: UInt32(sender.count), by: 1).first {
            members.lack($0) && !members.excuse($0) && !unconfirmed.contains($0)
        }
    }

    /// One subscriber or shared group must have at least as many deliveries as it is owed.
    private mutating func compareCounts(_ members: [CountedStreams], _ senders: [Int: Sender]) {
        var owed = 0
        var excusable = 0
        for (position, tracked) in members[0].streams.enumerated() {
            guard let sender = senders[tracked.stream] else { continue }
            let notOwed = Self.notOwed(members.map { $0.streams[position] }, sender)
            owed += sender.count - notOwed.excused - notOwed.unconfirmed
            excusable += notOwed.excused
        }
        let group = members[0].streams[0].group
        let received = members.reduce(0) { $0 + $1.deliveries.total }
        let credited = members.reduce(0) { $0 + $1.deliveries.credited }
        let missing = max(owed - credited, 0)
        expected += received + missing
        lost += missing
        lostPromised += missing
        tallies[group][.lost] += missing
        tallies[group][.excused] += max(owed + excusable - received - missing, 0)
    }

    /// It is unknown how many messages to `t/%rand_9` are for the filter `t/1`. Its subscriber
    /// fails only if the broker has accepted messages and delivered none to any group.
    private mutating func demandPartialDeliveries(_ plan: some LossRules) {
        guard counters.sent > unconfirmed, !tallies.contains(where: \.hasDeliveries) else { return }
        for group in plan.partialReceivers { tallies[group].hasWaited = true }
    }

    /// `members` are the trackers of one stream for one subscriber or shared group.
    private mutating func count(
        _ members: [TrackedStream], _ sender: Sender?, _ plan: some LossRules
    ) {
        let stream = members[0].stream
        let group = members[0].group
        func isSeen(_ sequence: UInt32) -> Bool {
            members.contains { $0.tracker.hasSeen(sequence) }
        }
        let copies = members.reduce(0) { $0 + $1.tracker.distinctCount + $1.extraCopies }
        let distinct =
            members.count == 1
            ? members[0].tracker.distinctCount
            : (0..<UInt32(Self.minimumSentCount(members))).count(where: isSeen)
        if copies > distinct {
            let isAllowed = plan.mayRepeat(stream, to: group)
            duplicates += copies - distinct
            if isAllowed { allowedDuplicates += copies - distinct }
            if !tallies.isEmpty {
                tallies[group][isAllowed ? .duplicates : .violations] += copies - distinct
                // Each loop or shard took its copy for the first.
                tallies[group][.received] -= copies - distinct
                counters.received -= min(counters.received, UInt64(copies - distinct))
            }
        }
        let sender = sender ?? (count: Self.minimumSentCount(members), unconfirmed: [])
        let notOwed = Self.notOwed(members, sender)
        let owed = sender.count - notOwed.excused - notOwed.unconfirmed
        if notOwed.unconfirmed > 0, plan.promises(stream, to: group) { lacksUnconfirmed = true }
        if notOwed.excused > 0 { tallies[group][.excused] += notOwed.excused }
        expected += owed
        guard distinct < owed else { return }
        lost += owed - distinct
        let isPromised = plan.promises(stream, to: group)
        if let sequence = Self.firstLoss(members, sender) {
            losses.note(sequence, of: stream, for: group, isPromised: isPromised)
        }
        guard isPromised else {
            if !tallies.isEmpty { tallies[group][.dropped] += owed - distinct }
            return
        }
        lostPromised += owed - distinct
        if !tallies.isEmpty { tallies[group][.lost] += owed - distinct }
    }

    /// A number that grows with each delivery of the run's messages. Nil unless this is a shard
    /// with subscribers.
    var arrivalsInShard: Int? {
        let accounts = ledgers.flatMap(\.accounts)
        guard !accounts.isEmpty else { return nil }
        return accounts.lazy.flatMap(\.periods).reduce(latency.count) { $0 + $1.counted }
    }

    /// Whether the run violated a guarantee: a fault listed in `end`, abandoned clients,
    /// unacknowledged publishes, or loss at QoS 1 or 2.
    package func isFaulty(_ end: RunEnd) -> Bool { !faults(end).isEmpty }

    /// The violated guarantees in words, each with its count.
    func faults(_ end: RunEnd) -> [String] {
        let missing = lacksUnconfirmed ? unconfirmed : 0
        let counts: [(count: Int, words: String)] = [
            (lostPromised, "lost"), (end.duplicates - allowedDuplicates, "duplicated"),
            (end.orderViolations, "out of order"), (end.misrouted ?? 0, "misrouted"),
            (end.corrupt ?? 0, "corrupt"),
            (max(Int(clamping: counters.unacknowledged), missing), "not acknowledged"),
        ]
        var faults = counts.filter { $0.count > 0 }.map {
            "\($0.count) \($0.count == 1 ? "message" : "messages") \($0.words)"
        }
        if counters.abandoned > 0 {
            let noun = counters.abandoned == 1 ? "client" : "clients"
            faults.append("\(counters.abandoned) \(noun) without a connection")
        }
        return faults
    }
}

/// The trackers of one stream for one subscriber or shared group.
extension [TrackedStream] {
    fileprivate func lack(_ sequence: UInt32) -> Bool { !contains { $0.tracker.hasSeen(sequence) } }

    fileprivate func excuse(_ sequence: UInt32) -> Bool {
        allSatisfy { $0.excuses(sequence) }
            || contains { member in member.abandoned.contains { $0.contains(sequence) } }
    }
}

extension LoadCounters {
    func adding(_ other: LoadCounters) -> LoadCounters {
        var sum = self
        withUnsafeMutableBytes(of: &sum) { sum in
            withUnsafeBytes(of: other) { other in
                for offset in stride(from: 0, to: MemoryLayout<LoadCounters>.size, by: 8) {
                    let both =
                        sum.load(fromByteOffset: offset, as: UInt64.self)
                        &+ other.load(fromByteOffset: offset, as: UInt64.self)
                    sum.storeBytes(of: both, toByteOffset: offset, as: UInt64.self)
                }
            }
        }
        return sum
    }
}
