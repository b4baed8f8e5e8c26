import Base
import Inbox
import KV
import MQTT
import Policy
import Retain

/// Replays retained messages to a new subscription, range by range and page by page, as fast as the
/// client consumes them. The replay is not truncated for a slow client; its pages are just fetched
/// later.
extension RetainedReplayer {
    /// Whether a new subscription is sent retained messages.
    func mayReplay(_ entry: SubscribeTask.Entry, _ session: SessionHandle) -> Bool {
        let settings = services.tenants[session.pointee.tenant].pointee.settings
        guard settings.retainEnabled, settings.retainedMatchesMax > 0,
            !entry.isReplay,
            SharedName(entry.filter) == nil
                || services.tenants.isExclusive(entry.filter, session.pointee.tenant)
        else { return false }
        switch entry.options.retainHandling {
        case .send: return true
        case .sendIfNew: return entry.isNew
        case .doNotSend: return false
        }
    }

    /// Starts the replays of a SUBSCRIBE. Earlier replays of its filters must have been cancelled.
    func startReplays(
        _ entries: [SubscribeTask.Entry], _ holder: SubscribeTask, _ session: SessionHandle
    ) {
        guard session.pointee.phase == .live else { return }
        let isProbed =
            entries.count >= ReplayProbe.topicsMin && sendBuffer.versions.active.probesRetained
        var open: [Int] = []
        func consider(_ position: Int) {
            let filter = entries[position].filter
            if isKnownToMatchNothing(filter, session.pointee.tenant) {
                reportMatches(0, of: filter, entries[position].grantedQoS, session)
            } else if entries.count == 1 {
                startReplay(entries[position], holder, session)
            } else {
                open.append(position)
            }
        }
        if isProbed {
            probe(entries, holder, session).forEach(consider)
        } else {
            entries.indices.forEach(consider)
        }
        for position in lastOccurrences(open, in: entries) {
            startReplay(entries[position], holder, session)
        }
    }

    /// If a filter appears twice, the last occurrence wins.
    func lastOccurrences(_ positions: [Int], in entries: [SubscribeTask.Entry]) -> [Int] {
        guard positions.count > 1 else { return positions }
        var last: [ByteKey: Int] = [:]
        for position in positions { last[ByteKey(entries[position].filter)] = position }
        return positions.filter { last[ByteKey(entries[$0].filter)] == $0 }
    }

    /// Whether a filter names one topic, whose range is on this worker and has no message for it.
    /// Such a filter needs no `ReplayTask`.
    private func isKnownToMatchNothing(_ filter: [UInt8], _ slot: TenantSlot) -> Bool {
        guard ReplayTask.namesOneTopic(filter) else { return false }
        let tenant = services.tenants.name(of: slot)
        let key = RetainKeys.routingKey(tenant: tenant, topic: filter)
        let machine = host.home(of: .retain, at: key)?.machine as? RetainMachine
        return machine?.mayHold(topic: filter, of: tenant) == false
    }

    private func startReplay(
        _ entry: SubscribeTask.Entry, _ holder: SubscribeTask, _ session: SessionHandle
    ) {
        guard session.pointee.phase == .live else { return }
        requestNextPage(addReplay(entry, holder, since: services.messageTime, session), session)
    }

    /// Adds a replay to those of the session. `start` is the message time of the SUBACK.
    func addReplay(
        _ entry: SubscribeTask.Entry, _ holder: SubscribeTask, since start: WallTime,
        _ session: SessionHandle
    ) -> ReplayTask {
        let task = makeReplay(entry, subscriptionID: holder.subscriptionID, since: start, session)
        if entry.isNew { task.filterTag = SubscriptionStart.tag(of: entry.filter, services.hash) }
        task.holder = holder
        holder.replaying += 1
        services.replays.start(task, session)
        return task
    }

    func makeReplay(
        _ entry: SubscribeTask.Entry, subscriptionID: UInt32, since start: WallTime? = nil,
        _ session: SessionHandle
    ) -> ReplayTask {
        let settings = services.tenants[session.pointee.tenant].pointee.settings
        let task = ReplayTask(
            session: session.ref, filter: SharedName(entry.filter)?.filter ?? entry.filter,
            maximumQoS: entry.grantedQoS, subscriptionID: subscriptionID,
            left: settings.retainedMatchesMax, now: start ?? services.messageTime)
        if !task.isWildcard {
            let key = RetainKeys.routingKey(
                tenant: services.tenants.name(of: session.pointee.tenant), topic: task.filter)
            task.position = RetainPosition(key: key)
        }
        task.isExclusive = task.filter.count != entry.filter.count
        return task
    }

