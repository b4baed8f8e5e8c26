import Base
import Inbox
import KV
import MQTT
import Policy
import Retain

/// Retained messages for a new subscription: range by range and page by page, as fast as the client
/// takes them. Nothing is cut off; a client that is slow is simply asked for later.
extension Worker {
    /// Whether a new subscription is sent retained messages.
    func mayReplay(
        _ entry: SubscribeTask.Entry, _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        let settings = tenants[session.pointee.tenant].pointee.settings
        guard settings.retainEnabled, settings.retainedMatchesMax > 0,
            SharedName(entry.filter) == nil
        else { return false }
        switch entry.options.retainHandling {
        case .send: return true
        case .sendIfNew: return entry.isNew
        case .doNotSend: return false
        }
    }

    /// Earlier replays for the filter have been cancelled.
    func startReplay(
        _ entry: SubscribeTask.Entry, _ holder: SubscribeTask,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        guard session.pointee.phase == .live else { return }
        let settings = tenants[session.pointee.tenant].pointee.settings
        let task = ReplayTask(
            session: ref(session, index), filter: entry.filter,
            maximumQoS: QoS(rawValue: entry.code.rawValue & 3) ?? .atMostOnce,
            subscriptionID: holder.subscriptionID, left: settings.retainedMatchesMax)
        if !task.isWildcard {
            let key = RetainKeys.routingKey(
                tenant: tenants.name(of: session.pointee.tenant), topic: entry.filter)
            task.position = RetainPosition(key: key)
        }
        task.holder = holder
        holder.replaying += 1
        replays.start(task, session)
        askRetained(task, session)
    }

    /// Subscriptions have ended or begun anew.
    func cancelReplays(of filters: Set<[UInt8]>, _ session: UnsafeMutablePointer<Session>) {
        guard let cancelled = replays.cancel(filters, session) else { return }
        for task in cancelled { settle(task, session) }
        advanceLine(session)
    }

    /// A replay has ended, or waits for the client: it does not hold the connection back any more.
    private func settle(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        guard let holder = task.holder else { return }
        task.holder = nil
        replaySettled(holder, session)
    }

    /// A replayed message is in the session's inbox, and was pushed if there was credit; or it is
    /// not there, and the client will never finish it.
    func replayInserted(_ copy: ReplayedCopy, _ outcome: InsertOutcome?) {
        let task = copy.task
        task.inserting -= 1
        guard let session = find(task.session) else { return }
        if outcome?.isStored != true, let stored = session.pointee.cold?.stored {
            let isFull =
                outcome == .droppedFullMessages || outcome == .droppedFullBytes
                || outcome == .droppedOverBudget
            if outcome != nil {
                // If it comes live, it is no repeat.
                stored.replayed.cancel(copy.topic)
                replayedVersions.forget(replayKey(copy.topic, session))
            }
            stored.depthEstimate.refuse(copy.size, isFull: isFull, rest: replaysMax(session))
            resumeReplays(session)
        }
        if task.inserting == 0, task.hasEnded { settle(task, session) }
    }

    func replaySettled(_ holder: SubscribeTask, _ session: UnsafeMutablePointer<Session>) {
        holder.replaying -= 1
        if holder.replaying == 0 { resumeInput(session, from: .controlPacket) }
    }

    /// Asks for the next page, or waits: until the client has taken what it has, or for pages under
    /// way that may need all the room.
    private func askRetained(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        let room = replayRoom(session)
        guard room > 0 else {
            if task.beginSurvey() {
                askVersion(task, session)
            } else {
                wait(task, session)
            }
            return
        }
        let free = room - replays.requestedCount(session)
        if free <= 0 {
            replays.waitForPages(task)
        } else if host.home(of: .retain, at: task.position.key) != nil {
            // One page for each turn, so that nobody else waits for the whole.
            replays.scheduleLocalPage(task)
        } else {
            askPage(task, free, session)
        }
    }

    /// Room that pages under way had taken is free: whoever waited for it asks.
    private func advanceLine(_ session: UnsafeMutablePointer<Session>) {
        while replays.hasWaitingForPages(session) {
            let room = replayRoom(session)
            if room > 0, room <= replays.requestedCount(session) { return }
            guard let task = replays.nextWaitingForPages(session) else { return }
            askRetained(task, session)
        }
    }

