import Base
import Inbox
import MQTT
import Policy

/// Starts and ends replays.
///
/// ```
///   SUBSCRIBE -> validate -> fill in `StreamBounds` -> store the cursor, if the session is
///   persistent -> SUBACK -> read
/// ```
extension StreamReaders {
    /// Makes an entry of a SUBSCRIBE a replay. `offset` is the user property `stream-offset`.
    func prepare(
        _ entry: inout SubscribeTask.Entry, _ filter: ReplayFilter, offset: String?,
        _ session: SessionHandle
    ) {
        entry.prefixed = .init(isReplay: true)
        guard !entry.code.isFailure,
            let configuration = services.options.configurationStore?.snapshot
        else { return }
        guard mayRead(filter, entry.grantedQoS, session) else { return entry.code = .notAuthorized }
        let tenant = services.tenants[session.pointee.tenant].pointee.name
        do {
            let replay = try ReplayRequest(
                filter, offset: offset, in: tenant, configuration, now: services.wallTime)
            entry.prefixed = .init(isReplay: true, replay: replay)
        } catch {
            entry.refuse(.topicFilterInvalid, error.text)
        }
    }

    /// The task must be waiting for its caller.
    func subscribe(_ task: SubscribeTask, _ session: SessionHandle) {
        var room = min(
            StreamLimits.replaysMax - subscriptions(of: session.ref).count,
            Self.tenantReplaysMax - count(of: session.pointee.tenant))
        for (position, entry) in task.entries.enumerated() where !entry.code.isFailure {
            guard let request = entry.replay else { continue }
            let isNew =
                subscription(entry.filter, of: session.ref) == nil
                && replaced(by: request, session).isEmpty
            guard !isNew || room > 0 else {
                let limits =
                    "\(StreamLimits.replaysMax) replays, and a tenant "
                    + "\(Self.tenantReplaysMax) on each loop"
                task.entries[position].refuse(.quotaExceeded, "a session may have " + limits)
                continue
            }
            if isNew { room -= 1 }
            task.waiting += 1
            queryBounds(request, task, position, session)
        }
    }

    private func replaced(by request: ReplayRequest, _ session: SessionHandle)
        -> [StreamSubscription]
    {
        guard session.pointee.windows.isStored else { return [] }
        return subscriptions(of: session.ref).filter { request.continues($0.filter) }
    }

    private func queryBounds(
        _ request: ReplayRequest, _ task: SubscribeTask, _ position: Int, _ session: SessionHandle
    ) {
        let tenant = services.tenants.name(of: session.pointee.tenant)
        let checks = request.bounds.checks(of: request.partitions, tenant: tenant)
        request.openQueries = request.partitions.count + checks.count
        for partition in request.partitions {
            let name = request.bounds.layout.partition(partition, of: tenant)
            let isSent = send(.streamState(name), to: name) { [self] in
                let state = PartitionState.decode($0)
                if let state { task.entries[position].replay?.bounds.record(state, of: partition) }
                boundReceived(isKnown: state != nil, task, position)
            }
            if !isSent { boundReceived(isKnown: false, task, position) }
        }
        for (partition, read) in checks where !check(read, of: partition, task, position) {
            boundReceived(isKnown: false, task, position)
        }
    }

    /// Returns false if the query was rejected.
    private func check(
        _ read: StreamRead, of partition: Int, _ task: SubscribeTask, _ position: Int
    ) -> Bool {
        send(.streamRead(read), to: read.partition) { [self] result in
            if InboxResult.status(of: result) == .crowded,
                repeatCheck(of: partition, task, position)
            {
                return
            }
            let page = StreamPage.decode(result)
            if let page { task.entries[position].replay?.bounds.record(page, of: partition) }
            boundReceived(isKnown: page != nil, task, position)
        }
    }

    /// A read must be repeated if its rows are trimmed meanwhile. The limit prevents a busy loop.
    private static var repeatedChecksMax: Int { 4 }

    /// Returns false if the subscription must be refused instead.
    private func repeatCheck(of partition: Int, _ task: SubscribeTask, _ position: Int) -> Bool {
        guard let request = task.entries[position].replay,
            let session = services.find(task.session),
            request.repeatedChecks[partition, default: 0] < Self.repeatedChecksMax
        else { return false }
        request.repeatedChecks[partition, default: 0] += 1
        let tenant = services.tenants.name(of: session.pointee.tenant)
        guard let (_, read) = request.bounds.checks(of: [partition], tenant: tenant).first else {
            return false
        }
        return check(read, of: partition, task, position)
    }

    private func boundReceived(isKnown: Bool, _ task: SubscribeTask, _ position: Int) {
        guard let request = task.entries[position].replay else { return }
        if !isKnown { task.entries[position].code = .implementationSpecificError }
        request.openQueries -= 1
        guard request.openQueries == 0 else { return }
        request.cursor = request.bounds.cursor(beginningAt: services.messageTime)
        request.cursor?.hasLongPositions = true
        if request.cursor == nil, !task.entries[position].code.isFailure {
            task.entries[position].refuse(
                .topicFilterInvalid, "after= names a position that the stream has not reached")
        }
        guard let session = services.find(task.session), session.pointee.windows.isStored,
            let replay = Self.replay(task.entries[position], task)
        else { return subscriptionHandler.arrived(task) }
        // The new replay also repeats what a replaced one has sent since its position. Those
        // messages did not match the new filter, so the client may have ignored them.
        for one in replaced(by: request, session) { close(one, session, for: task) }
        propose(.open, replay, session) { [self] result in
            task.entries[position].replay?.cursor = FeedResult.decode(result)?.cursor
            feedChanged(result, task)
        }
    }