    /// Cancels the replays for filters that were unsubscribed or subscribed to again.
    func cancelReplays(of filters: Set<[UInt8]>, _ session: SessionHandle) {
        let unprobed = abandonProbes(session)
        guard let cancelled = services.replays.cancel(filters, session) else { return }
        for task in cancelled { settle(task, session) }
        for task in unprobed where !task.isCancelled && session.pointee.phase == .live {
            requestNextPage(task, session)
        }
        resumeQueuedReplays(session)
    }

    /// Stops a replay from keeping the connection's input paused. Called when the replay has ended
    /// or waits for the client.
    private func settle(_ task: ReplayTask, _ session: SessionHandle) {
        guard let holder = task.holder else { return }
        task.holder = nil
        replaySettled(holder, session)
    }

    /// Handles the outcome of inserting a replayed message into the session's inbox. A stored
    /// message was also pushed if there was credit. A message that was not stored will never be
    /// acknowledged by the client.
    func replayInserted(_ copy: ReplayedCopy, _ outcome: InsertOutcome?) {
        let task = copy.task
        task.inserting -= 1
        if copy.size >= services.largeBytesMin { sharedReplays.largeCopies -= 1 }
        guard let session = services.find(task.session) else {
            if let holder = task.holder { completeIntents(holder) }
            return
        }
        if outcome?.isStored != true, let stored = session.pointee.stored {
            let isFull =
                outcome == .droppedFullMessages || outcome == .droppedFullBytes
                || outcome == .droppedOverBudget
            if outcome != nil {
                // The message was not stored, so a live copy of it is not a duplicate.
                stored.replayed.cancel(copy.topic)
                deliverer.forgetReplayed(topicHash: copy.topic, session)
            }
            stored.depthEstimate.refuse(copy.size, isFull: isFull, rest: replaysMax(session))
            services.callUp { $0.resumeReplays(session) }
        }
        if task.inserting == 0, task.hasEnded { settle(task, session) }
    }

    func replaySettled(_ holder: SubscribeTask, _ session: SessionHandle) {
        holder.replaying -= 1
        // An administrator's request has not paused the connection.
        guard holder.replaying == 0, holder.admin == nil else { return }
        completeIntents(holder)
        services.resumeInput(session, from: .controlPacket)
    }

    /// Requests the next page, or waits. The replay waits until the client has consumed its pending
    /// messages, or for pages in flight that may use all the capacity.
    func requestNextPage(_ task: ReplayTask, _ session: SessionHandle) {
        let room = replayRoom(session)
        guard room > 0, !waitsForMemory(task, session) else {
            if task.beginVersionScan() {
                queryRangeVersion(task, session)
            } else {
                wait(task, session)
            }
            return
        }
        let free = room - services.replays.requestedCount(session)
        if free <= 0 {
            services.replays.waitForPages(task)
        } else if host.hasHome(of: .retain, at: task.position.key) {
            // Read page by page, so that other clients do not wait for the whole replay.
            localPages.append(task, for: session.pointee.tenant)
        } else {
            queryPage(task, free, session)
        }
    }

    /// Large messages stay in the store while their tenant's memory is full.
    @inline(__always)
    private func waitsForMemory(_ task: ReplayTask, _ session: SessionHandle) -> Bool {
        let tenant = session.pointee.tenant
        return services.output.memory.isFull(tenant)
            && pageSizes.expected(task.sizeKey(tenant, services.hash), tenant, now: services.now)
                >= StorageReads.bytesMin
            && services.waitsForMemory(session)
    }

    /// Resumes the replays that waited for capacity reserved by pages in flight.
    private func resumeQueuedReplays(_ session: SessionHandle) {
        while services.replays.hasWaitingForPages(session) {
            let room = replayRoom(session)
            if room > 0, room <= services.replays.requestedCount(session) { return }
            guard let task = services.replays.nextWaitingForPages(session) else { return }
            requestNextPage(task, session)
        }
    }

