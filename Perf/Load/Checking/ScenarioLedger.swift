import Base

/// What the groups of a scenario have done on one loop, and what their subscribers are owed.
///
/// A subscriber is owed a stream's messages from its SUBACK until it leaves, except for those that
/// may then be on their way. A message is overdue, and no longer on its way, once the subscriber
/// has waited for `LoadPlan.drain` since the message's acknowledgement.
///
/// Invariant: a client waits only while it is connected, reads, and shows no sign of a backlog.
/// In a shard, other generators have the publishers' counts. The ledger then also writes each event
/// to a `SubscriptionLog`, and the merge decides what was owed.
/// Owned by a `LoadWorker`, and bounded by the size of `StreamRoutes`.
final class ScenarioLedger {
    /// A group fails if it receives nothing at all, although it has waited this long for a message.
    /// It covers runs that are shorter than `drain`, but not a publish that races a disconnect.
    private static let firstMessageWait = Duration.milliseconds(250)
    /// Messages become overdue in this many steps per `drain`. Each step takes 4 bytes a publisher.
    private static let overdueSteps = 8

    /// A member of a shared group.
    private struct Member {
        /// The account of its tenant.
        let row: Int
        /// By stream: the first message that the member can take with it when it leaves.
        var next: [UInt32]
        var leftAt: Instant?
        /// Whether a stage has ended its session, so that the broker must stop choosing it.
        var hasEnded = false
    }

    var tallies: [GroupTally]
    private let plan: LoadPlan
    private let routes: StreamRoutes
    private let exchange: LoadExchange
    /// A delivery this old shows a backlog. It is half of `drain`, so that a growing backlog is
    /// noticed before its messages are overdue.
    private let backlogAge: Duration
    /// By group: the index of this shard's first client.
    private let firstIndices: [Int]
    /// By group, then by the client's position on this loop. A shared group has one account for
    /// each of its tenants.
    private var accounts: [[SubscriberAccount]]
    /// By group and position: since when the client waits; `distantFuture` if it does not read.
    private var waitingSince: [[Instant]]
    /// By group, then by the client's index.
    private var members: [[Int32: Member]]
    /// The histories of this loop's publishers, behind `exchange.overdue` and `exchange.accepted`.
    private var answered: CountHistory
    private var accepted = CountHistory(age: ScenarioLedger.firstMessageWait, steps: 1)
    private let log: SubscriptionLog?
    private var sendingTimes: SendingTimes?

    init(_ plan: LoadPlan, _ routes: StreamRoutes, _ exchange: LoadExchange, loop: Int) {
        self.plan = plan
        self.routes = routes
        self.exchange = exchange
        log = plan.clock.map { SubscriptionLog(plan, routes, $0, loop: loop) }
        backlogAge = plan.drain / 2
        answered = CountHistory(age: plan.drain, steps: Self.overdueSteps)
        tallies = plan.groups.map { _ in GroupTally() }
        members = plan.groups.map { _ in [:] }
        firstIndices = plan.groups.indices.map { plan.share(of: $0).lowerBound }
        waitingSince = plan.groups.indices.map { group in
            stride(from: loop, to: plan.share(of: group).count, by: plan.loops).map { _ in
                Instant.distantFuture
            }
        }
        accounts = routes.streams.enumerated().map { group, clients in
            let isShared = routes.isShared[group]
            let (first, step) = isShared ? (0, 1) : (loop, plan.loops)
            return stride(from: first, to: clients.count, by: step).map {
                SubscriberAccount(streams: clients[$0], group: group, isShared: isShared)
            }
        }
    }

    deinit { for account in accounts.joined() { account.free() } }

    func begin(at start: Instant) { if log == nil { sendingTimes = SendingTimes(start: start) } }

    /// Adds the results so far. The caller must free the trackers.
    func report(to result: inout LoopResult) {
        result.tallies = tallies
        if let history = sendingTimes?.history { result.histories = [history] }
        if let log {
            result.ledger = log.ledger(accounts, result)
            return
        }
        for group in accounts.indices {
            let left = Dictionary(grouping: members[group].values.filter { $0.leftAt != nil }) {
                $0.row
            }
            for (row, var account) in accounts[group].enumerated() {
                for member in left[row] ?? [] {
                    account.abandon(from: member.next) { _ in .max }
                }
                for var tracked in account.streams where !isCounted(tracked.stream) {
                    tracked.tracker = tracked.tracker.copy()
                    result.trackers.append(tracked)
                }
                let counted = account.streams.filter {
                    isCounted($0.stream) && plan.promises($0.stream, to: group)
                }
                guard !counted.isEmpty else { continue }
                result.counted.append(CountedStreams(streams: counted, deliveries: account.counted))
            }
        }
    }

