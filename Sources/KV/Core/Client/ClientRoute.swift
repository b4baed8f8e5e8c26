import Base

/// The proposer's side of one lane, with what waits to enter it.
///
/// ```
///  waiting (no number yet)          in flight (numbered, sent, not answered)
///  [open] [full] [full]   --seal-->  next-1 ... oldest      at most 16 apart
/// ```
/// Its descriptor is the one the lane was numbered under. News of a cut is taken up only when it
/// is certain which numbers were applied before it: with nothing in flight, or by the range's
/// own answer. Owned by a `RangeClient`; there is one for every part of the key space.
final class ClientRoute {
    /// The part of the key space this lane serves, and where it is sent.
    var descriptor: RangeDescriptor
    /// Nobody has told that `descriptor.leader` leads: it is asked next, or was hinted at.
    private(set) var isLeaderGuessed = false
    /// Place among the voters of the member that was last asked in its turn.
    private var lastAsked = -1
    /// First bytes of the start, for quick search.
    let prefix: UInt64
    /// Number of the next batch. The range accepts no other after those in flight.
    var nextNumber: UInt64
    /// Ascending numbers; answers may come in any order.
    var inFlight: [CommandBatch] = []
    /// In order of arrival; the last one may be open.
    var waiting: [CommandBatch] = []
    var waitingCommands = 0
    var waitingBytes = 0
    /// Questions to send at the next flush, by request.
    var queries: [UInt64] = []
    /// When what is in flight is sent again.
    var retryAt = Instant.distantFuture
    /// Sendings since the range last said anything, and refusals since the last sign of progress.
    var attempts = 0
    var refusals = 0
    /// What is in flight goes out again at the next flush.
    var mustResend = false
    /// Refused: no new number before one in flight has been applied.
    var isStopped = false
    /// When the range last said anything, or another member was last tried.
    var heardAt = Instant.zero
    /// In the client's list of routes to flush.
    var isDirty = false

    init(descriptor: RangeDescriptor, nextNumber: UInt64) {
        self.descriptor = descriptor
        self.nextNumber = nextNumber
        prefix = descriptor.bounds.start.withUnsafeBytes { KeyOrder.prefix($0) }
    }

    /// Whether one more number stays within the ring of results, counted from the oldest number
    /// that may still be repeated.
    var hasWindow: Bool {
        guard let oldest = inFlight.first else { return true }
        return nextNumber - oldest.number < UInt64(RangeLimits.laneWindow)
    }

    /// The moment at which `RangeClient.tick` has something to do here.
    var deadline: Instant {
        var earliest = retryAt
        if let first = waiting.first {
            earliest = min(earliest, first.createdAt + RangeLimits.unproposedTimeMax)
        }
        for batch in inFlight where !batch.isAbandoned {
            earliest = min(earliest, batch.proposedAt + RangeLimits.outcomeTimeMax)
        }
        return earliest
    }

    /// Whoever was asked does not know who leads, or is silent: another member's first worker is
    /// asked, who knows or is told. All get their turn, whatever hints say: members that are wrong
    /// about the leader could lead from one to the other for good.
    func askNextMember() {
        let members = descriptor.voters
        guard members.count > 1 || descriptor.leader == nil, !members.isEmpty else { return }
        let silent = descriptor.leader?.node
        repeat {
            lastAsked = (lastAsked + 1) % members.count
        } while members.count > 1 && members[lastAsked] == silent
        descriptor.leader = WorkerAddress(node: members[lastAsked], worker: WorkerIndex(0))
        isLeaderGuessed = true
    }

    /// Somebody has answered as only a leader does. Else a guess might stay for good: what is sent
    /// unconfirmed gets no refusal. True if it had been a guess.
    @discardableResult
    func heardLeader(_ address: WorkerAddress) -> Bool {
        guard isLeaderGuessed else { return false }
        descriptor.leader = address
        isLeaderGuessed = false
        return true
    }

    /// What `known` says of leader and members, if that is new. The lane's bounds stay: a range
    /// that was cut since still has to answer what is in flight, wherever it has moved.
    func update(in known: RangeDescriptor) -> RangeDescriptor? {
        guard known.boundaryVersion >= descriptor.boundaryVersion else { return nil }
        var update = known
        (update.bounds, update.boundaryVersion) = (descriptor.bounds, descriptor.boundaryVersion)
        return update.isNewer(than: descriptor) ? update : nil
    }

    /// Takes news of the same range.
    func learn(_ update: RangeDescriptor) {
        descriptor = update
        isLeaderGuessed = false
    }

    /// Nothing was answered in time. A leader that is slow with one answer gives others.
    func doubtLeader(at now: Instant) {
        guard heardAt + RangeLimits.retryAfter <= now else { return }
        heardAt = now
        askNextMember()
    }

    /// A place that does not lead says who does, if it knows. It may say so once for each batch.
    func follow(hint: WorkerAddress?, from sender: WorkerAddress) {
        guard sender == descriptor.leader else { return }
        guard let hint, hint != sender else { return askNextMember() }
        descriptor.leader = hint
        isLeaderGuessed = true
        // It is worth trying at once.
        refusals = min(refusals, 1)
    }

    /// The routes that take over when the range was cut into `tiles`.
    ///
    /// Batches below `next` were applied before the cut: they stay whole with the range that
    /// answers their repeats. Those from `next` on were not, and never will be under the old
    /// version: each is cut, and every part keeps the number, empty or not.
    func cut(
        into tiles: [RangeDescriptor], next: UInt64, by splitter: (any CommandSplitter)?
    ) -> [ClientRoute] {
        let splitter = descriptor.id.store == .inbox ? splitter : nil
        let routes = tiles.map { ClientRoute(descriptor: $0, nextNumber: nextNumber) }
        let keeper = routes.first { $0.descriptor.id == descriptor.id } ?? routes[0]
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
                route.waitingBytes += part.bytes.count
            }
        }
        for route in routes { route.mustResend = !route.inFlight.isEmpty }
        return routes
    }

    /// Forgets everything: its heirs have it.
    func retire() {
        inFlight = []
        waiting = []
        queries = []
        mustResend = false
        retryAt = .distantFuture
    }

    private func deal(
        _ batch: CommandBatch, to routes: [ClientRoute], _ splitter: (any CommandSplitter)?
    ) -> [CommandBatch] {
        let parts = routes.map { _ in CommandBatch() }
        for part in parts { part.start(at: batch.createdAt) }
        batch.cut(into: Array(zip(routes.map(\.descriptor.bounds), parts)), by: splitter)
        return parts
    }
}