    private func queryPage(_ task: ReplayTask, _ room: Int, _ session: SessionHandle) {
        let slot = session.pointee.tenant
        guard pageQueries.hasRoom(slot) else {
            // Further SUBSCRIBE packets wait too, which bounds this backlog.
            task.charge = services.subscribing.charge(1, to: slot)
            return pageQueries.wait(task, of: slot, now: services.now)
        }
        let tenant = services.tenants.name(of: session.pointee.tenant)
        // The filters of one SUBSCRIBE share the capacity. A replay whose range is not responding
        // requests only one message, so that it does not reserve the capacity.
        let sharers = task.isFailing ? room : max(Int(task.holder?.replaying ?? 1), 1)
        let messagesMax = min(
            max(room / sharers, 1), task.left,
            task.isWildcard ? WorkerLimits.retainedPageMessages : 1)
        var query = ByteWriter(capacity: 64)
        RetainQuery.writeMatch(
            tenant: tenant, filter: task.filter, cursor: task.position.cursor,
            messagesMax: UInt32(messagesMax),
            bytesMax: UInt32(WorkerLimits.retainedPageBytes), into: &query)
        RetainQuery.allowAttachment(&query)
        guard send(query.array, to: task.position.key, for: task) else {
            replayFailed(task, session)
            return
        }
        services.replays.beginPage(of: task, messagesMax: messagesMax)
        let share = pageSizes.begin(task.sizeKey(slot, services.hash), slot, now: services.now)
        task.charge = pageQueries.charge(share, to: slot)
    }

    /// Continues the replays that wait for their turn, by tenant in rotation. Pages from local
    /// ranges share `WorkerLimits.replayVisitsPerTurn`. Returns true if such pages remain.
    func advanceReplays() -> Bool {
        var visitsLeft = WorkerLimits.replayVisitsPerTurn
        for _ in 0..<localPages.count {
            guard visitsLeft > 0, let task = localPages.next()?.element else { break }
            visitsLeft -= WorkerLimits.replayPageVisits
            guard !task.isCancelled, let session = services.find(task.session),
                session.pointee.phase == .live
            else { continue }
            walkPage(task, session, &visitsLeft)
        }
        for _ in 0..<WorkerLimits.replayQueriesMax {
            guard let task = pageQueries.next(now: services.now) else { break }
            services.subscribing.release(&task.charge)
            guard !task.isCancelled, let session = services.find(task.session),
                session.pointee.phase == .live
            else { continue }
            requestNextPage(task, session)
        }
        return localPages.count > 0
    }

    /// Sends messages directly from the local store to the client's output, for as long as the
    /// client accepts them.
    private func walkPage(_ task: ReplayTask, _ session: SessionHandle, _ visitsLeft: inout Int) {
        let room = replayRoom(session) - services.replays.requestedCount(session)
        guard room > 0, !waitsForMemory(task, session),
            let home = host.home(of: .retain, at: task.position.key),
            let machine = home.machine as? RetainMachine
        else { return requestNextPage(task, session) }
        guard mayStore(session) else { return replayFailed(task, session) }
        let snapshot = task.snapshot(machine.lastVersion)
        let lead = host.isClustered ? WorkerLimits.messageClockErrorMilliseconds : 0
        let newest = RetainMachine.moment(of: snapshot).shifted(byMilliseconds: lead)
        if task.expectsLiveCopy(from: newest, now: services.messageTime) {
            return queryPage(task, room, session)
        }
        var page = ReplayPage()
        let visitsBefore = machine.metrics.walkVisits
        var walk = RetainWalk(
            tenant: services.tenants.name(of: session.pointee.tenant), filter: task.filter,
            cursor: task.position.cursor,
            messagesMax: min(room, task.left, WorkerLimits.retainedPageMessages))
        walk.largeBytesMin = sendBuffer.attachedBytesMin
        let end = machine.walk(walk, engine: home.engine) { version, record in
            page.messages += 1
            page.bytes += record.count
            if version <= snapshot {
                task.sent += 1
                replay(record, version, task, session)
            }
            // Continue only while another message would be sent to the client immediately.
            return session.pointee.phase == .live && page.bytes < WorkerLimits.retainedPageBytes
                && session.pointee.windows.queue.isEmpty && !session.pointee.isOutputFull
        }
        visitsLeft -= Int(machine.metrics.walkVisits &- visitsBefore)
        if page.bytes >= StorageReads.bytesMin {
            visitsLeft -=
                page.bytes * WorkerLimits.replayVisitsPerTurn / WorkerLimits.storageReadBytesMax
            pageSizes.record(
                page.bytes, task.sizeKey(session.pointee.tenant, services.hash),
                session.pointee.tenant,
                now: services.now)
        }
        guard session.pointee.phase == .live else { return }
        meterMatches(page, session)
        task.left -= page.messages
        switch end {
        case .done: continueReplay(task, at: nil, rangeEnd: machine.rangeEnd, session)
        case .more(let cursor):
            continueReplay(task, at: cursor, rangeEnd: machine.rangeEnd, session)
        case .unread(let cursor):
            task.advance(to: cursor, rangeEnd: machine.rangeEnd)
                ? queryPage(task, max(room - page.messages, 1), session) : endReplay(task, session)
        }
    }