    private func askPage(
        _ task: ReplayTask, _ room: Int, _ session: UnsafeMutablePointer<Session>
    ) {
        let tenant = tenants.name(of: session.pointee.tenant)
        // The filters of a SUBSCRIBE ask together; who waits for a silent range keeps no room.
        let sharers = task.isFailing ? room : max(task.holder?.replaying ?? 1, 1)
        let messagesMax = min(
            max(room / sharers, 1), task.left,
            task.isWildcard ? WorkerLimits.retainedPageMessages : 1)
        var query = ByteWriter(capacity: 64)
        RetainQuery.writeMatch(
            tenant: tenant, filter: task.filter, cursor: task.position.cursor,
            messagesMax: UInt32(messagesMax),
            bytesMax: UInt32(WorkerLimits.retainedPageBytes), into: &query)
        guard ask(.retain, task.position.key, .retainedMatch(task), query.array) else {
            replayFailed(task, session)
            return
        }
        replays.beginPage(of: task, messagesMax: messagesMax)
    }

    /// Sends the next page of replays whose range is homed here. True if there is more to send.
    func advanceLocalReplays() -> Bool {
        guard replays.hasLocalPages else { return false }
        for task in replays.takeLocalPages() {
            guard !task.isCancelled, let session = find(task.session),
                session.pointee.phase == .live
            else { continue }
            walkPage(task, session)
        }
        return replays.hasLocalPages
    }

    /// Messages go from where they are kept to the client's output, as long as it takes them.
    private func walkPage(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        let room = replayRoom(session) - replays.requestedCount(session)
        guard room > 0, let home = host.home(of: .retain, at: task.position.key),
            let machine = home.machine as? RetainMachine
        else { return askRetained(task, session) }
        guard mayStore(session) else { return replayFailed(task, session) }
        let snapshot = task.snapshot(machine.lastVersion)
        var page = ReplayPage()
        let end = machine.walk(
            RetainWalk(
                tenant: tenants.name(of: session.pointee.tenant), filter: task.filter,
                cursor: task.position.cursor,
                messagesMax: min(room, task.left, WorkerLimits.retainedPageMessages)),
            engine: home.engine
        ) { version, record in
            page.messages += 1
            page.bytes += record.count
            if version <= snapshot {
                task.sent += 1
                replay(record, version, task, session)
            }
            return session.pointee.phase == .live && page.bytes < WorkerLimits.retainedPageBytes
                && takesMore(session)
        }
        guard session.pointee.phase == .live else { return }
        meterMatches(page, session)
        task.left -= page.messages
        switch end {
        case .done: goOn(task, at: nil, rangeEnd: machine.rangeEnd, session)
        case .more(let cursor): goOn(task, at: cursor, rangeEnd: machine.rangeEnd, session)
        case .unread(let cursor):
            task.advance(to: cursor, rangeEnd: machine.rangeEnd)
                ? askPage(task, max(room - page.messages, 1), session) : endReplay(task, session)
        }
    }

    /// Whether the range of a stored session's queue would take what is replayed.
    private func mayStore(_ session: UnsafeMutablePointer<Session>) -> Bool {
        !session.pointee.windows.isStored
            || client.hasRoom(.inbox, key: InboxKeys.routingKey(sessionName(session)))
    }

    /// Whether the client would get another message at once.
    private func takesMore(_ session: UnsafeMutablePointer<Session>) -> Bool {
        session.pointee.windows.queue.isEmpty && !isOutputFull(session)
    }

    /// Goes on when the client has taken something.
    private func wait(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        replays.waitForClient(task)
        settle(task, session)
    }

    /// Asks the range whose turn the survey has where its versions stand.
    private func askVersion(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        guard let key = task.survey else { return }
        var query = ByteWriter(capacity: 64)
        RetainQuery.writeList(
            tenant: tenants.name(of: session.pointee.tenant), filter: task.filter, messagesMax: 1,
            into: &query)
        if !ask(.retain, key, .retainedMatch(task), query.array) { replayFailed(task, session) }
    }

    /// Messages that may be sent or queued now without a bound being touched.
    private func replayRoom(_ session: UnsafeMutablePointer<Session>) -> Int {
        if isOutputFull(session) { return 0 }
        if let stored = session.pointee.cold?.stored {
            let bytesMax = min(Int(stored.limits.bytesMax) / 2, WorkerLimits.replayedBytesMax)
            let isFull = bytesMax != 0 && stored.depthEstimate.bytes > bytesMax
            return isFull ? 0 : replaysMax(session) - stored.depthEstimate.messages
        }
        // What would have to wait for the client is better left where it is.
        return session.pointee.windows.queue.isEmpty ? replaysMax(session) : 0
    }

    /// Replayed messages leave half of a session's queue free: for live ones, and for those that
    /// the client has finished and the inbox has not heard of yet.
    private func replaysMax(_ session: UnsafeMutablePointer<Session>) -> Int {
        let half = tenants[session.pointee.tenant].pointee.settings.sessionQueueMessagesMax / 2
        return min(max(half, 1), WorkerLimits.replayedMessagesMax)
    }

