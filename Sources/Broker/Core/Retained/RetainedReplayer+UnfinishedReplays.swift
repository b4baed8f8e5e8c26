import Base
import Inbox
import KV
import MQTT
import Policy

/// Lets a replay outlive the connection of its persistent session, which does not subscribe again.
///
/// The inbox learns of a replay when that first has to wait, and of its position when the
/// connection ends. After a crash, the replay continues from the last stored position. If there is
/// none, it starts again, because the intent of its SUBSCRIBE is still open.
extension RetainedReplayer {
    private func outlivesConnection(_ task: ReplayTask, _ session: SessionHandle) -> Bool {
        session.pointee.windows.isStored && task.maximumQoS != .atMostOnce
    }

    func keepLater(_ task: ReplayTask, _ session: SessionHandle) {
        guard !task.isKept, outlivesConnection(task, session) else { return }
        task.isKept = true
        services.replays.recordChange(of: task.session)
    }

    /// Called at the end of a turn.
    func keepChangedReplays() {
        for ref in services.replays.takeChanges() {
            services.withSession(ref) { _ = keepReplays($0) }
        }
    }

    /// Called when a connection closes.
    func suspendReplays(_ session: SessionHandle) {
        guard
            session.pointee.flags.contains(.replays) || services.replays.hasChange(of: session.ref)
        else {
            return
        }
        let holders = services.replays.active(session).compactMap(\.holder)
        defer { holders.forEach(completeIntents) }
        let tasks = services.replays.active(session).filter { outlivesConnection($0, session) }
        guard !tasks.isEmpty || services.replays.hasChange(of: session.ref) else { return }
        for task in tasks { task.isKept = true }
        // A fenced node can store nothing, and the inbox treats that like a crash.
        if client.isFenced { return }
        for task in keepReplays(session) {
            let reason = DropReason.sessionClosed
            services.countDrop(reason, kind: .matchRetainError, session.pointee.tenant) {
                services.record(session) {
                    .retain(
                        .matchRetainError(
                            filter: String(decoding: task.filter, as: UTF8.self),
                            reason: reason.name))
                }
            }
        }
    }

    /// Returns the replays that could not be stored.
    private func keepReplays(_ session: SessionHandle) -> ArraySlice<ReplayTask> {
        let tasks = services.replays.active(session).filter(\.isKept)
        var kept: [UnfinishedReplay] = []
        var room = UnfinishedReplay.bytesMax
        for replay in tasks.lazy.map(\.unfinished) {
            room -= replay.byteCount
            guard room >= 0 else { break }
            kept.append(replay)
        }
        let name = services.sessionName(session)
        let command = InboxCommand.keepReplays(name, session.pointee.ownerEpoch, kept)
        let isAccepted = services.propose(command, about: name) { _ in }
        if !isAccepted { services.replays.recordChange(of: session.ref) }
        return tasks.dropFirst(isAccepted ? kept.count : 0)
    }

    func resume(_ unfinished: [UnfinishedReplay], _ session: SessionHandle) {
        for replay in unfinished where session.pointee.phase == .live {
            if let subscription = replay.unstarted {
                restart(subscription, session)
                continue
            }
            guard
                let task = try? ReplayTask(replay, session: session.ref, now: services.messageTime)
            else {
                services.metrics[.damagedFrames] &+= 1
                continue
            }
            services.replays.start(task, session)
            requestNextPage(task, session)
        }
    }

    private func restart(_ subscription: StoredSubscription, _ session: SessionHandle) {
        let options = SubscriptionOptions(rawValue: subscription.options)
        let entry = SubscribeTask.Entry(
            filter: subscription.filter, options: options,
            code: ReasonCode(rawValue: options.maximumQoS.rawValue) ?? .success)
        guard options.maximumQoS != .atMostOnce, mayReplay(entry, session) else {
            return services.replays.recordChange(of: session.ref)
        }
        let task = makeReplay(entry, subscriptionID: subscription.subscriptionID, session)
        task.isKept = true
        services.replays.start(task, session)
        requestNextPage(task, session)
    }

    /// Has no effect if it is called again.
    func completeIntents(_ task: SubscribeTask) {
        guard task.admin == nil, !task.hasCompletedIntents else { return }
        task.hasCompletedIntents = true
        let done = task.entries.indices.filter { task.entries[$0].intent != 0 }
        guard !done.isEmpty, let message = task.intents(done) else { return }
        if services.replays.hasChange(of: task.session) { keepChangedReplays() }
        services.complete(IntentTask(message, isOwn: true))
    }
}
