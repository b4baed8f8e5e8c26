import Base
import Inbox
import Policy

/// Replays streams to the connections of one worker.
///
/// ```
///   tenant's window -> read a page -> write it to the client, or feed it to its queue
///         ^                                |
///         +---- more; a `PartitionTail` has the pages of a finished partition
/// ```
/// History and live messages have separate windows, so that long replays do not delay live readers.
/// Owned by a `SubscriptionHandler`. Bounded by `tenantReplaysMax`.
final class StreamReaders {
    /// The kinds of read that have separate windows. The raw value is an index into `windows`.
    private enum ReadKind: Int {
        case history, live
    }

    /// A subscription that waits for a page.
    private struct Reader {
        let subscription: StreamSubscription
        let kind: ReadKind
        var charge: WindowCharge
        /// Pays for a page that is expected to be large.
        let admission: LargeMemory.Admission?
    }

    /// The reads of history that one tenant may have in flight. Their pages can be large.
    private static var historyReadsMax: Int { 2 }
    /// The live reads that one tenant may have in flight. Each asks for only `pageBytesMin`.
    private static var liveReadsMax: Int { 128 }
    /// The replays of one tenant on one worker.
    static var tenantReplaysMax: Int { 65_536 }
    /// Less than `RangeLimits.retryAfter`, so that a waiting tail does not look like a lost query.
    private static var tickInterval: Duration { .milliseconds(400) }
    /// After this many ticks, all readers look at their partitions. A persistent reader of a silent
    /// key then stores its progress, before retention passes its cursor.
    private static var ticksPerReview: UInt32 { 750 }
    /// The readers that are behind divide this many bytes among their pages.
    private static var sharedPageBytes: Int { 1 << 20 }
    private static var pageBytesMin: Int { 16 << 10 }

    let services: WorkerServices
    let accessChecker: AccessChecker
    let deliverer: Deliverer
    let router: PublishRouter
    /// It owns these readers, and outlives them.
    unowned(unsafe) let subscriptionHandler: SubscriptionHandler
    var scratch = ByteWriter(capacity: 512)
    private var bySession: [SessionRef: [StreamSubscription]] = [:]
    private var countByTenant: [Int32: Int] = [:]
    private var lastSerial: UInt64 = 0
    /// Indexed by `ReadKind`.
    private var windows = [historyReadsMax, liveReadsMax].map {
        TenantWindows<StreamSubscription>(limit: $0)
    }
    /// The subscriptions that share each read in flight.
    private var reads: [StreamRead: [Reader]] = [:]
    /// The subscriptions that wait for the pool `forwards`, oldest first.
    private var poolWaiters: [(subscription: StreamSubscription, since: Instant)] = []
    var tails: [SessionName: PartitionTail] = [:]
    /// By serial, the subscriptions that have a `noticeAt`.
    var awaitingNotice: [UInt64: StreamSubscription] = [:]
    /// For sessions whose replays are not known yet, the `accessTopic` of those with a `Loss`.
    var earlyLosses: [SessionRef: Set<[UInt8]>] = [:]
    private var delayed: [StreamSubscription] = []
    private var hasTimer = false
    private var ticks: UInt32 = 0

    init(_ owner: SubscriptionHandler) {
        services = owner.services
        accessChecker = owner.accessChecker
        deliverer = owner.deliverer
        router = owner.router
        subscriptionHandler = owner
    }

    // MARK: Subscriptions

    func subscriptions(of session: SessionRef) -> [StreamSubscription] { bySession[session] ?? [] }
    var allSubscriptions: [StreamSubscription] { bySession.values.flatMap { $0 } }
    func count(of tenant: TenantSlot) -> Int { countByTenant[tenant.index] ?? 0 }

    func subscription(_ filter: [UInt8], of session: SessionRef) -> StreamSubscription? {
        bySession[session]?.first { $0.stored.subscription.filter == filter }
    }

    func nextSerial() -> UInt64 {
        lastSerial += 1
        return lastSerial
    }

    /// Returns nil for a repeated subscription, which only changes its options.
    func add(_ replay: StoredReplay, _ session: SessionHandle) -> StreamSubscription? {
        if let old = subscription(replay.subscription.filter, of: session.ref) {
            if old.stored.cursor.layout == replay.cursor.layout {
                old.stored.subscription = replay.subscription
                return nil
            }
            end(old)
        }
        let tenant = services.tenants.name(of: session.pointee.tenant)
        guard
            let new = StreamSubscription(replay, serial: nextSerial(), session, tenantName: tenant)
        else { return nil }
        bySession[session.ref, default: []].append(new)
        countByTenant[new.tenant.index, default: 0] += 1
        services.metrics[.streamReaders] &+= 1
        schedule(new)
        armTimer()
        return new
    }

    func end(_ subscription: StreamSubscription) {
        guard exchange(&subscription.phase, with: .ended) != .ended else { return }
        bySession[subscription.session]?.removeAll { $0 === subscription }
        if bySession[subscription.session]?.isEmpty == true {
            bySession[subscription.session] = nil
        }
        countByTenant[subscription.tenant.index]? -= 1
        services.metrics[.streamReaders] &-= 1
        for tail in subscription.tails.values { tail.remove(subscription) }
    }