    /// The client has taken something: pages that waited for that are asked for.
    func resumeReplays(_ session: UnsafeMutablePointer<Session>) {
        guard replays.hasWaitingForClient(session), replayRoom(session) > 0 else { return }
        for task in replays.takeWaitingForClient(session) { askRetained(task, session) }
    }

    func retainedPage(_ task: ReplayTask, _ completion: Completion, _ result: RawSpan) {
        guard !task.isCancelled, let session = find(task.session),
            session.pointee.phase == .live
        else { return }
        replays.endPage(of: task)
        guard completion.status == .done, let response = RetainResponse(result) else {
            replayFailed(task, session)
            advanceLine(session)
            return
        }
        guard mayStore(session) else {
            replayFailed(task, session)
            advanceLine(session)
            return
        }
        task.isFailing = false
        if task.survey != nil {
            task.surveyed(response.lastVersion, next: task.isWildcard ? response.rangeEnd : nil)
            task.survey == nil ? askRetained(task, session) : askVersion(task, session)
            return
        }
        if response.isBusy {
            advanceLine(session)
            askRetained(task, session)
            return
        }
        let snapshot = task.snapshot(response.lastVersion)
        for item in response.items where item.version <= snapshot {
            task.sent += 1
            result.withUnsafeBytes {
                let record = UnsafeRawBufferPointer(rebasing: $0[item.record.range])
                replay(record, item.version, task, session)
            }
            guard session.pointee.phase == .live else { return }
        }
        let bytes = response.items.reduce(0) { $0 + Int($1.record.count) }
        meterMatches(ReplayPage(messages: response.items.count, bytes: bytes), session)
        task.left -= response.items.count
        // The others first: each learns early where its range stands.
        advanceLine(session)
        goOn(
            task, at: response.hasMore ? response.cursor : nil, rangeEnd: response.rangeEnd, session
        )
    }

    /// Behind a page: with the same range's next one, else with the next range, if there is one.
    private func goOn(
        _ task: ReplayTask, at cursor: [UInt8]?, rangeEnd: [UInt8]?,
        _ session: UnsafeMutablePointer<Session>
    ) {
        guard task.advance(to: cursor, rangeEnd: rangeEnd) else { return endReplay(task, session) }
        askRetained(task, session)
    }

    private func endReplay(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        replays.finish(task, session)
        task.hasEnded = true
        if task.inserting == 0 { settle(task, session) }
        report(.retainMsgMatched, session) {
            .retain(
                .retainMsgMatched(
                    filter: String(decoding: task.filter, as: UTF8.self),
                    qos: Int(task.maximumQoS.rawValue), count: task.sent))
        }
    }

    /// Retained messages read count towards the tenant's rates; who comes later pays.
    private func meterMatches(_ page: ReplayPage, _ session: UnsafeMutablePointer<Session>) {
        let tenant = tenants[session.pointee.tenant]
        _ = tenant.pointee.account.force(
            .totalRetainMatchPerSeconds, page.messages,
            limit: tenant.pointee.settings.totalRetainMatchPerSecond, now: now)
        _ = tenant.pointee.account.force(
            .totalRetainMatchBytesPerSecond, page.bytes,
            limit: tenant.pointee.settings.totalRetainMatchBytesPerSecond, now: now)
    }

    /// The rate of retained matches that is used up, if one is.
    func exceedsMatchRate(_ tenant: TenantSlot) -> ResourceType? {
        let record = tenants[tenant]
        for resource in [
            ResourceType.totalRetainMatchPerSeconds, .totalRetainMatchBytesPerSecond,
        ] {
            let limit = resource.limit(record.pointee.settings)
            if record.pointee.account.force(resource, 0, limit: limit, now: now) > .zero {
                return resource
            }
        }
        return nil
    }

    /// A range that does not answer is asked again a little later, as long as it takes.
    private func replayFailed(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        if !operations.hasRoomForOptionalRetry || !isRetried(.replay(task)) {
            replays.finish(task, session)
        }
        settle(task, session)
        if task.isFailing { return }
        task.isFailing = true
        events.drop(.storeError, kind: .matchRetainError, session.pointee.tenant) {
            record(session) {
                .retain(
                    .matchRetainError(
                        filter: String(decoding: task.filter, as: UTF8.self),
                        reason: DropReason.storeError.name))
            }
        }
    }

    func replayAgain(_ task: ReplayTask) {
        guard !task.isCancelled, let session = find(task.session),
            session.pointee.phase == .live
        else { return }
        guard client.mayAskAgain else { return replayFailed(task, session) }
        task.survey == nil ? askRetained(task, session) : askVersion(task, session)
    }

