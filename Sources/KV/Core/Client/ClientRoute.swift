import Base

/// The proposer's side of one lane, including the batches that wait to enter it.
///
/// ```
///   waiting (no number yet)          in flight (numbered, sent, no response yet)
///   [open] [full] [full]   --seal-->  next-1 ... oldest      at most 16 apart
/// ```
/// `descriptor` is the one under which the lane's batches were numbered. The route adopts a split
/// only when it is certain which numbers were applied before the split: either nothing is in
/// flight, or the range's own response says so. Owned by a `RangeClient`, which has one route for
/// every part of the key space.
final class ClientRoute {
    /// The part of the key space that this lane serves, and the leader to send to.
    var descriptor: RangeDescriptor
    /// Whether `descriptor.leader` is unconfirmed: it is only the next member to try, or came from
    /// a hint.
    private(set) var isLeaderGuessed = false
    /// The worker that applied the latest batch, and when that batch was first sent. The worker led
    /// the range at some later time. A timeout does not change this, unlike `descriptor.leader`.
    private(set) var lastApplied: (leader: WorkerAddress, proposedAt: Instant)?
    /// The index among the voters of the member that was last tried in round-robin order.
    private var lastAsked = -1
    /// The first eight bytes of the start key, to speed up the search.
    let prefix: UInt64
    /// The number of the next batch. After the batches in flight, the range accepts only this
    /// number.
    var nextNumber: UInt64
    /// Sorted by ascending number. Responses may arrive in any order.
    var inFlight: [CommandBatch] = []
    /// In order of arrival; the last one may be open.
    var waiting: [CommandBatch] = []
    var waitingCommands = 0
    var waitingBytes = 0
    @inline(__always)
    var hasRoomForCommand: Bool {
        waitingCommands < RangeLimits.waitingCommandsMax
            && waitingBytes < RangeLimits.waitingBytesMax
    }
    /// The request IDs of the queries to send at the next flush.
    var queries: [UInt64] = []
    /// When to resend the batches in flight.
    var retryAt = Instant.distantFuture
    /// Send attempts since the range last responded, and rejections since the last progress.
    var attempts = 0
    var refusals = 0
    /// Whether the next flush resends the batches in flight.
    var mustResend = false
    /// Whether the next resend includes a probe; see `RangeClient+LostWrites`.
    var mustProbe = false
    /// Set after a rejection. No new batch is numbered until one in flight has been applied.
    var isStopped = false
    /// The number of the large batch that the leader has yet to fetch, or 0. Later batches wait.
    var offeredNumber: UInt64 = 0
    /// When the leader last showed that it is fetching a large batch, or waits for memory to do so.
    /// No timeout of a command begins earlier.
    var offerHeardAt = Instant.zero
    /// When the range last responded, or when the route last switched to another member.
    var heardAt = Instant.zero
    /// Whether the route is in the client's list of routes to flush.
    var isDirty = false
    var hold = HeldRoutes.Marks()
    /// When the client first learned that the range has been split.
    private(set) var splitSeenAt: Instant?

    init(descriptor: RangeDescriptor, nextNumber: UInt64) {
        self.descriptor = descriptor
        self.nextNumber = nextNumber
        prefix = descriptor.bounds.start.withUnsafeBytes { KeyOrder.prefix($0) }
    }

    /// Whether one more number fits in the range's ring of results, counted from the oldest number
    /// that may still be retried.
    var hasWindow: Bool {
        guard let oldest = inFlight.first else { return true }
        return nextNumber - oldest.number < UInt64(RangeLimits.laneWindow) && offeredNumber == 0
    }

    func timeout(ofWaiting batch: CommandBatch) -> Instant {
        max(batch.createdAt, offerHeardAt) + RangeLimits.unproposedTimeMax
    }

    func timeout(ofSent batch: CommandBatch) -> Instant {
        max(batch.proposedAt, offerHeardAt) + RangeLimits.outcomeTimeMax
    }

    /// The time at which `RangeClient.tick` next has work for this route.
    var deadline: Instant {
        var earliest = retryAt
        if let first = waiting.first(where: { !$0.isOverdue }) {
            earliest = min(earliest, timeout(ofWaiting: first))
        }
        for batch in inFlight where !batch.isAbandoned {
            earliest = min(earliest, timeout(ofSent: batch))
        }
        return earliest
    }

    /// Switches to the first worker of the next voter, which knows the leader or will learn it.
    /// Called when the current target is silent or does not know the leader. Every voter is tried
    /// in turn regardless of hints, because members with wrong information could redirect to each
    /// other forever.
    func tryNextMember() {
        let members = descriptor.voters
        guard members.count > 1 || descriptor.leader == nil, !members.isEmpty else { return }
        let silent = descriptor.leader?.node
        repeat {
            lastAsked = (lastAsked + 1) % members.count
        } while members.count > 1 && members[lastAsked] == silent
        descriptor.leader = WorkerAddress(node: members[lastAsked], worker: WorkerIndex(0))
        isLeaderGuessed = true
    }