    func remove(_ session: SessionRef) {
        earlyLosses[session] = nil
        for one in subscriptions(of: session) { end(one) }
    }

    // MARK: Scheduling

    func schedule(_ subscription: StreamSubscription) {
        guard subscription.phase != .ended else { return }
        subscription.phase = subscription.reader.isAtEnd ? .idle : .busy
        guard subscription.phase == .busy else { return }
        let kind: ReadKind = subscription.isLive ? .live : .history
        windows[kind.rawValue].wait(subscription, of: subscription.tenant, now: services.now)
    }

    func delay(_ subscription: StreamSubscription, as phase: StreamSubscription.Phase) {
        guard subscription.phase != .ended else { return }
        subscription.phase = phase
        if !exchange(&subscription.awaitsTick, with: true) { delayed.append(subscription) }
    }

    /// Call this when a client has taken some of its messages.
    func resume(_ session: SessionHandle) {
        guard !delayed.isEmpty else { return }
        for one in subscriptions(of: session.ref)
        where one.phase == .blocked && hasRoom(one, session) { schedule(one) }
    }

    /// Starts the reads for which the windows have room. Call this at the end of a turn.
    func advance() {
        advance(.history)
        advance(.live)
        if !poolWaiters.isEmpty { advancePoolWaiters() }
    }

    @inline(never)
    private func advancePoolWaiters() {
        while let (next, since) = poolWaiters.first {
            if next.phase == .busy {
                guard
                    let admission = services.nodeLoad.large.reserve(
                        next.largePageBytes, in: .forwards, waitingSince: since, now: services.now)
                else {
                    return services.reviewLargeRecords(by: services.now + LargeMemory.pollInterval)
                }
                read(next, as: .history, admission: admission)
            }
            poolWaiters.removeFirst()
        }
    }

    private func advance(_ kind: ReadKind) {
        guard windows[kind.rawValue].hasWaiters else { return }
        while let next = windows[kind.rawValue].next(now: services.now) {
            guard next.phase == .busy, let session = services.find(next.session) else { continue }
            if !hasRoom(next, session) {
                delay(next, as: .blocked)
            } else if next.largePageBytes > 0 {
                poolWaiters.append((next, services.now))
            } else {
                read(next, as: kind)
            }
        }
    }

    private func armTimer() {
        guard !bySession.isEmpty, !exchange(&hasTimer, with: true) else { return }
        _ = services.timers.schedule(
            at: services.now + Self.tickInterval, token: 0, kind: TimerKind.streams.rawValue)
    }

    func tick() {
        hasTimer = false
        ticks &+= 1
        for one in exchange(&delayed, with: []) {
            one.awaitsTick = false
            if one.phase == .blocked || one.phase == .failed { schedule(one) }
        }
        tails = tails.filter { !$0.value.isEmpty }
        // The order of a dictionary differs between runs, and simulations must repeat exactly.
        for tail in tails.values.sorted(by: {
            $0.name.clientID.lexicographicallyPrecedes($1.name.clientID)
        }) {
            ticks % Self.ticksPerReview == 0 ? wakeAll(tail) : watch(tail)
        }
        wakeForNotices()
        armTimer()
    }

    // MARK: Reading

    /// `handle` gets no bytes if the range has not responded.
    func send(_ query: InboxQuery, to name: SessionName, then handle: @escaping ([UInt8]) -> Void)
        -> Bool
    {
        services.query(query, about: name) { handle($0 ?? []) }
    }

    private func read(
        _ subscription: StreamSubscription, as kind: ReadKind,
        admission: LargeMemory.Admission? = nil
    ) {
        if subscription.awaitsStream, waitsForNewStream(subscription) { return }
        guard
            var read = subscription.reader.nextRead(
                messagesMax: subscription.pageMessages, now: .zero)
        else {
            return subscription.phase = .idle
        }
        let behind = 1 + windows[ReadKind.history.rawValue].waiterCount + delayed.count
        while read.bytesMax > Self.pageBytesMin,
            kind == .live || read.bytesMax * behind > Self.sharedPageBytes
        {
            read.bytesMax /= 2
        }
        var query = read
        query.now = services.messageTime
        let isSent =
            reads[read] != nil
            || send(.streamRead(query), to: read.partition) { [self, read] in readDone(read, $0) }
        guard isSent else { return delay(subscription, as: .failed) }
        let charge = windows[kind.rawValue].charge(1, to: subscription.tenant)
        reads[read, default: []].append(
            Reader(subscription: subscription, kind: kind, charge: charge, admission: admission))
    }

    private func readDone(_ read: StreamRead, _ result: [UInt8]) {
        let page = StreamPage.decode(result)
        for var reader in reads.removeValue(forKey: read) ?? [] {
            windows[reader.kind.rawValue].release(&reader.charge)
            let subscription = reader.subscription
            guard subscription.phase == .busy, let session = services.find(subscription.session)
            else { continue }
            if let page {
                subscription.awaitsStream = false
                deliver(page, subscription, admission: reader.admission, session)
            } else if InboxResult.status(of: result) == .noSession, !subscription.awaitsStream,
                !router.isLeaseSuspended
            {
                // During a repair, a missing partition is about to be created again.
                streamDeleted(subscription, session)
            } else {
                delay(subscription, as: .failed)
            }
        }
    }
}