    private func replay(
        _ record: UnsafeRawBufferPointer, _ version: UInt64, _ task: ReplayTask,
        _ session: UnsafeMutablePointer<Session>
    ) {
        var message = Message(record: record, tenant: session.pointee.tenant)
        let delivery = Delivery(
            qos: min(message.qos, task.maximumQoS), retain: true,
            subscriptionIDs: SubscriptionIDs(one: task.subscriptionID))
        if cameLive(message, version, delivery.qos, session) { return }
        if delivery.qos != .atMostOnce, let stored = session.pointee.cold?.stored,
            session.pointee.windows.isStored
        {
            if stored.depthEstimate.messages == 0 { stored.replayed = ReplayedCopies() }
            let topic = hash.hash(message.topicName)
            stored.replayed.begin(topic, version: version)
            let copy = ReplayedCopy(task: task, topic: topic, size: message.record().count)
            storeReplayed(&message, delivery, copy, stored, session)
        } else {
            var delivery = delivery
            delivery.isReplay = true
            deliver(&message, delivery, to: task.session.index)
        }
    }

    /// Whether a message that comes live has come among the retained ones. What comes while the
    /// client subscribes is noted: it may still be found there.
    func wasReplayed(
        _ message: borrowing Message, _ qos: QoS, _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        let flags = session.pointee.flags
        let isSubscribing = flags.contains(.replays) || session.pointee.pause.isFor(.busy)
        guard isSubscribing || !replayedVersions.isEmpty else { return false }
        let isKnown = replayedVersions.recordLive(
            replayKey(message, session), version: message.retainVersion, qos: qos.rawValue,
            now: now)
        if isKnown { return true }
        // A slow client may not be sent it.
        if isSubscribing, !flags.contains(.outputFull) {
            let note = LiveNote(version: message.retainVersion, qos: qos.rawValue)
            replays.recordLive(note, topicHash: hash.hash(message.topicName), session)
        }
        return false
    }

    /// Whether a retained message, or a newer one of its topic, came live while the client
    /// subscribed; else it is noted, if its live copy may still come.
    private func cameLive(
        _ message: borrowing Message, _ version: UInt64, _ qos: QoS,
        _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        let topic = message.topicName
        let live = replays.liveCopy(topicHash: hash.hash(topic), session)
        // The older one was read before, and was longer on its way.
        if let live, live.version > version { return true }
        let freshUntil = RetainMachine.moment(of: version).advanced(
            bySeconds: UInt64(ReplayedVersions.spanSeconds))
        // This node's clock may be far ahead of the time by which ranges go.
        guard min(wallTime, messageTime) < freshUntil else { return false }
        if let live, live.version == version, live.qos >= qos.rawValue { return true }
        replayedVersions.note(
            replayKey(message, session), version: version, qos: qos.rawValue, now: now)
        return false
    }

    private func replayKey(
        _ message: borrowing Message, _ session: UnsafeMutablePointer<Session>
    ) -> UInt64 {
        replayKey(hash.hash(message.topicName), session)
    }

    func replayKey(_ topic: UInt64, _ session: UnsafeMutablePointer<Session>) -> UInt64 {
        topic
            &+ UInt64(session.pointee.generation) &* 0xD6E8_FEB8_6659_FD93
    }

    /// Into the session's own queue, so that it survives the connection.
    private func storeReplayed(
        _ message: inout Message, _ delivery: Delivery, _ copy: ReplayedCopy,
        _ stored: StoredState, _ session: UnsafeMutablePointer<Session>
    ) {
        let task = copy.task
        stored.depthEstimate.add(copy.size)
        let options = DeliveryOptions(qos: delivery.qos.rawValue, retain: true)
        inserts.begin(
            tenant: tenants.name(of: session.pointee.tenant), source: nil,
            expiry: message.remainingSeconds(messageTime),
            terms: insertTerms(session.pointee.tenant))
        let receiver = StoredReceiver(
            clientID: session.pointee.names.clientID, incarnation: stored.incarnation,
            maximumQoS: delivery.qos,
            retainAsPublished: true,
            subscriptionIDs: task.subscriptionID == 0 ? [] : [task.subscriptionID])
        inserts.add(receiver, options, message, by: client)
        inserts.forEach { batch in
            let insert = InsertTask(
                tracker: nil, tenant: session.pointee.tenant, receivers: batch.receivers)
            insert.replay = copy
            if propose(batch, insert) {
                task.inserting += 1
            } else {
                stored.depthEstimate.refuse(copy.size, isFull: false)
                insertFailed(insert, .refused(.implementationSpecificError))
            }
        }
    }
}
