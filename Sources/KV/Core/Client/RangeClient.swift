import Base

/// Why a command or query was rejected. A rejected request has had no effect and never will.
package enum ProposalRefusal: UInt8, Sendable, CaseIterable {
    /// The queue of requests waiting for this range is full.
    case tooManyWaiting
    /// The command or its key exceeds the size limit.
    case tooLarge
    /// No range is known that holds the key.
    case noRange
    /// This node's liveness epoch is fenced.
    case fenced
}

/// A worker's client for the ranges. It proposes commands in lanes and sends queries, and retries
/// each until it completes or times out.
///
/// The client decides how commands are batched and numbered, when a batch is resent, and how it is
/// divided when its range is split. It is owned by one worker for that worker's lifetime. It does
/// no I/O: time is an argument, frames go to the send buffer, and results go to a `CompletionList`.
/// In each turn, call `receive` and `tick` in any order, then `propose` and `query`, and finally
/// `flush` once.
///
/// Bounded by `waitingCommandsMax` and `waitingBytesMax` per range, by the lane's window, and by
/// `openQueriesMax`. Commands to one range are applied in the order of `propose`: exactly once if
/// they complete as `done`, never if as `unavailable`, and at most once if as `unknown`. Queries
/// are sent in submission order, after the commands proposed before them. A retried query may
/// complete later than a newer one.
package final class RangeClient {
    package let address: WorkerAddress
    /// The node epoch that the lanes belong to.
    package let epoch: LivenessEpoch
    /// The known range descriptors. Routes may lag behind the map; see `ClientRoute`.
    package internal(set) var map = RangeMap()
    /// Increases whenever `map` changes.
    package internal(set) var mapChanges: UInt64 = 0
    /// The node's epoch was fenced: nothing is proposed any more.
    package internal(set) var isFenced = false
    /// The stores whose replicas may acknowledge writes without an fsync.
    package var relaxedStores: Set<StoreKind> = []
    /// A range that has lost batches which it had acknowledged. The node needs a new epoch.
    package internal(set) var rangeWithLostWrites: RangeID?
    /// Indexed by the store's raw value. Each list is in key order.
    var routes: [[ClientRoute]]
    var routeByRange: [RangeID: ClientRoute] = [:]
    /// The home workers of this node's `dist` replicas, which serve queries whether or not they
    /// lead.
    var homes: [RangeID: WorkerAddress] = [:]
    /// Set if this node lacks a replica of some dist range. Route queries then go to the leaders
    /// like any other query.
    package var queriesLeadersForRoutes = false
    /// The leaders that have granted this worker a cache lease. Route queries go to them while
    /// `queriesLeadersForRoutes` is set.
    package var grantors = CacheGrantors()
    private var dirty: [ClientRoute] = []
    private var held = HeldRoutes()
    /// No route has a deadline before this time. It is recomputed when reached.
    private var wakeAt = Instant.distantFuture
    var queries = QueryTable()
    package var unlogged = UnloggedMessages()
    /// The number of ordered messages sent so far.
    private var ordered: UInt64 = 0
    /// Empty batches kept for reuse.
    private var pool: [CommandBatch] = []
    private var random: SeededRandom
    /// The number of frames that could not be parsed.
    package internal(set) var damagedFrames: UInt64 = 0

    /// The object owns this client and outlives it. The reference is not weak because that would
    /// make each of its retains and releases three times as expensive.
    package unowned(unsafe) var splitter: (any CommandSplitter)?

    package init(address: WorkerAddress, epoch: LivenessEpoch, map: RangeMap, seed: UInt64) {
        self.address = address
        self.epoch = epoch
        random = SeededRandom(seed: seed)
        let highest = StoreKind.allCases.map(\.rawValue).max() ?? 0
        routes = Array(repeating: [], count: Int(highest) + 1)
        learn(map.all, now: .zero)
        for descriptor in map.all {
            if let leader = descriptor.leader { recordHomes([descriptor], on: leader) }
        }
    }

    var lane: LaneID { LaneID(node: address.node, epoch: epoch, worker: address.worker) }

    // MARK: Commands

    /// Queues a command for the range that holds `key`. Its completion carries `token`.
    ///
    /// `write` must only append. Returns nil if the command was accepted. A caller that sets
    /// `mayExceedLimits` must bound its commands itself, using `hasRoom`. The command may wait
    /// until `deadline` for others; see `HeldRoutes`.
    package func propose(
        _ store: StoreKind, key: RawSpan, token: UInt64, now: Instant, by deadline: Instant = .zero,
        mayExceedLimits: Bool = false,
        _ write: (inout ByteWriter) -> Void
    ) -> ProposalRefusal? {
        if let refusal = refusal(of: key) { return refusal }
        guard let route = route(store, key) else { return .noRange }
        guard mayExceedLimits || route.hasRoomForCommand else { return .tooManyWaiting }
        let batch = openBatch(of: route, now: now)
        let start = batch.bytes.count
        batch.bytes.append(lengthPrefixed32: key)
        let lengthOffset = batch.bytes.count
        batch.bytes.append(bigEndian: UInt32(0))
        write(&batch.bytes)
        let size = batch.bytes.count - lengthOffset - 4
        guard size <= RangeLimits.commandBytesMax else {
            batch.bytes.truncate(to: start)
            if batch.tokens.isEmpty { recycle(route.waiting.removeLast()) }
            return .tooLarge
        }
        batch.bytes.patch(bigEndian: UInt32(truncatingIfNeeded: size), at: lengthOffset)
        batch.tokens.append(token)
        batch.lastCommandAt = lengthOffset
        route.waitingCommands += 1
        route.waitingBytes += batch.bytes.count - start
        schedule(route, by: deadline, isOnly: route.waitingCommands == 1)
        return nil
    }

    /// Why no command with this key can be proposed, whichever range it belongs to.
    @inline(__always)
    func refusal(of key: RawSpan) -> ProposalRefusal? {
        if isFenced { return .fenced }
        return key.byteCount > RangeLimits.keyBytesMax ? .tooLarge : nil
    }

    @inline(__always)
    private func schedule(_ route: ClientRoute, by deadline: Instant, isOnly: Bool) {
        if deadline == .zero || !held.hold(route, isOnly: isOnly, until: deadline) {
            markDirty(route)
        }
    }

    /// Has the next `flush` send the commands that wait for others.
    package func releaseHeldCommands() {
        while let route = held.takeNext() { markDirty(route) }
    }

    /// Lets the caller add to the newest command for the range that holds `key`, if that has not
    /// been sent. No other command is overtaken, and the completion remains one.
    ///
    /// `extend` gets the command's token, the offset of the command, and the bytes that end with
    /// it. It may append at most `RangeLimits.batchBytesMax` bytes, and returns whether it did.
    package func extendLastCommand(
        _ store: StoreKind, key: RawSpan, now: Instant, by deadline: Instant = .zero,
        _ extend: (_ token: UInt64, _ offset: Int, inout ByteWriter) -> Bool
    ) -> Bool {
        // Without a recent command, the lookup of the route would nearly always be wasted.
        guard !dirty.isEmpty || held.deadline != .distantFuture, !isFenced,
            let route = route(store, key), let batch = route.waiting.last,
            batch.lastCommandAt > 0, !batch.isFull, now < batch.openUntil,
            route.waitingBytes < RangeLimits.waitingBytesMax, let token = batch.tokens.last
        else { return false }
        let (start, end) = (batch.lastCommandAt + 4, batch.bytes.count)
        guard extend(token, start, &batch.bytes) else { return false }
        let size = UInt32(truncatingIfNeeded: batch.bytes.count - start)
        batch.bytes.patch(bigEndian: size, at: batch.lastCommandAt)
        route.waitingBytes += batch.bytes.count - end
        schedule(route, by: deadline, isOnly: false)
        return true
    }

    /// Whether the range that holds `key` can accept many more commands: at least half of its
    /// waiting queue is free.
    package func hasRoom(_ store: StoreKind, key: [UInt8]) -> Bool {
        key.withRawSpan { hasRoom(store, key: $0) }
    }

    package func hasRoom(_ store: StoreKind, key: RawSpan) -> Bool {
        guard !isFenced, let route = route(store, key) else { return false }
        return route.waitingCommands < RangeLimits.waitingCommandsMax / 2
            && route.waitingBytes < RangeLimits.waitingBytesMax / 2
    }

    package func propose(
        _ store: StoreKind, key: [UInt8], token: UInt64, now: Instant, by deadline: Instant = .zero,
        mayExceedLimits: Bool = false, _ write: (inout ByteWriter) -> Void
    ) -> ProposalRefusal? {
        key.withRawSpan {
            propose(
                store, key: $0, token: token, now: now, by: deadline,
                mayExceedLimits: mayExceedLimits, write)
        }
    }

    func openBatch(of route: ClientRoute, now: Instant) -> CommandBatch {
        if let last = route.waiting.last, !last.isFull, now < last.openUntil { return last }
        return addBatch(to: route, now: now)
    }

    @inline(__always)
    func addBatch(to route: ClientRoute, now: Instant) -> CommandBatch {
        let batch = pool.popLast() ?? CommandBatch()
        batch.start(at: now)
        route.waiting.append(batch)
        wakeAt = min(wakeAt, now + RangeLimits.unproposedTimeMax)
        return batch
    }

    func recycle(_ batch: CommandBatch) {
        // A batch that has grown large is not pooled, so that its memory is freed.
        guard batch.bytes.count <= RangeLimits.batchBytesMax, batch.recordBytes == 0 else { return }
        if pool.count < 64 { pool.append(batch) }
    }

    /// The destination of a message to the range that holds `key`, or nil if no leader is known.
    package func leader(_ store: StoreKind, key: RawSpan) -> WorkerAddress? {
        route(store, key)?.descriptor.leader
    }

    /// Sends a message to the leader's machine of the range that holds `key`. The message is sent
    /// immediately and is not acknowledged, so it may be lost. Returns false if no leader is known.
    /// Pass `known` if the leader's home worker has just sent something: this client may know
    /// nothing about a range that has been idle for long.
    package func send(
        _ kind: MessageKind, _ store: StoreKind, key: RawSpan, to known: WorkerAddress? = nil,
        sendBuffer: SendBuffer,
        _ write: (inout ByteWriter) -> Void
    ) -> Bool {
        guard let descriptor = route(store, key)?.descriptor,
            let leader = known ?? descriptor.leader
        else { return false }
        var serial = MachineMessage.Serial.none
        if kind.isOrderedOnce {
            ordered += 1
            serial = MachineMessage.Serial(epoch: epoch, number: ordered)
        }
        sendBuffer.send(kind, to: leader) { writer in
            MachineMessage.encodeHead(
                range: descriptor.id, boundaryVersion: descriptor.boundaryVersion, key: key,
                serial: serial, into: &writer)
            write(&writer)
        }
        return true
    }

    // MARK: Turn

    /// Visits the ranges that have commands waiting for this turn's `flush`. `body` may propose.
    package func forEachRangeWithNewCommands(_ body: (RangeID) -> Void) {
        for index in 0..<dirty.count where !dirty[index].waiting.isEmpty {
            body(dirty[index].descriptor.id)
        }
    }

    /// Sends the requests collected in this turn and those due for a resend.
    package func flush(_ sendBuffer: SendBuffer, now: Instant) {
        guard !dirty.isEmpty else { return }
        var work: [ClientRoute] = []
        swap(&work, &dirty)
        for route in work {
            route.isDirty = false
            if !route.queries.isEmpty, let home = routeReplica(of: route.descriptor.id, at: now) {
                sendQueries(of: route, to: home, sendBuffer)
            }
            if route.descriptor.leader == nil { route.tryNextMember() }
            guard let leader = route.descriptor.leader else {
                retry(route, by: min(route.retryAt, now + backoff(route.refusals, refused: true)))
                route.refusals += 1
                continue
            }
            sendBatches(of: route, to: leader, sendBuffer, now)
            sendQueries(of: route, to: leader, sendBuffer)
        }
        guard dirty.isEmpty else { return }
        // Keep the buffer, so that the next turn allocates none.
        work.removeAll(keepingCapacity: true)
        dirty = work
    }

    /// The replica of a `dist` range that serves this worker's queries, or nil for the leader.
    private func routeReplica(of range: RangeID, at now: Instant) -> WorkerAddress? {
        queriesLeadersForRoutes ? grantors.grantor(of: range, at: now) : homes[range]
    }

    private func sendBatches(
        of route: ClientRoute, to leader: WorkerAddress, _ sendBuffer: SendBuffer, _ now: Instant
    ) {
        if route.mustResend {
            route.mustResend = false
            if route.mustProbe { sendProbe(of: route, to: leader, sendBuffer, now) }
            resend(after: 0, of: route, to: leader, sendBuffer)
            if route.inFlight.isEmpty {
                route.retryAt = .distantFuture
            } else {
                awaitResponse(of: route, attempts: route.attempts, now)
            }
            route.attempts += 1
        }
        guard !route.isStopped, !route.waiting.isEmpty else { return }
        let isFirst = route.inFlight.isEmpty
        var sealed = 0
        while sealed < route.waiting.count, route.hasWindow {
            let batch = route.waiting[sealed]
            batch.seal(
                number: route.nextNumber, lane: lane, descriptor: route.descriptor, now: now)
            route.nextNumber += 1
            route.waitingCommands -= batch.tokens.count
            route.waitingBytes -= batch.bytes.count - CommandEnvelope.headBytes
            route.inFlight.append(batch)
            send(batch, of: route, to: leader, sendBuffer, isFirst: true)
            sealed += 1
        }
        route.waiting.removeFirst(sealed)
        if isFirst { awaitResponse(of: route, attempts: 0, now) }
    }

    /// Schedules a resend of the batches in flight in case no response arrives. The timeout grows
    /// with their size, because resending a large command would only delay it.
    func awaitResponse(of route: ClientRoute, attempts: Int, _ now: Instant) {
        let byteCount = route.inFlight.reduce(0) { $0 + $1.byteCount }
        let travel = Duration.milliseconds(Int64(byteCount / RangeLimits.bytesPerMillisecond))
        retry(route, by: now + travel + backoff(attempts, refused: false))
    }

    /// Sends the batches in flight that follow `number`, up to the next large one.
    func resend(
        after number: UInt64, of route: ClientRoute, to leader: WorkerAddress,
        _ sendBuffer: SendBuffer
    ) {
        route.offeredNumber = 0
        for batch in route.inFlight where batch.number > number && route.offeredNumber == 0 {
            send(batch, of: route, to: leader, sendBuffer)
        }
    }

    func send(
        _ batch: CommandBatch, of route: ClientRoute, to leader: WorkerAddress,
        _ sendBuffer: SendBuffer, isFirst: Bool = false
    ) {
        batch.writeHead(lane: lane)
        batch.bytes.patch(
            bigEndian: sendBuffer.versions.active.rawValue,
            at: CommandEnvelope.proposerVersionOffset)
        // Small commands alone fill less than twice the size at which a batch is full.
        if batch.recordBytes > 0 || batch.bytes.count / 2 >= sendBuffer.largeBytesMin,
            offer(batch, of: route, to: leader, sendBuffer)
        {
            return
        }
        // A repeat is copied, because its predecessor may lie unclaimed in the exchange.
        if isFirst, leader.node == address.node,
            let ticket = sendBuffer.buffers?.deposit(batch: batch.bytes.bytes)
        {
            return sendBuffer.send(.largeProposal, to: leader) { $0.append(bigEndian: ticket) }
        }
        sendBuffer.send(.proposal, to: leader) { $0.append(batch.bytes.bytes) }
    }

    func markDirty(_ route: ClientRoute) {
        if route.isDirty { return }
        route.isDirty = true
        route.hold.release()
        dirty.append(route)
    }

    /// The ranges that have commands waiting or in flight.
    package var rangesWithPendingCommands: [RangeID] {
        routes.joined().filter { !$0.inFlight.isEmpty || !$0.waiting.isEmpty }.map(\.descriptor.id)
    }

    /// No command to the store that was proposed before this time can still be applied.
    package func oldestPendingCommand(_ store: StoreKind) -> Instant {
        routes[Int(store.rawValue)].reduce(.distantFuture) {
            min($0, ($1.inFlight.first ?? $1.waiting.first)?.createdAt ?? .distantFuture)
        }
    }

    /// Whether a command that has completed as `unknown` can still be applied.
    package func hasAbandonedCommands(_ store: StoreKind) -> Bool {
        routes[Int(store.rawValue)].contains { $0.inFlight.first?.isAbandoned == true }
    }

    /// When `tick` should next be called. May be too early, but is never too late.
    package var nextDeadline: Instant {
        min(min(queries.retryAt, wakeAt), min(unlogged.nextDeadline, held.deadline))
    }

    /// Retries requests without a response and fails those that have timed out.
    package func tick(now: Instant, completions: CompletionList) {
        if held.deadline <= now { releaseHeldCommands() }
        if wakeAt <= now {
            wakeAt = .distantFuture
            for store in routes {
                for route in store {
                    if route.deadline <= now { tick(route, now, completions) }
                    wakeAt = min(wakeAt, route.deadline)
                }
            }
        }
        guard queries.retryAt <= now else { return }
        for request in queries.takeDue(at: now) { retry(request, now, completions) }
    }

    private func tick(_ route: ClientRoute, _ now: Instant, _ completions: CompletionList) {
        if route.retryAt <= now {
            route.retryAt = .distantFuture
            route.mustResend = true
            route.suspectLeader(at: now)
            markDirty(route)
        }
        expireWaiting(of: route, now, completions)
        for batch in route.inFlight where !batch.isAbandoned && route.timeout(ofSent: batch) <= now
        {
            for token in batch.tokens { completions.append(token: token, .unknown) }
            batch.isAbandoned = true
        }
    }

    private func expireWaiting(
        of route: ClientRoute, _ now: Instant, _ completions: CompletionList
    ) {
        var hasGap = false
        for batch in route.waiting where !batch.isOverdue {
            let isDue = route.timeout(ofWaiting: batch) <= now
            guard isDue || hasGap else { break }
            let byteCount = batch.bytes.count
            let expired = batch.expire(isOverdue: isDue) { token in
                switch splitter?.timeout(of: token) ?? .own {
                case .own: return !isDue
                case .never: return true
                case .shared:
                    hasGap = true
                    return false
                }
            }
            for token in expired { completions.append(token: token, .unavailable) }
            route.waitingCommands -= expired.count
            let kept = batch.tokens.isEmpty ? CommandEnvelope.headBytes : batch.bytes.count
            route.waitingBytes -= byteCount - kept
            if batch.tokens.isEmpty { recycle(batch) }
        }
        route.waiting.removeAll { $0.tokens.isEmpty }
    }

    func retry(_ route: ClientRoute, by moment: Instant) {
        route.retryAt = moment
        wakeAt = min(wakeAt, moment)
    }

    /// Exponential backoff with 25 % jitter in either direction. It doubles with every rejection,
    /// or with every round of attempts without a response.
    func backoff(_ attempts: Int, refused: Bool) -> Duration {
        let first = refused ? RangeLimits.refusedRetryAfter : RangeLimits.retryAfter
        let longest = refused ? RangeLimits.refusedRetryAfterMax : RangeLimits.retryAfterMax
        let doublings = refused ? attempts : attempts / RangeLimits.repeatsPerDoubling
        let span = min(first.nanoseconds << Int64(min(doublings, 12)), longest.nanoseconds)
        return .nanoseconds(span * 3 / 4 + Int64(random.below(Int(span / 2) + 1)))
    }
}