    private func position(of client: LoadClient) -> Int {
        (Int(client.index) - firstIndices[Int(client.group)]) / plan.loops
    }

    private func seat(of client: LoadClient) -> SubscriptionLog.Seat {
        (Int(client.group), position(of: client))
    }

    private func row(of client: LoadClient) -> Int {
        guard routes.isShared[Int(client.group)] else { return position(of: client) }
        return routes.row(ofMember: Int(client.index), in: Int(client.group))
    }

    // MARK: Publishers

    private func isCounted(_ stream: Int) -> Bool { !routes.senders[stream].isTracked }
    private func sentCount(_ stream: Int) -> UInt32 { UInt32(exchange.sent.acquire(stream)) }
    private func overdueCount(_ stream: Int) -> UInt32 { UInt32(exchange.overdue.acquire(stream)) }

    func kind(of stream: UInt32) -> Int? { routes.senders[Int(stream)].kind }

    func isOrdered(_ stream: UInt32) -> Bool { routes.senders[Int(stream)].isOrdered }

    func payloadBytes(of stream: UInt32) -> Int? {
        stream < routes.senders.count ? routes.senders[Int(stream)].payloadBytes : nil
    }

    /// Tells all loops how old the messages of this loop's publishers are. `refused` is by stream.
    func ageMessages(
        of publishers: UnsafeBufferPointer<Publisher>, refused: [Int: [UInt32]], now: Instant
    ) {
        log?.record(publishers, now: now)
        sendingTimes?.record(publishers, now: now)
        let overdue = answered.advance(to: now) { publishers.map(\.answeredCount) }
        for (publisher, count) in zip(publishers, overdue ?? []) {
            exchange.overdue.publish(Int(publisher.stream), UInt64(count))
        }
        let recent = accepted.advance(to: now) {
            publishers.map { $0.answeredCount &- UInt32(refused[Int($0.stream)]?.count ?? 0) }
        }
        for (publisher, count) in zip(publishers, recent ?? []) {
            exchange.accepted.publish(Int(publisher.stream), UInt64(count))
        }
    }

    // MARK: Sessions

    /// The client is connected and subscribed.
    func subscribe(_ client: LoadClient, now: Instant) {
        let group = Int(client.group)
        let row = row(of: client)
        let earlier = members[group][client.index]
        if routes.isShared[group], earlier == nil || earlier?.leftAt != nil {
            let counts = accounts[group][row].streams.map { sentCount($0.stream) }
            members[group][client.index] = Member(row: row, next: counts)
            if let earlier { accounts[group][row].abandon(from: earlier.next, sent: sentCount) }
        }
        accounts[group][row].connect(sent: sentCount) { plan.promises($0, to: group) }
        log?.subscribe(seat(of: client), accounts[group][row], sent: sentCount, now: now)
    }

    /// Call it when a clean session ends, and for a persistent one that stays away to the end.
    func leave(_ client: LoadClient, now: Instant) {
        let group = Int(client.group)
        let isClean = plan.groups[group].cleanStart && plan.groups[group].sessionExpiry == 0
        let hasEnded = isClean && !client.isWanted
        log?.leave(seat(of: client), releasedAt: hasEnded ? now + plan.drain : nil)
        if var member = members[group][client.index] {
            member.leftAt = member.leftAt ?? now
            member.hasEnded = hasEnded
            members[group][client.index] = member
        } else if !routes.isShared[group] {
            accounts[group][row(of: client)].leave()
            accounts[group][row(of: client)].limitCredit(isCounted: isCounted)
        }
    }

    /// A member returns for the drain. The broker need not have kept its messages of QoS 0.
    func recall(_ client: LoadClient) {
        let group = Int(client.group)
        log?.recall(seat(of: client))
        guard let member = members[group][client.index] else { return }
        accounts[group][member.row].abandon(from: member.next) {
            plan.promises($0, to: group) ? 0 : .max
        }
    }

    /// The broker has `drain` to notice that a member's session has ended. Later messages are owed
    /// to the other members, if there are any.
    func removeEndedMembers(now: Instant) {
        for group in members.indices {
            for (index, member) in members[group] where member.hasEnded {
                guard let leftAt = member.leftAt, now - leftAt >= plan.drain else { continue }
                members[group][index] = nil
                if !members[group].values.contains(where: { $0.row == member.row }) {
                    accounts[group][member.row].demand(sentCount)
                    accounts[group][member.row].leave()
                }
                accounts[group][member.row].abandon(from: member.next, sent: sentCount)
            }
        }
    }

    // MARK: Waiting