    /// Confirms the leader after a response that only a leader can give. Without this a guess could
    /// stay forever, because unacknowledged messages are never rejected. Returns true if the leader
    /// had been a guess.
    @discardableResult
    func confirmLeader(_ address: WorkerAddress) -> Bool {
        guard isLeaderGuessed else { return false }
        descriptor.leader = address
        isLeaderGuessed = false
        return true
    }

    /// Responses may arrive in any order.
    func recordApplied(_ batch: CommandBatch, by leader: WorkerAddress) {
        confirmLeader(leader)
        guard lastApplied?.proposedAt ?? .zero <= batch.proposedAt else { return }
        lastApplied = (leader, batch.proposedAt)
    }

    /// Returns the leader and members of `known` if they are newer, or nil. The lane keeps its own
    /// bounds: a range that has been split since must still respond to the batches in flight,
    /// wherever it has moved.
    func update(in known: RangeDescriptor) -> RangeDescriptor? {
        guard known.boundaryVersion >= descriptor.boundaryVersion else { return nil }
        var update = known
        (update.bounds, update.boundaryVersion) = (descriptor.bounds, descriptor.boundaryVersion)
        return update.isNewer(than: descriptor) ? update : nil
    }

    /// Adopts a newer descriptor of the same range.
    func learn(_ update: RangeDescriptor) {
        descriptor = update
        isLeaderGuessed = false
    }

    /// `other` is a descriptor that overlaps this route.
    func recordSplit(ifShownBy other: RangeDescriptor, now: Instant) {
        guard splitSeenAt == nil, other.boundaryVersion > descriptor.boundaryVersion else { return }
        splitSeenAt = now
    }

    /// Called on a timeout. Tries another member unless the range has responded recently, since a
    /// leader that is slow with one response still sends others.
    func suspectLeader(at now: Instant) {
        guard heardAt + RangeLimits.retryAfter <= now else { return }
        heardAt = now
        tryNextMember()
    }

    /// Follows the leader hint in a `notLeader` response. The same sender may respond once per
    /// batch, so only a response from the current target counts.
    func follow(hint: WorkerAddress?, from sender: WorkerAddress) {
        guard sender == descriptor.leader else { return }
        guard let hint, hint != sender else { return tryNextMember() }
        descriptor.leader = hint
        isLeaderGuessed = true
        // Retry the hinted leader without a long backoff.
        refusals = min(refusals, 1)
    }

    /// Returns the routes that replace this one after the range was split into `tiles`.
    ///
    /// Batches numbered below `next` were applied before the split. They stay intact with the range
    /// that responds to their retries. Batches from `next` on were not applied, and never will be
    /// under the old boundary version. Each of them is split, and every part keeps the number, even
    /// if the part is empty.
    func cut(
        into tiles: [RangeDescriptor], next: UInt64, by splitter: (any CommandSplitter)?
    ) -> [ClientRoute] {
        let routes = tiles.map { ClientRoute(descriptor: $0, nextNumber: nextNumber) }
        let keeper = routes.first { $0.descriptor.id == descriptor.id } ?? routes[0]
        if keeper.descriptor.id == descriptor.id { keeper.lastApplied = lastApplied }
        for batch in inFlight {
            if batch.number < next {
                keeper.inFlight.append(batch)
                continue
            }
            for (route, part) in zip(routes, deal(batch, to: routes, splitter)) {
                part.number = batch.number
                part.proposedAt = batch.proposedAt
                part.isAbandoned = batch.isAbandoned
                part.range = route.descriptor.id
                part.boundaryVersion = route.descriptor.boundaryVersion
                route.inFlight.append(part)
            }
        }
        for batch in waiting {
            for (route, part) in zip(routes, deal(batch, to: routes, splitter))
            where !part.tokens.isEmpty {
                route.waiting.append(part)
                route.waitingCommands += part.tokens.count
                route.waitingBytes += part.bytes.count - CommandEnvelope.headBytes
            }
        }
        for route in routes {
            route.mustResend = !route.inFlight.isEmpty
            route.offerHeardAt = offerHeardAt
        }
        return routes
    }

    /// Clears the route after its successors have taken over its contents.
    func retire() {
        inFlight = []
        waiting = []
        queries = []
        mustResend = false
        retryAt = .distantFuture
        hold.release()
    }

    private func deal(
        _ batch: CommandBatch, to routes: [ClientRoute], _ splitter: (any CommandSplitter)?
    ) -> [CommandBatch] {
        let parts = routes.map { _ in CommandBatch() }
        for part in parts { part.start(at: batch.createdAt) }
        batch.cut(
            into: Array(zip(routes.map(\.descriptor.bounds), parts)), of: descriptor.id.store,
            by: splitter)
        return parts
    }
}
