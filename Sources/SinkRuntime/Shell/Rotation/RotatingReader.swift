import Base
import Inbox
import NodeAPI
import Policy
import Queues
import Sinks

/// Reads and acknowledges the tenants' queues for one partition of a sink for all tenants, as
/// `TenantRotation` decides.
///
/// ```
///   list the queues with messages --> fetch from each --> acknowledge by incarnation
///     ^--- each second, and when a leader has stored another message
/// ```
/// It attaches to none of them, so an idle tenant costs nothing. The partition's own queue stays
/// empty, and only names the owner. Confined to the partition's thread.
final class RotatingReader: PartitionReader {
    /// How long `read` waits for responses that would make the next batch larger.
    private static let fillTime = Duration.milliseconds(50)
    /// How long the ranges have to show that their queues have outlived a purge.
    private static let purgeCheckTime = Duration.seconds(1)

    private let run: PartitionRun
    private let channel: NodeChannel
    private let batchMessages: Int
    private var rotation: TenantRotation
    private var pace: ListingPace
    private var listing: BacklogListing
    private var letters: TenantLetters
    private var retries = TenantRetries()
    private var fetches: OpenRequests<TenantRotation.Fetch>
    private var acknowledgements: OpenRequests<TenantRotation.Acknowledgement>
    private var ownerQuery: OpenRequests<Void>
    /// The buckets of each inbox range, and when to look them up again.
    private var ranges: (buckets: [Range<Int>], due: Instant) = ([], .zero)
    /// Set after a failure, so that a range that refuses at once is not asked in a loop.
    private var acknowledgesAt = Instant.zero
    /// The revision of the purges that all held messages have outlived.
    private var purgesRevision: UInt64
    /// The queues whose tenant may have been purged while letters of theirs were stored, and when
    /// to check them again. Their tenants are passed over, so a successor gets no letters yet.
    private var doubts: (queues: [TenantRotation.QueueID], due: Instant) = ([], .zero)

    init(_ run: PartitionRun, window: ReaderCredit.Amount, batchDelay: Duration) {
        self.run = run
        channel = run.channel
        batchMessages = max(window.messages / SinkLimits.creditBatches, 1)
        rotation = TenantRotation(window: window)
        pace = ListingPace(batchDelay: batchDelay)
        let query = TenantBacklogQuery(
            queueID: run.record.tenantQueueID, partition: run.partition, of: run.record.partitions,
            waker: .init(address: channel.address, token: channel.token))
        listing = BacklogListing(query, channel)
        letters = TenantLetters(run)
        fetches = OpenRequests(channel)
        acknowledgements = OpenRequests(channel)
        ownerQuery = OpenRequests(channel)
        purgesRevision = channel.configuration.snapshot.revision(of: .purge)
    }

    var isFull: Bool { rotation.isFull }

    /// A tenant whose acknowledgements lag uses up its own share instead.
    var isBehind: Bool { false }

    var deadline: Instant {
        let now = channel.now
        let listingAt = isPaused ? now + SinkLimits.reviewInterval : pace.dueAt
        return min(listingAt, acknowledgesAt > now ? acknowledgesAt : .distantFuture)
    }

    private var isPaused: Bool { rotation.window.bytes == 0 }

    func setWindow(_ window: ReaderCredit.Amount) { rotation.window = window }

    func finish(_ receipts: [QueueReceipt]) {
        for receipt in receipts { rotation.finish(receipt) }
    }

    /// What keeps one of the tenants from being delivered, if anything.
    var failure: ConnectorFailure? { retries.failure }

    func retryNow() { retries = TenantRetries() }

    /// Lets a tenant wait alone, after a failure that `concernsTenant`.
    func postpone(_ tenant: TenantName, after failure: ConnectorFailure) {
        retries.fail(tenant, failure, now: channel.now, seed: channel.runtime.randomNumber())
        rotation.restart(tenant)
    }

    func recordHandled(_ messages: ArraySlice<SinkMessage>) {
        guard !retries.isEmpty else { return }
        for case let tenant? in messages.lazy.map(\.id.tenant) { retries.succeed(tenant) }
    }

    /// Limits the tenants whose messages the destination refuses; see `TenantRotation`.
    func recordRefusals(of tenants: [TenantName], isSearching: Bool) {
        if isSearching, !rotation.isSearching { pace.request() }
        rotation.isSearching = isSearching
        for tenant in tenants where rotation.recordRefusal(of: tenant) { pace.request() }
    }

    /// The receipts of the messages that were passed on, and must no longer be sent.
    func takeWithdrawn() -> Set<UInt64> { rotation.takeWithdrawn() }