    /// Whether the range of a persistent session's queue has room for replayed messages. Always
    /// true for a transient session.
    private func mayStore(_ session: SessionHandle) -> Bool {
        guard session.pointee.windows.isStored else { return true }
        return InboxKeys.withRoutingKey(services.bucket(of: session)) {
            client.hasRoom(.inbox, key: $0)
        }
    }

    /// Suspends the replay until the client has consumed some messages.
    private func wait(_ task: ReplayTask, _ session: SessionHandle) {
        services.replays.waitForClient(task)
        keepLater(task, session)
        settle(task, session)
    }

    /// Queries the latest version of the range at `task.survey`.
    private func queryRangeVersion(_ task: ReplayTask, _ session: SessionHandle) {
        guard let key = task.survey else { return }
        var query = ByteWriter(capacity: 64)
        RetainQuery.writeList(
            tenant: services.tenants.name(of: session.pointee.tenant), filter: task.filter,
            messagesMax: 1,
            into: &query)
        if !send(query.array, to: key, for: task) { replayFailed(task, session) }
    }

    private func send(_ query: [UInt8], to key: [UInt8], for task: ReplayTask) -> Bool {
        services.sendQuery(.retain, key, query) { [self] completion, result in
            guard let incoming = services.attachments.responseRecord.take() else {
                return retainedPage(task, isDone: completion.status == .done, result, nil)
            }
            let response = result.array
            incoming.whenEnded { [self] record in
                let isDone = record?.withBytes { Message.isRecord(RawSpan(_unsafeBytes: $0)) }
                response.withRawSpan { retainedPage(task, isDone: isDone == true, $0, record) }
                withExtendedLifetime(record) {}
            }
        }
    }

    private func isRetried(_ task: ReplayTask) -> Bool {
        services.operations.hasRoomForOptionalRetry
            && services.isRetried { [self] in replayAgain(task) }
    }

    /// The number of messages that can be sent or queued now without reaching a limit.
    private func replayRoom(_ session: SessionHandle) -> Int {
        if session.pointee.isOutputFull { return 0 }
        if let stored = session.pointee.stored {
            if stored.awaitsReview { return 0 }
            let bytesMax = min(Int(stored.limits.bytesMax) / 2, WorkerLimits.replayedBytesMax)
            let isFull = bytesMax != 0 && stored.depthEstimate.bytes > bytesMax
            return isFull ? 0 : replaysMax(session) - stored.depthEstimate.messages
        }
        // Leave messages in the store if they would only wait in the session's queue.
        return session.pointee.windows.queue.isEmpty ? replaysMax(session) : 0
    }

    /// Replayed messages may fill only half of a session's queue. The rest is for live messages,
    /// and for messages that the client has acknowledged but the inbox has not removed yet.
    private func replaysMax(_ session: SessionHandle) -> Int {
        let half =
            services.tenants[session.pointee.tenant].pointee.settings.sessionQueueMessagesMax / 2
        return min(max(half, 1), WorkerLimits.replayedMessagesMax)
    }

    /// Resumes waiting replays after the client has consumed some messages.
    @inline(__always)
    func resumeRetainedReplays(_ session: SessionHandle) {
        guard services.replays.hasWaitingForClient(session), replayRoom(session) > 0 else { return }
        for task in services.replays.takeWaitingForClient(session) {
            requestNextPage(task, session)
        }
    }