    /// Call this after SUBACK.
    func start(_ task: SubscribeTask, _ session: SessionHandle) {
        for entry in task.entries {
            guard let request = entry.replay, let replay = Self.replay(entry, task),
                let new = add(replay, session)
            else { continue }
            new.reader.excuseTrimming(before: request.bounds.oldestStarts)
            new.reader.begin(at: request.bounds.start, now: services.messageTime)
            new.excusedUntil = services.now + StreamReader.excuseTime
            if new.reader.hasGap { reportGap(in: new.filter.name, session) }
        }
    }

    private static func replay(_ entry: SubscribeTask.Entry, _ task: SubscribeTask) -> StoredReplay?
    {
        guard !entry.code.isFailure, let cursor = entry.replay?.cursor else { return nil }
        let subscription = StoredSubscription(
            filter: entry.filter, options: entry.grantedOptions.rawValue,
            subscriptionID: task.subscriptionID)
        return StoredReplay(subscription, cursor)
    }

    // MARK: Ending

    /// Ends the replays that the task names. It must be waiting for its caller.
    func unsubscribe(_ task: SubscribeTask, _ session: SessionHandle) {
        for (position, entry) in task.entries.enumerated() where !entry.code.isFailure {
            guard let subscription = subscription(entry.filter, of: task.session) else { continue }
            task.entries[position].prefixed = .init(isReplay: true)
            close(subscription, session, for: task)
        }
    }

    private func close(
        _ subscription: StreamSubscription, _ session: SessionHandle, for task: SubscribeTask
    ) {
        end(subscription)
        guard session.pointee.windows.isStored else { return }
        task.waiting += 1
        propose(.close, subscription.stored, session, hasTenantWindow: true) { [self] in
            feedChanged($0, task)
        }
    }

    /// If the outcome is not known, only a new connection can learn what the inbox has.
    private func feedChanged(_ result: [UInt8], _ task: SubscribeTask) {
        if FeedResult.decode(result) == nil {
            services.withSession(task.session, disconnectForStorage)
        }
        subscriptionHandler.arrived(task)
    }

    /// A persistent session keeps its replay; see `waitsForNewStream`.
    func streamDeleted(_ subscription: StreamSubscription, _ session: SessionHandle) {
        for one in subscriptions(of: session.ref) { end(one) }
        let text = "the stream '\(subscription.filter.name)' was deleted"
        services.disconnect(
            session, .implementationSpecificError, .disconnect(.byServer), reason: text,
            because: EventCause(text))
    }

    // MARK: Resumed sessions

    /// The client's input stays paused until its replays are known.
    func restore(_ session: SessionHandle) {
        let name = services.sessionName(session)
        let isSent = send(.replays(name), to: name) { [self, ref = session.ref] result in
            services.withSession(ref) { restored(StoredReplay.decodeList(result), $0) }
        }
        if !isSent { disconnectForStorage(session) }
    }

    private func restored(_ replays: [StoredReplay]?, _ session: SessionHandle) {
        guard session.pointee.phase == .live else { return }
        guard let replays else { return disconnectForStorage(session) }
        let losses = earlyLosses.removeValue(forKey: session.ref) ?? []
        for replay in replays {
            guard let new = add(replay, session) else { continue }
            new.awaitsStream = true
            if losses.contains(new.filter.accessTopic) { new.loss = .unmarked }
        }
        subscriptionHandler.beginInput(session)
    }

    /// A client with Session Present need not subscribe again. If its stream was deleted, its
    /// replay therefore waits, and continues at the beginning of the next stream with that name.
    func waitsForNewStream(_ subscription: StreamSubscription) -> Bool {
        guard let configuration = services.options.configurationStore?.snapshot,
            let session = services.find(subscription.session)
        else { return false }
        let tenant = services.tenants[subscription.tenant].pointee.name
        guard let stream = configuration.stream(subscription.filter.name, in: tenant)?.record,
            !stream.isDeleted
        else {
            delay(subscription, as: .failed)
            return true
        }
        guard stream.layout != subscription.stored.cursor.layout else { return false }
        var cursor = StreamCursor(beginningOf: stream.layout, followsGap: true)
        cursor.hasLongPositions = subscription.stored.cursor.hasLongPositions
        let replay = StoredReplay(subscription.stored.subscription, cursor)
        propose(.open, replay, session) { [self] in rebound(subscription, .decode($0)) }
        return true
    }

    private func rebound(_ subscription: StreamSubscription, _ result: FeedResult?) {
        guard subscription.phase != .ended, let session = services.find(subscription.session),
            let result,
            let new = add(StoredReplay(subscription.stored.subscription, result.cursor), session)
        else { return delay(subscription, as: .failed) }
        new.awaitsStream = true
        if new.reader.hasGap { reportGap(in: new.filter.name, session) }
    }

    private func disconnectForStorage(_ session: SessionHandle) {
        services.disconnect(
            session, .serverBusy, .disconnect(.inboxTransientError(reason: "replay")))
    }
}
