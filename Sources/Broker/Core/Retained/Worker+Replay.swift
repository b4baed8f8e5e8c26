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
                tenant: tenantBytes(session.pointee.tenant), topic: entry.filter)
            task.position = RetainPosition(key: key)
        }
        task.holder = holder
        holder.replaying += 1
        session.pointee.flags.insert(.replays)
        replays[session.pointee.generation, default: SessionReplays()].active.append(task)
        askRetained(task, session)
    }

    /// Subscriptions have ended or begun anew.
    func cancelReplays(of filters: Set<[UInt8]>, _ session: UnsafeMutablePointer<Session>) {
        guard session.pointee.flags.contains(.replays),
            var own = replays.removeValue(forKey: session.pointee.generation)
        else { return }
        let cancelled = own.active.filter { filters.contains($0.filter) }
        for task in cancelled {
            task.isCancelled = true
            own.asked -= task.asked
        }
        own.active.removeAll(where: \.isCancelled)
        own.waiting.removeAll(where: \.isCancelled)
        own.line.removeAll(where: \.isCancelled)
        keep(own, of: session)
        for task in cancelled { settle(task, session) }
        advanceLine(session)
    }

    /// What came live is of use until the control packet under way has been carried out.
    private func keep(_ own: SessionReplays, of session: UnsafeMutablePointer<Session>) {
        if own.active.isEmpty, !session.pointee.flags.contains(.busy) {
            session.pointee.flags.remove(.replays)
        } else {
            replays[session.pointee.generation] = own
        }
    }

    /// The session has ended.
    func dropReplays(_ session: UnsafeMutablePointer<Session>) {
        guard session.pointee.flags.contains(.replays) else { return }
        session.pointee.flags.remove(.replays)
        replays[session.pointee.generation] = nil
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
        if holder.replaying == 0 { clearBusy(session) }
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
        let free = room - asked(session)
        if free <= 0 {
            replays[session.pointee.generation]?.line.append(task)
        } else if host.home(of: .retain, at: task.position.key) != nil {
            // One page for each turn, so that nobody else waits for the whole.
            localReplays.append(task)
        } else {
            askPage(task, free, session)
        }
    }

    /// Messages that the pages under way may bring.
    private func asked(_ session: UnsafeMutablePointer<Session>) -> Int {
        replays[session.pointee.generation]?.asked ?? 0
    }

    /// Room that pages under way had taken is free: whoever waited for it asks.
    private func advanceLine(_ session: UnsafeMutablePointer<Session>) {
        let generation = session.pointee.generation
        while replays[generation]?.line.isEmpty == false {
            let room = replayRoom(session)
            if room > 0, room <= asked(session) { return }
            guard let task = replays[generation]?.line.removeFirst() else { return }
            askRetained(task, session)
        }
    }

    private func askPage(
        _ task: ReplayTask, _ room: Int, _ session: UnsafeMutablePointer<Session>
    ) {
        let tenant = tenantBytes(session.pointee.tenant)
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
        task.asked = messagesMax
        replays[session.pointee.generation]?.asked += messagesMax
    }

    /// Sends the next page of replays whose range is homed here. True if there is more to send.
    func advanceLocalReplays() -> Bool {
        guard !localReplays.isEmpty else { return false }
        let due = localReplays
        localReplays.removeAll(keepingCapacity: true)
        for task in due {
            guard !task.isCancelled, let session = find(task.session),
                session.pointee.phase == .live
            else { continue }
            walkPage(task, session)
        }
        return !localReplays.isEmpty
    }

    /// Messages go from where they are kept to the client's output, as long as it takes them.
    private func walkPage(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        let room = replayRoom(session) - asked(session)
        guard room > 0, let home = host.home(of: .retain, at: task.position.key),
            let machine = home.machine as? RetainMachine
        else { return askRetained(task, session) }
        guard mayStore(session) else { return replayFailed(task, session) }
        let snapshot = task.snapshot(machine.lastVersion)
        var page = ReplayPage()
        let end = machine.walk(
            RetainWalk(
                tenant: tenantBytes(session.pointee.tenant), filter: task.filter,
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
        !session.pointee.machine.isStored
            || client.hasRoom(.inbox, key: InboxKeys.routingKey(sessionName(session)))
    }

    /// Whether the client would get another message at once.
    private func takesMore(_ session: UnsafeMutablePointer<Session>) -> Bool {
        session.pointee.machine.queue.isEmpty && !isOutputFull(session)
    }

    /// Goes on when the client has taken something.
    private func wait(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        replays[session.pointee.generation]?.waiting.append(task)
        settle(task, session)
    }

    /// Asks the range whose turn the survey has where its versions stand.
    private func askVersion(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        guard let key = task.survey else { return }
        var query = ByteWriter(capacity: 64)
        RetainQuery.writeList(
            tenant: tenantBytes(session.pointee.tenant), filter: task.filter, messagesMax: 1,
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
        return session.pointee.machine.queue.isEmpty ? replaysMax(session) : 0
    }

    /// Replayed messages leave half of a session's queue free: for live ones, and for those that
    /// the client has finished and the inbox has not heard of yet.
    private func replaysMax(_ session: UnsafeMutablePointer<Session>) -> Int {
        let half = tenants[session.pointee.tenant].pointee.settings.sessionQueueMessagesMax / 2
        return min(max(half, 1), WorkerLimits.replayedMessagesMax)
    }

    /// The client has taken something: pages that waited for that are asked for.
    func resumeReplays(_ session: UnsafeMutablePointer<Session>) {
        guard session.pointee.flags.contains(.replays),
            let waiting = replays[session.pointee.generation]?.waiting, !waiting.isEmpty,
            replayRoom(session) > 0
        else { return }
        replays[session.pointee.generation]?.waiting = []
        for task in waiting { askRetained(task, session) }
    }

    func retainedPage(_ task: ReplayTask, _ completion: Completion, _ result: RawSpan) {
        guard !task.isCancelled, let session = find(task.session),
            session.pointee.phase == .live
        else { return }
        replays[session.pointee.generation]?.asked -= task.asked
        task.asked = 0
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
        forget(task, session)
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

    private func forget(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        guard var own = replays.removeValue(forKey: session.pointee.generation) else { return }
        own.active.removeAll { $0 === task }
        keep(own, of: session)
    }

    /// A range that does not answer is asked again a little later, as long as it takes.
    private func replayFailed(_ task: ReplayTask, _ session: UnsafeMutablePointer<Session>) {
        // Half of the retries are for messages and wills.
        if retries.count >= WorkerLimits.retriesMax / 2 || !isRetried(.replay(task)) {
            forget(task, session)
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
            session.pointee.machine.isStored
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
        let isSubscribing = !flags.isDisjoint(with: [.busy, .replays])
        guard isSubscribing || !replayedVersions.isEmpty else { return false }
        let isKnown = replayedVersions.recordLive(
            replayKey(message, session), version: message.retainVersion, qos: qos.rawValue,
            now: now)
        if isKnown { return true }
        // A slow client may not be sent it.
        if isSubscribing, !flags.contains(.outputFull) {
            session.pointee.flags.insert(.replays)
            recordLive(message, qos, session.pointee.generation)
        }
        return false
    }

    private func recordLive(_ message: borrowing Message, _ qos: QoS, _ generation: UInt32) {
        let topic = hash.hash(message.topicName)
        let known = replays[generation]?.live[topic]
        guard known != nil || replays[generation]?.live.count ?? 0 < WorkerLimits.liveNotesMax
        else { return }
        let version = message.retainVersion
        if let known, (known.version, known.qos) >= (version, qos.rawValue) { return }
        replays[generation, default: SessionReplays()].live[topic] = LiveNote(
            version: version, qos: qos.rawValue)
    }

    /// Whether a retained message, or a newer one of its topic, came live while the client
    /// subscribed; else it is noted, if its live copy may still come.
    private func cameLive(
        _ message: borrowing Message, _ version: UInt64, _ qos: QoS,
        _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        let notes = replays[session.pointee.generation]?.live ?? [:]
        // Mostly nothing has come live: then a topic is not worth a hash.
        let live = notes.isEmpty ? nil : notes[hash.hash(message.topicName)]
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

    /// A control packet has been carried out: what came live meanwhile is of no more use if nothing
    /// is being replayed.
    func forgetLive(_ session: UnsafeMutablePointer<Session>) {
        guard session.pointee.flags.contains(.replays),
            let own = replays.removeValue(forKey: session.pointee.generation)
        else { return }
        keep(own, of: session)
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
            tenant: tenantBytes(session.pointee.tenant), source: nil,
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