    /// `attached` is the record of the page's only item, if that is large.
    private func retainedPage(
        _ task: ReplayTask, isDone: Bool, _ result: RawSpan, _ attached: LargeRecord?
    ) {
        pageQueries.release(&task.charge)
        guard !task.isCancelled, let session = services.find(task.session),
            session.pointee.phase == .live
        else { return }
        services.replays.endPage(of: task)
        guard isDone, let response = RetainResponse(result), mayStore(session) else {
            replayFailed(task, session)
            resumeQueuedReplays(session)
            return
        }
        task.isFailing = false
        if task.survey != nil {
            task.recordRangeVersion(
                response.lastVersion, next: task.isWildcard ? response.rangeEnd : nil)
            task.survey == nil ? requestNextPage(task, session) : queryRangeVersion(task, session)
            return
        }
        let large = attached?.bytes
        let bytes = large?.count ?? response.items.reduce(0) { $0 + Int($1.record.count) }
        if response.isBusy || large.map({ mustWait($0, response, task, session) }) == true {
            resumeQueuedReplays(session)
            requestNextPage(task, session)
            return
        }
        let snapshot = task.snapshot(response.lastVersion)
        if awaitsLiveCopy(in: response, result, large, through: snapshot, task, session),
            isRetried(task)
        {
            task.recordLiveCopyWait()
            // While a page counts as in flight, every live copy is recorded.
            services.replays.beginPage(of: task, messagesMax: 1)
            return resumeQueuedReplays(session)
        }
        for item in response.items where item.version <= snapshot {
            task.sent += 1
            result.withUnsafeBytes {
                let record = large ?? UnsafeRawBufferPointer(rebasing: $0[item.record.range])
                replay(record, item.version, task, session)
            }
            guard session.pointee.phase == .live else { return }
        }
        pageSizes.record(
            bytes, task.sizeKey(session.pointee.tenant, services.hash), session.pointee.tenant,
            now: services.now)
        meterMatches(ReplayPage(messages: response.items.count, bytes: bytes), session)
        task.left -= response.items.count
        // Let the other replays go first, so that each learns the version of its range early.
        resumeQueuedReplays(session)
        continueReplay(
            task, at: response.hasMore ? response.cursor : nil, rangeEnd: response.rangeEnd, session
        )
    }

    /// Whether a large record needs a copy for which its tenant has no room. It then waits.
    @inline(never)
    private func mustWait(
        _ record: UnsafeRawBufferPointer, _ response: RetainResponse, _ task: ReplayTask,
        _ session: SessionHandle
    ) -> Bool {
        let tenant = session.pointee.tenant
        pageSizes.record(
            record.count, task.sizeKey(tenant, services.hash), tenant, now: services.now)
        let version = task.marksCopies(session) ? response.items.first?.version : nil
        let key = SharedRecords.key(of: record, asCopyOf: version, services.hash)
        return !services.sharedRecords.mayContain(key) && waitsForMemory(task, session)
    }

    /// A commit runs ahead of its `PublishLine`. Replaying such a message would let it overtake its
    /// publisher's earlier ones, so the page is read again later.
    private func awaitsLiveCopy(
        in response: RetainResponse, _ result: RawSpan, _ large: UnsafeRawBufferPointer?,
        through snapshot: UInt64, _ task: ReplayTask, _ session: SessionHandle
    ) -> Bool {
        result.withUnsafeBytes { bytes in
            response.items.contains { item in
                let record = large ?? UnsafeRawBufferPointer(rebasing: bytes[item.record.range])
                let message = Message(record: record, tenant: session.pointee.tenant)
                guard item.version <= snapshot,
                    task.expectsLiveCopy(from: message.publishedAt, now: services.messageTime)
                else { return false }
                let topic = services.hash.hash(message.topicName)
                return services.replays.liveCopy(topicHash: topic, session)?.version ?? 0
                    < item.version
            }
        }
    }

    /// Continues after a page with the next page of the same range, or else with the next range if
    /// there is one.
    private func continueReplay(
        _ task: ReplayTask, at cursor: [UInt8]?, rangeEnd: [UInt8]?, _ session: SessionHandle
    ) {
        guard task.advance(to: cursor, rangeEnd: rangeEnd) else { return endReplay(task, session) }
        requestNextPage(task, session)
    }

    private func endReplay(_ task: ReplayTask, _ session: SessionHandle) {
        services.replays.finish(task, session)
        task.hasEnded = true
        if task.inserting == 0 { settle(task, session) }
        reportMatches(task.sent, of: task.filter, task.maximumQoS, session)
    }

