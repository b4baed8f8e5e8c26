import Base
import Inbox
import MQTT
import Policy

/// Starts and ends replays.
///
/// ```
///   SUBSCRIBE -> validate -> query the partitions' ends -> store the cursor, if the session is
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
            let configuration = worker.options.configurationStore?.snapshot
        else { return }
        guard mayRead(filter, entry.grantedQoS, session) else { return entry.code = .notAuthorized }
        let tenant = worker.tenants[session.pointee.tenant].pointee.name
        do {
            let replay = try ReplayRequest(
                filter, offset: offset, in: tenant, configuration, now: worker.wallTime)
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
            let isNew = subscription(entry.filter, of: session.ref) == nil
            guard !isNew || room > 0 else {
                let limits =
                    "\(StreamLimits.replaysMax) replays, and a tenant "
                    + "\(Self.tenantReplaysMax) on each loop"
                task.entries[position].refuse(.quotaExceeded, "a session may have " + limits)
                continue
            }
            if isNew { room -= 1 }
            task.waiting += 1
            request.openQueries = request.partitions.count
            for partition in request.partitions {
                let name = request.layout.partition(
                    partition, of: worker.tenants.name(of: session.pointee.tenant))
                let operation = StreamOperation.state(task, entry: position, partition: partition)
                if !send(.streamState(name), to: name, operation) { complete(operation, []) }
            }
        }
    }

    func stateReceived(
        _ state: PartitionState?, of partition: Int, _ task: SubscribeTask, _ position: Int
    ) {
        guard let request = task.entries[position].replay else { return }
        if let state {
            request.ends[partition] = state.end
        } else {
            task.entries[position].code = .implementationSpecificError
        }
        request.openQueries -= 1
        guard request.openQueries == 0 else { return }
        request.cursor = StreamCursor(request.layout, at: request.start, ends: request.ends)
        if request.cursor == nil {
            task.entries[position].refuse(
                .topicFilterInvalid, "after= names a position that the stream has not reached")
        }
        guard let session = worker.find(task.session), session.pointee.windows.isStored,
            let replay = Self.replay(task.entries[position], task)
        else { return worker.arrived(task) }
        propose(.open, replay, session, .open(task, entry: position))
    }

    func opened(_ result: [UInt8], _ task: SubscribeTask, _ position: Int) {
        task.entries[position].replay?.cursor = FeedResult.decode(result)?.cursor
        closed(result, task)
    }

    /// Call this after SUBACK.
    func start(_ task: SubscribeTask, _ session: SessionHandle) {
        for replay in task.entries.compactMap({ Self.replay($0, task) }) { add(replay, session) }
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
        _ subscription: StreamSubscription, _ session: SessionHandle, for task: SubscribeTask?
    ) {
        end(subscription)
        guard session.pointee.windows.isStored else { return }
        task?.waiting += 1
        propose(.close, subscription.stored, session, .close(task))
    }

    /// If the outcome is not known, only a new connection can learn what the inbox has.
    func closed(_ result: [UInt8], _ task: SubscribeTask) {
        if FeedResult.decode(result) == nil {
            worker.withSession(task.session, disconnectForStorage)
        }
        worker.arrived(task)
    }

    func streamDeleted(_ subscription: StreamSubscription, _ session: SessionHandle) {
        let layout = subscription.stored.cursor.layout
        for one in subscriptions(of: session.ref) where one.stored.cursor.layout == layout {
            close(one, session, for: nil)
        }
        let text = "the stream '\(layout.name)' was deleted"
        worker.disconnect(
            session, .implementationSpecificError, .disconnect(.byServer), reason: text,
            because: EventCause(text))
    }

    // MARK: Resumed sessions

    /// The client's input stays paused until its replays are known.
    func restore(_ session: SessionHandle) {
        let name = worker.sessionName(session)
        if !send(.replays(name), to: name, .restore(session.ref)) { disconnectForStorage(session) }
    }

    func restored(_ replays: [StoredReplay]?, _ session: SessionHandle) {
        guard session.pointee.phase == .live else { return }
        guard let replays else { return disconnectForStorage(session) }
        for replay in replays { add(replay, session) }
        worker.beginInput(session)
    }

    private func disconnectForStorage(_ session: SessionHandle) {
        worker.disconnect(session, .serverBusy, .disconnect(.inboxTransientError(reason: "replay")))
    }
}