    func read(_ body: (SinkMessage, QueueReceipt) -> Void) throws(QueueError) {
        let end = channel.now + Self.fillTime
        settleDoubts()
        listIfDue()
        while true {
            let seen = channel.wakeup.count
            acknowledge()
            try confirmOwner()
            receiveListings()
            receiveMessages(body)
            let configuration = channel.configuration.snapshot
            withdrawPurged(configuration)
            fetch(configuration)
            let asked = [listing.lastSentAt, letters.lastSentAt, fetches.lastSentAt]
            guard let sentAt = asked.compactMap({ $0 }).max(), !channel.isClosed,
                rotation.heldCount < batchMessages
            else { return }
            let deadline = min(end, sentAt + Self.fillTime)
            guard channel.now < deadline else { return }
            channel.wakeup.wait(after: seen, until: deadline)
        }
    }

    func flush() throws(QueueError) {
        let deadline = channel.now + ManagementLimits.requestTime
        while true {
            let seen = channel.wakeup.count
            acknowledge()
            guard rotation.isAcknowledging else { return }
            guard channel.now < deadline, !channel.isClosed else {
                throw QueueError(.refused(.unknown))
            }
            channel.wakeup.wait(after: seen, until: channel.now + ManagementLimits.waitSlice)
        }
    }

    private func queue(_ id: TenantRotation.QueueID) -> ManagedQueue {
        ManagedQueue(run.record.queue(of: id.tenant), channel)
    }

    // MARK: Listing

    private func listIfDue() {
        receiveWakeups()
        let now = channel.now
        guard now >= pace.dueAt, !isPaused else { return }
        if now >= ranges.due, let map = try? channel.call({ $0.status($1) }).map {
            let buckets = map[.inbox].map { InboxKeys.buckets(in: $0.bounds) }
            retries.forgetOld(now: now)
            ranges = (Self.covering(buckets), now + SinkLimits.reviewInterval)
        }
        pace.recordStart(ranges: ranges.buckets.count, now: now)
        letters.listIfDue(in: ranges.buckets, now: now)
        listing.begin(in: ranges.buckets)
        guard ownerQuery.isEmpty else { return }
        let query = InboxQuery.show(run.queue.session)
        ownerQuery.send(run.queue.request(.query(query.encoded)), for: ())
    }

    /// Divides all buckets at the starts of the known ranges. The map can have gaps during a split.
    private static func covering(_ known: [Range<Int>]) -> [Range<Int>] {
        let end = Int(UInt16.max) + 1
        let bounds = Set(known.map(\.lowerBound) + [0, end]).sorted()
        return zip(bounds, bounds.dropFirst()).map { $0..<$1 }
    }

    private func receiveWakeups() {
        guard !channel.takePushes().isEmpty else { return }
        CoverageMark.rotationWoken.reach()
        pace.request()
    }

    private func receiveListings() {
        receiveWakeups()
        letters.receive(now: channel.now)
        let listed = listing.takeListed()
        pace.recordListed(listed.count)
        for backlog in listed {
            if let tenant = backlog.tenantName { rotation.recordListed(backlog, of: tenant) }
        }
    }

    /// Nothing fences an earlier owner from the tenants' queues. Until it notices the new one, both
    /// send the same messages in the same order.
    private func confirmOwner() throws(QueueError) {
        for case (_, let result?) in ownerQuery.takeEnded() {
            let summary = SessionSummary.decode(result)
            guard summary?.isAttached == true, summary?.ownerEpoch == run.epoch else { throw .lost }
        }
    }

    // MARK: Fetching

    private func fetch(_ configuration: StoredConfiguration) {
        let now = channel.now
        // Full letters are known first, unless their range is slow.
        if let sentAt = letters.lastSentAt, now < sentAt + Self.fillTime { return }
        func isPassedOver(_ tenant: TenantName) -> Bool {
            letters.passesOver(tenant, now: now) || configuration.isPurging(tenant)
                || doubts.queues.contains { $0.tenant == tenant }
                || retries.isWaiting(tenant, now: now)
                || listing.isSilent(run.record.queue(of: tenant))
        }
        while let fetch = rotation.nextFetch(isPassedOver: isPassedOver) {
            let queue = queue(fetch.queue)
            let query = TenantFetchQuery(
                queue: queue.session, incarnation: fetch.queue.incarnation, from: fetch.first,
                limit: fetch.most.messages, bytesMax: fetch.most.bytes)
            fetches.send(queue.request(.query(InboxQuery.fetch(query).encoded)), for: fetch)
        }
    }

