import Base

/// Records what one loop of a shard has published and received, and when its clients subscribed and
/// left. It judges nothing: `DeliveryAudit` does that when all shards have ended.
///
/// Its size follows the pairs of publisher and subscriber, and the sessions of each client, but not
/// the number of messages. Owned by a `ScenarioLedger`.
final class SubscriptionLog {
    /// A client: its group, and its position among this loop's clients of the group.
    typealias Seat = (group: Int, position: Int)

    /// A failover repeats what is in flight at the publishers and the members. A sketch has room
    /// for this many lost or repeated messages for each, within these bounds.
    private static let differences = (perStream: 4, perMember: 100, range: 2_000...250_000)
    /// Nanoseconds, about 13 days. Any other transit time comes from a corrupt stamp.
    private static let transits = -(1 << 50)...1 << 50

    private let clock: RunClock
    private let drain: Duration
    private let ownShard: Int
    /// By stream: the position of the shard that publishes it.
    private var shardOfStream: [UInt8]
    /// By group and position, oldest first. Only the last can be open.
    private var periods: [[[SubscriptionPeriod]]]
    /// By group; nil unless it is shared.
    private var shared: [SharedDeliveries?]
    /// By shard: the shortest time from a message's schedule to its arrival, by the two clocks.
    private var fastest: [Int?]
    private var history: PublishHistory?
    /// The time of the latest snapshot.
    private var latest = 0

    init(_ plan: LoadPlan, _ routes: StreamRoutes, _ clock: RunClock, loop: Int) {
        self.clock = clock
        drain = plan.drain
        ownShard = plan.shard.position
        fastest = Array(repeating: nil, count: plan.shard.count)
        periods = plan.groups.indices.map { group in
            stride(from: loop, to: plan.share(of: group).count, by: plan.loops).map { _ in [] }
        }
        shared = plan.groups.indices.map { group in
            guard routes.isShared[group], loop < plan.share(of: group).count else { return nil }
            let streams = routes.streams[group][0].count
            let (perStream, perMember, range) = SubscriptionLog.differences
            let wanted = perStream * streams + perMember * plan.groups[group].count
            return SharedDeliveries(
                streams: streams, capacity: min(max(wanted, range.lowerBound), range.upperBound))
        }
        shardOfStream = Array(repeating: 0, count: plan.streamCount)
        for publishing in plan.groups.compactMap(\.publishing) {
            for position in 0..<plan.shard.count {
                let shard = Shard(position: position, count: plan.shard.count)
                for index in shard.share(of: publishing.streams) {
                    shardOfStream[publishing.firstStream + index] = UInt8(position)
                }
            }
        }
    }

    func record(_ publishers: UnsafeBufferPointer<Publisher>, now: Instant) {
        latest = max(clock.time(of: now), 0)
        if history == nil { history = PublishHistory(streams: publishers.map(\.stream)) }
        history?.record(
            sent: publishers.map(\.sequence), answered: publishers.map(\.answeredCount), at: latest)
    }

    // MARK: Sessions

    /// The client is connected and subscribed. `sent` knows the streams of this shard.
    func subscribe(_ seat: Seat, _ account: SubscriberAccount, sent: (Int) -> UInt32, now: Instant)
    {
        guard !account.streams.isEmpty, periods[seat.group][seat.position].last?.hasLeft != false
        else { return }
        let time = clock.time(of: now)
        changeLatest(seat) { $0.releasedAt = min($0.releasedAt ?? time, time) }
        let first = account.streams.map {
            shardOfStream[$0.stream] == ownShard ? sent($0.stream) : .max
        }
        periods[seat.group][seat.position].append(SubscriptionPeriod(from: time, first: first))
    }

    func leave(_ seat: Seat, releasedAt: Instant?) {
        changeLatest(seat) {
            $0.hasLeft = true
            $0.releasedAt = $0.releasedAt ?? releasedAt.map(clock.time)
        }
    }

    func recall(_ seat: Seat) { changeLatest(seat) { $0.recall() } }

    func noteWait(_ seat: Seat, from: Instant, until: Instant) {
        let wait = clock.time(of: from)..<clock.time(of: max(from, until))
        changeLatest(seat) { if wait.count > $0.longestWait.count { $0.longestWait = wait } }
    }

    func demand(_ seat: Seat, answeredBefore time: Instant) {
        changeLatest(seat) { if !$0.hasLeft { $0.owedUntil = clock.time(of: time) } }
    }

    private func changeLatest(_ seat: Seat, _ change: (inout SubscriptionPeriod) -> Void) {
        guard let last = periods[seat.group][seat.position].indices.last else { return }
        change(&periods[seat.group][seat.position][last])
    }

    // MARK: Deliveries

    func noteTransit(_ stamp: MessageStamp, now: Instant) {
        let shard = Int(shardOfStream[Int(stamp.stream)])
        let transit = Int(truncatingIfNeeded: now.nanoseconds &- stamp.intended)
        guard Self.transits.contains(transit), transit < fastest[shard] ?? .max else { return }
        fastest[shard] = transit
    }

    /// Returns whether the message was due before the client's SUBACK.
    @discardableResult
    func note(_ stamp: MessageStamp, _ seat: Seat, at position: Int) -> Bool {
        let due = clock.time(of: Instant(nanoseconds: stamp.intended))
        var isOld = true
        changeLatest(seat) {
            guard !$0.hasLeft else { return }
            $0.note(stamp.sequence, at: position, due: due)
            isOld = due < $0.from
        }
        return isOld
    }

    func noteShared(_ stamp: MessageStamp, _ seat: Seat, at position: Int) {
        note(stamp, seat, at: position)
        shared[seat.group]?.add(.init(stream: stamp.stream, sequence: stamp.sequence), at: position)
    }

    func countDelivery(_ seat: Seat) { changeLatest(seat) { $0.counted += 1 } }

    // MARK: The end

    /// The ledger as if the run ended at the latest snapshot. `accounts` are by group and position.
    func ledger(_ accounts: [[SubscriberAccount]], _ result: LoopResult) -> LoopLedger {
        // A shard ends after `drain` without a delivery. The last half is time to deliver in.
        let end = latest - Int((drain / 2).nanoseconds)
        func closed(_ periods: some Sequence<SubscriptionPeriod>) -> [SubscriptionPeriod] {
            periods.map {
                var period = $0
                if !period.hasLeft { period.owedUntil = end }
                return period
            }
        }
        var records: [AccountRecord] = []
        for (group, accounts) in accounts.enumerated() {
            for (row, account) in accounts.enumerated() {
                guard let isShared = account.streams.first?.isShared else { continue }
                let own = isShared ? closed(periods[group].joined()) : closed(periods[group][row])
                guard !isShared || shared[group] != nil else { continue }
                records.append(AccountRecord(account, group: group, own, shared[group]))
            }
        }
        return LoopLedger(
            tallies: result.tallies, history: history ?? PublishHistory(streams: []),
            unconfirmed: result.unconfirmed.mapValues(PackedNumbers.init), accounts: records,
            fastest: fastest, owedUntil: end)
    }
}
