import Base
import Inbox
import KV
import MQTT

/// Keeps the history of a client ID in order.
///
/// ```
///   old connection:  publishes settle -> detach ---------> release of the client ID
///   inbox leader:                          \-> will -> outboxDone        |
///                                                          |             v
///   new connection:                        first PUBLISH <-+------- claim, attach, CONNACK
/// ```
extension PublishRouter {
    // MARK: The old connection

    /// For an owner resync.
    var departingOwners: [OwnerAnnounceMessage] { departures.owners }

    func isDeparting(_ connection: SessionRef) -> Bool { departures.contains(connection) }

    func beginDeparture(_ task: DepartureTask) {
        departures.add(task)
        depart(task)
    }

    /// Takes the steps of a closed connection until one has to wait.
    func depart(_ task: DepartureTask) {
        while let step = task.step {
            switch step {
            case .routing:
                let connection = SessionRef(token: task.owner.connectionToken)
                if hasUnroutedPublishes(task.publisher) || direct.hasLegs(of: connection) {
                    return departures.waitForRoutes(task)
                }
            case .abandoned:
                if client.hasAbandonedCommands(.retain) {
                    return departures.waitForAbandoned(task)
                }
            case .inserts:
                if departures.waitForInserts(task, now: services.now) { return }
            case .deliveries:
                if task.mayHaveDeliveries { return departures.waitForRound(task) }
            case .earlyDetach, .postponedDetach, .detach:
                guard let command = task.command else { break }
                let key = InboxKeys.routingKey(command.session)
                let isAccepted = services.propose(.inbox, key, .departure(task)) {
                    InboxCommand.detach(command).encode(into: &$0)
                }
                if !isAccepted { departed(task, isDone: false) }
                return
            }
            task.finishStep()
        }
        departures.remove(task)
        services.release(task.owner.session, task.owner.ownerEpoch)
    }

    /// Handles the result of a step. A detach is retried until the inbox responds, because
    /// otherwise the will would never be published and the session would never expire. The inbox
    /// recognizes a duplicate by its owner epoch.
    func departed(_ task: DepartureTask, isDone: Bool) {
        guard isDone else { return services.retryLater { [self] in depart(task) } }
        task.finishStep()
        depart(task)
    }

    /// Called at the end of a turn.
    func advanceDepartures() {
        for task in departures.takeCommitted(client) { departed(task, isDone: true) }
        while true {
            if departures.needsRound { beginRound() }
            guard let tracker = departures.roundTracker,
                trackers[tracker].pointee.remaining == 1 && !client.unlogged.isConfirming
                    || departures.nextDeadline <= services.now
            else { return }
            fanOutLegDone(tracker)
            for task in departures.endRound() { departed(task, isDone: true) }
        }
    }

    /// The confirmation from a worker is the acknowledgement of a delivery without receivers.
    private func beginRound() {
        var progress = FanOutProgress(origin: .none, waits: true)
        let isHurried = services.isDraining && !departures.nextRoundHoldsWill
        let timeout = isHurried ? WorkerLimits.drainRoundTimeout : WorkerLimits.roundTimeout
        departures.beginRound(track(&progress), until: services.now + timeout)
        client.unlogged.requestConfirmation(sendBuffer)
        let nobody = UnsafeBufferPointer<UInt64>(start: nil, count: 0)
        for block in sendBuffer.blocks where block.hasDeliveries {
            if !services.cluster.isLost(block.address.node) {
                sendDelivery(nobody, to: block.address, flags: [], count: 1, &progress) {
                    MessageRecord.appendPlaceholder(into: &$0)
                }
            }
            block.hasDeliveries = false
        }
    }

    // MARK: The new connection

    func setAwaitsEarlierWill(_ isAwaited: Bool, _ session: SessionHandle) {
        session.pointee.flags.set(.awaitsEarlierWill, to: isAwaited)
    }

    /// Asks whether the will of an earlier connection has been published, in case the leader's
    /// notice is lost. The connection is paused at a PUBLISH.
    func queryEarlierWill(_ session: SessionHandle) {
        guard session.pointee.flags.contains(.awaitsEarlierWill) else { return }
        let name = services.sessionName(session)
        let query = InboxQuery.outboxOutcome(name, packetID: OutboxOutcome.willPacketID)
        let isSent =
            client.canRetryQuery
            && services.query(query, about: name) { [self, ref = session.ref] response in
                services.withSession(ref) {
                    handleEarlierWill(.decode(response: response ?? []), $0)
                }
            }
        if !isSent { handleEarlierWill(nil, session) }
    }

    /// `outcome` is nil if it is not known.
    func handleEarlierWill(_ outcome: OutboxOutcome?, _ session: SessionHandle) {
        if outcome?.state == .accepted {
            if session.pointee.flags.remove(.awaitsEarlierWill) != nil {
                direct.recordStart(of: session.ref)
            }
            CoverageMark.earlierWillAwaited.reach()
            return services.resumeInput(session, from: .earlierWill)
        }
        _ = services.timers.schedule(
            at: services.now + WorkerLimits.outcomeQueryAfter, token: session.token,
            kind: TimerKind.earlierWill.rawValue)
    }
}