    private func receiveMessages(_ body: (SinkMessage, QueueReceipt) -> Void) {
        for (fetch, result) in fetches.takeEnded() {
            let entries = result.flatMap(RecordsResponse.decode)?.entries ?? []
            if result.map(InboxResult.status) == .noSession { rotation.recordGone(fetch.queue) }
            // The other tenants of that range would take the turns of those that can be read.
            if result == nil {
                listing.recordSilence(of: queue(fetch.queue).name, among: ranges.buckets)
            }
            // The leader may still be loading them.
            if entries.isEmpty, !rotation.isHolding(fetch.queue) { pace.request() }
            let receipts = rotation.recordFetched(
                entries.map { QueueReceipt(sequence: $0.sequence, byteCount: $0.record.count) },
                by: fetch)
            for (entry, receipt) in zip(entries, receipts) {
                guard var message = entry.record.withRawSpan({ SinkMessage(record: $0) }) else {
                    queue(fetch.queue).countDropped(1, .storeError, "the stored message is damaged")
                    rotation.finish(receipt)
                    continue
                }
                message.id.sequence = entry.sequence
                message.id.incarnation = fetch.queue.incarnation
                message.id.tenant = fetch.queue.tenant
                message.position = receipt.sequence
                body(message, receipt)
            }
        }
    }

    // MARK: Acknowledging

    private func acknowledge() {
        for (acknowledgement, result) in acknowledgements.takeEnded() {
            let status = result.map(InboxResult.status)
            if status == .noSession { rotation.recordGone(acknowledgement.queue) }
            rotation.recordResult(of: acknowledgement, isApplied: status == .ok)
            guard status != .ok, status != .noSession else { continue }
            CoverageMark.sinkAcknowledgementRetry.reach()
            acknowledgesAt = channel.now + ManagementLimits.waitSlice
        }
        guard channel.now >= acknowledgesAt else { return }
        while let next = rotation.nextAcknowledgement() {
            let queue = queue(next.queue)
            let command = FinishCommand(
                queue: queue.session, incarnation: next.queue.incarnation,
                sequences: next.sequences)
            acknowledgements.send(
                queue.request(.command(InboxCommand.finish(command).encoded)), for: next)
        }
    }

    // MARK: Purges and dead letters

    /// A whole purge can pass while a batch is under way, and so each queue in use is checked. One
    /// that does not respond in time is read again later.
    private func withdrawPurged(_ configuration: StoredConfiguration) {
        let revision = configuration.revision(of: .purge)
        guard exchange(&purgesRevision, with: revision) != revision else { return }
        let deadline = channel.now + Self.purgeCheckTime
        var rest = rotation.queuesInUse[...]
        while !rest.isEmpty {
            let part = rest.prefix(TenantRotation.fetchesMax)
            rest = rest.dropFirst(part.count)
            let numbers = part.map { queue($0).send(.show(queue($0).session)) }
            for (id, number) in zip(part, numbers) {
                let result = channel.wait(for: number, until: deadline).bytes
                let exists = result.flatMap(SessionSummary.decode)?.incarnation == id.incarnation
                guard !exists || configuration.isPurging(id.tenant) else { continue }
                CoverageMark.rotationPurgedReadAhead.reach()
                rotation.withdraw(id)
            }
        }
    }

    /// Stores dead letters, and returns for each whether it is stored. A tenant with one that is
    /// not stored is withdrawn.
    func store(_ all: [(letter: SinkMessage, receipt: QueueReceipt)]) -> [Bool] {
        CoverageMark.sinkDeadLetter.reach()
        var isStored = all.map { _ in false }
        let byTenant = Dictionary(grouping: all.indices) { all[$0].letter.id.tenant ?? .standard }
        for (tenant, indices) in byTenant.sorted(by: { $0.key < $1.key }) {
            withdrawPurged(channel.configuration.snapshot)
            let own = indices.filter { rotation.isHolding(all[$0].receipt) }
            guard !own.isEmpty, let id = rotation.queue(of: tenant) else { continue }
            let results = letters.store(own.map { all[$0].letter }, of: tenant)
            for (index, result) in zip(own, results) where result {
                isStored[index] = true
                rotation.finish(all[index].receipt)
            }
            if results.contains(false) { rotation.withdraw(id) }
            if channel.configuration.snapshot.revision(of: .purge) != purgesRevision,
                !doubts.queues.contains(id)
            {
                doubts = (doubts.queues + [id], .zero)
            }
        }
        pace.request()
        return isStored
    }

    /// Removes the letters that have arrived after their tenant's purge, because they would belong
    /// to its successor.
    private func settleDoubts() {
        guard let id = doubts.queues.first, channel.now >= doubts.due else { return }
        let letters = ManagedQueue(run.record.deadLetterQueue(of: id.tenant), channel)
        doubts.queues.removeFirst()
        if let summary = try? queue(id).summary(),
            summary.incarnation == id.incarnation || channel.ask(letters.removal).bytes != nil
        {
            return settleDoubts()
        }
        doubts = (doubts.queues + [id], channel.now + SinkLimits.retryDelayMax)
    }
}