    func reportMatches(
        _ count: Int, of filter: [UInt8], _ qos: QoS, _ session: SessionHandle
    ) {
        services.report(.retainMsgMatched, session) {
            .retain(
                .retainMsgMatched(
                    filter: String(decoding: filter, as: UTF8.self), qos: Int(qos.rawValue),
                    count: count))
        }
    }

    /// Charges the retained messages that were read to the tenant's rate limits. An overdraft
    /// affects only later requests.
    private func meterMatches(_ page: ReplayPage, _ session: SessionHandle) {
        let tenant = services.tenants[session.pointee.tenant]
        _ = tenant.pointee.account.force(
            .totalRetainMatchPerSeconds, page.messages,
            limit: tenant.pointee.settings.totalRetainMatchPerSecond, now: services.now)
        _ = tenant.pointee.account.force(
            .totalRetainMatchBytesPerSecond, page.bytes,
            limit: tenant.pointee.settings.totalRetainMatchBytesPerSecond, now: services.now)
    }

    /// Returns the exhausted rate limit for retained matches, if any.
    func exceedsMatchRate(_ tenant: TenantSlot) -> ResourceType? {
        let record = services.tenants[tenant]
        for resource in [
            ResourceType.totalRetainMatchPerSeconds, .totalRetainMatchBytesPerSecond,
        ] {
            let limit = resource.limit(record.pointee.settings)
            if record.pointee.account.force(resource, 0, limit: limit, now: services.now) > .zero {
                return resource
            }
        }
        return nil
    }

    /// Schedules a retry after a range failed to respond. The number of attempts is not limited.
    func replayFailed(_ task: ReplayTask, _ session: SessionHandle) {
        keepLater(task, session)
        if !isRetried(task) { services.replays.finish(task, session) }
        settle(task, session)
        if task.isFailing { return }
        task.isFailing = true
        services.countDrop(.storeError, kind: .matchRetainError, session.pointee.tenant) {
            services.record(session) {
                .retain(
                    .matchRetainError(
                        filter: String(decoding: task.filter, as: UTF8.self),
                        reason: DropReason.storeError.name))
            }
        }
    }

    func replayAgain(_ task: ReplayTask) {
        guard !task.isCancelled, let session = services.find(task.session),
            session.pointee.phase == .live
        else { return }
        services.replays.endPage(of: task)
        defer { resumeQueuedReplays(session) }
        guard client.canRetryQuery else { return replayFailed(task, session) }
        task.survey == nil ? requestNextPage(task, session) : queryRangeVersion(task, session)
    }

    private func replay(
        _ record: UnsafeRawBufferPointer, _ version: UInt64, _ task: ReplayTask,
        _ session: SessionHandle
    ) {
        let tenant = session.pointee.tenant
        let isMarked = task.marksCopies(session)
        let shared =
            record.count < WorkerLimits.sharedPayloadMin
            ? nil : share(record, asCopyOf: isMarked ? version : nil, tenant)
        defer { shared?.block.release() }
        var message = Message(record: record, tenant: tenant, block: shared?.block)
        let delivery = Delivery(
            qos: min(message.qos, task.maximumQoS), retain: true,
            subscriptionIDs: SubscriptionIDs(one: task.subscriptionID))
        if wasDeliveredLive(message, version, delivery.qos, task, session) { return }
        if delivery.qos != .atMostOnce, let stored = session.pointee.stored,
            session.pointee.windows.isStored
        {
            if stored.depthEstimate.messages == 0 { stored.replayed = ReplayedCopies() }
            let topic = services.hash.hash(message.topicName)
            stored.replayed.begin(topic, version: version)
            let block = message.record()
            if isMarked, shared == nil { MessageRecord.markAsCopy(of: version, block.mutableBytes) }
            let copy = ReplayedCopy(
                task: task, topic: topic, size: block.count, qos: delivery.qos, tenant: tenant,
                clientID: session.pointee.clientID, incarnation: stored.incarnation)
            stored.depthEstimate.add(copy.size)
            task.inserting += 1
            guard let shared, shared.isKnown || block.count >= services.largeBytesMin else {
                return storeReplayed(block, for: [copy])
            }
            sharedReplays.add(copy, of: block, isPopular: shared.isKnown, now: services.now)
            storeSharedReplays()
        } else {
            var delivery = delivery
            delivery.isReplay = true
            deliverer.deliver(&message, delivery, to: session)
        }
    }