    /// The client is connected and reads.
    func startWaiting(_ client: LoadClient, now: Instant) {
        let since = waitingSince[Int(client.group)][position(of: client)]
        guard since == .distantFuture else { return }
        waitingSince[Int(client.group)][position(of: client)] = now
    }

    /// The client stalls, or its connection has ended.
    func stopWaiting(_ client: LoadClient, now: Instant) {
        demandOverdue(client, now: now)
        waitingSince[Int(client.group)][position(of: client)] = .distantFuture
    }

    /// The client is busy with earlier messages until `end`, so later ones may be queued.
    func noteBacklog(_ client: LoadClient, until end: Instant) {
        let since = waitingSince[Int(client.group)][position(of: client)]
        waitingSince[Int(client.group)][position(of: client)] = max(since, end)
    }

    /// Records which messages the client has waited for long enough.
    func demandOverdue(_ client: LoadClient, now: Instant) {
        let group = Int(client.group)
        let row = row(of: client)
        let since = waitingSince[group][position(of: client)]
        if now >= since + Self.firstMessageWait, !tallies[group].hasWaited {
            tallies[group].hasWaited = accounts[group][row].expectsAny {
                UInt32(exchange.accepted.acquire($0))
            }
        }
        if now >= since + Self.firstMessageWait {
            log?.noteWait(
                seat(of: client), from: since, until: now + (.zero - Self.firstMessageWait))
        }
        guard now >= since + plan.drain else { return }
        log?.demand(seat(of: client), answeredBefore: now + (.zero - plan.drain))
        if let next = members[group][client.index]?.next {
            let overdue = accounts[group][row].streams.map { overdueCount($0.stream) }
            members[group][client.index]?.next = zip(next, overdue).map { max($0, $1) }
        } else {
            accounts[group][row].demand(overdueCount)
        }
    }

    /// Whether all of a group's clients on this loop have waited for `drain`, are owed an overdue
    /// message, and have never received one. Nil if the loop has none of its clients.
    func isStarved(_ group: Int, now: Instant) -> Bool? {
        guard !waitingSince[group].isEmpty else { return nil }
        // The members in other shards may get every message.
        if routes.isShared[group], plan.shard.count > 1 { return false }
        return !tallies[group].hasDeliveries
            && waitingSince[group].allSatisfy { now >= $0 + plan.drain }
            && accounts[group].contains { $0.expectsAny(of: overdueCount) }
    }

    // MARK: Deliveries

    /// Nil if the client must not get the stream.
    func note(
        _ stamp: MessageStamp, by client: LoadClient, isRetained: Bool, now: Instant
    ) -> StreamTracker.Arrival? {
        guard stamp.stream < routes.senders.count else { return nil }
        let stream = Int(stamp.stream)
        let group = Int(client.group)
        let row = row(of: client)
        tallies[group].hasDeliveries = true
        log?.noteTransit(stamp, now: now)
        if now >= Instant(nanoseconds: stamp.intended) + backlogAge {
            noteBacklog(client, until: now)
        }
        guard let position = accounts[group][row].position(of: stamp.stream) else {
            return isCounted(stream) ? .inOrder : nil
        }
        if isCounted(stream) {
            if !isRetained, routes.senders[stream].isAcknowledged {
                countDelivery(to: client)
            }
            return .inOrder
        }
        if let log, routes.isShared[group] {
            log.noteShared(stamp, seat(of: client), at: position)
            guard plan.groups[group].isOrdered else { return .inOrder }
            // The merge counts the duplicates.
            return accounts[group][row].note(stamp.sequence, at: position) == .late
                ? .late : .inOrder
        }
        let arrival = accounts[group][row].note(stamp.sequence, at: position)
        if let log, !isRetained {
            let isOld = log.note(stamp, seat(of: client), at: position)
            return arrival == .late && isOld ? .inOrder : arrival
        }
        guard routes.isShared[group] else { return arrival }
        members[group][client.index]?.next[position] = stamp.sequence &+ 1
        return arrival == .late && !plan.groups[group].isOrdered ? .inOrder : arrival
    }

    /// A message without a stamp of this run. `isCounted` is false for QoS 0 and retained messages.
    func noteUnstamped(
        topic: UnsafeRawBufferPointer, by client: LoadClient, isCounted: Bool, now: Instant
    ) {
        // Its age is unknown, so it may be part of a backlog.
        noteBacklog(client, until: now)
        guard routes.mayBeUnstamped(topic) else { return }
        tallies[Int(client.group)].hasDeliveries = true
        if isCounted { countDelivery(to: client) }
    }

    private func countDelivery(to client: LoadClient) {
        accounts[Int(client.group)][row(of: client)].countDelivery()
        log?.countDelivery(seat(of: client))
    }
}