    private func share(
        _ record: UnsafeRawBufferPointer, asCopyOf version: UInt64?, _ tenant: TenantSlot
    ) -> (block: SharedBlock, isKnown: Bool) {
        let shared = services.sharedRecords.block(for: record, asCopyOf: version, services.hash)
        services.output.memory.charge(shared.block, to: tenant)
        return shared
    }

    /// Whether this retained message, or a newer one on its topic, was delivered live while the
    /// client was subscribing. Otherwise records the message if its live copy may still arrive.
    private func wasDeliveredLive(
        _ message: borrowing Message, _ version: UInt64, _ qos: QoS, _ task: ReplayTask,
        _ session: SessionHandle
    ) -> Bool {
        let topic = message.topicName
        let live = services.replays.liveCopy(topicHash: services.hash.hash(topic), session)
        // The older message was read first but took longer to arrive.
        if let live, live.version > version { return true }
        let freshUntil = RetainMachine.moment(of: version).advanced(
            bySeconds: UInt64(ReplayedVersions.spanSeconds))
        // This node's clock may be far ahead of the time that the ranges use.
        guard min(services.clock.steadyTime, services.messageTime) < freshUntil else {
            return false
        }
        if let live, live.version == version, live.qos >= qos.rawValue { return true }
        deliverer.recordReplayed(
            message, version: version, qos,
            start: task.subscriptionStart(now: services.messageTime), session)
        return false
    }

    /// Inserts the waiting messages whose turn it is. A large one goes to one range after another,
    /// and collects further sessions meanwhile.
    func storeSharedReplays() {
        defer { sharedReplays.armTimer(&services.timers, now: services.now) }
        while let message = sharedReplays.next(now: services.now) {
            let isLarge = message.record.block.count >= services.largeBytesMin
            if isLarge, sharedReplays.largeCopies > 0 { return }
            let range = inboxRange(of: message.copies[0])
            let copies = sharedReplays.take { !isLarge || inboxRange(of: $0) == range }
            withExtendedLifetime(message.record) { storeReplayed($0.block, for: copies) }
        }
    }

    private func inboxRange(of copy: ReplayedCopy) -> RangeID? {
        let name = SessionName(
            tenant: services.tenants.name(of: copy.tenant), clientID: copy.clientID)
        return InboxKeys.routingKey(name).withRawSpan { client.range(.inbox, at: $0) }
    }

    /// Inserts a replayed message into the sessions' own queues, so that it survives a disconnect.
    private func storeReplayed(_ record: SharedBlock, for copies: [ReplayedCopy]) {
        let tenant = copies[0].tenant
        let message = Message(record: record.bytes, tenant: tenant, block: record)
        inserts.begin(
            tenant: services.tenants.name(of: tenant), source: nil,
            expiry: message.remainingSeconds(services.messageTime),
            terms: router.insertTerms(tenant))
        if record.count >= services.largeBytesMin {
            inserts.refer(to: LargeRecord(sharing: record))
            sharedReplays.largeCopies += copies.count
        }
        var byBatch: [ObjectIdentifier: [ReplayedCopy]] = [:]
        for copy in copies {
            copy.clientID.withUnsafeBytes { clientID in
                let identifier = copy.task.subscriptionID
                let receiver = StoredReceiver(
                    clientID: clientID, incarnation: copy.incarnation, maximumQoS: copy.qos,
                    retainAsPublished: true, subscriptionIDs: identifier == 0 ? [] : [identifier])
                let batch = inserts.add(
                    receiver, DeliveryOptions(qos: copy.qos.rawValue, retain: true), message,
                    by: client)
                if copies.count > 1 { byBatch[batch, default: []].append(copy) }
            }
        }
        inserts.forEach { batch in
            let insert = InsertTask(tracker: nil, tenant: tenant, receivers: batch.receivers)
            insert.replay = byBatch[ObjectIdentifier(batch)] ?? copies
            // `mayStore` has admitted each of the copies.
            if !router.propose(batch, insert, mayExceedLimits: true) {
                services.operations.refusedInserts.append(insert)
            }
        }
    }
}

extension ReplayTask {
    /// Whether the messages are replayed into a queue, where they are marked as copies.
    fileprivate func marksCopies(_ session: SessionHandle) -> Bool {
        session.pointee.windows.isStored && maximumQoS != .atMostOnce
    }
}
