import Base
import KV

/// The broker logic of one event loop. It runs the turn, passes mail, timers and responses to its
/// layers, and handles the events of the cluster.
///
/// ```
///  client bytes -> receive -> publish -> route -> fan out --> deliver (sessions of this worker)
///                                                         \-> sendBuffer (other workers, ranges)
///  mail         -> mail -> host (replicas) | client (responses) | routing | sessions
///  endTurn: the host applies entries, the client flushes its batches, the shell takes sendBuffer
/// ```
/// The worker reads no clock and no system random source. Time arrives with `beginTurn`, input
/// with `receive` and `mail`, and output leaves through `port` and `sendBuffer`.
///
/// A layer may call the layers below it, and reaches those above only through `UpperLayers`. Its
/// fields are its own. Its components return values and call no layer. A closure passed to a
/// component must not use that component. Release builds do not check exclusive access, so only
/// debug builds catch a violation.
///
/// Confined to one loop, or to the simulator. Bounded by `WorkerLimits`, by the tenants' settings
/// and by the limits of its components.
package final class Worker {
    // The layers, lowest first.
    let services: WorkerServices
    let accessChecker: AccessChecker
    let deliverer: Deliverer
    let router: PublishRouter
    let groupHandler: GroupHandler
    let replayer: RetainedReplayer
    let subscriptionHandler: SubscriptionHandler
    let connectionHandler: ConnectionHandler

    // Those of `services`. Every turn uses them, and would retain them through `services`.
    package let sendBuffer: SendBuffer
    package let client: RangeClient
    package let host: RangeHost

    /// `client` adds results here, and `drainCompletions` removes them.
    let completions = CompletionList()
    let admin: AdminHandler
    let rebalancer: Rebalancer
    var remoteRanges: RemoteRanges
    var usageCorrections: UsageCorrections
    /// Ranges may have changed in this turn. At its end, group members send their credit again.
    var hasRangeUpdates = false

    package init(port: any WorkerPort, options: WorkerOptions, parts: WorkerParts) {
        services = WorkerServices(port: port, options: options, parts: parts)
        accessChecker = AccessChecker(services)
        deliverer = Deliverer(services, accessChecker)
        router = PublishRouter(services, accessChecker, deliverer)
        groupHandler = GroupHandler(services, accessChecker, deliverer, router)
        replayer = RetainedReplayer(services, deliverer, router)
        subscriptionHandler = SubscriptionHandler(
            services, accessChecker, deliverer, router, groupHandler, replayer)
        connectionHandler = ConnectionHandler(
            services, accessChecker, deliverer, router, groupHandler, replayer, subscriptionHandler)
        sendBuffer = parts.sendBuffer
        client = parts.client
        host = parts.host
        remoteRanges = RemoteRanges(node: options.address.node, usage: parts.usage)
        usageCorrections = UsageCorrections(parts.usage)
        admin = AdminHandler(services)
        rebalancer = Rebalancer(services)
        services.upperLayers = UnownedUpperLayers(self)
        admin.worker = self
        rebalancer.worker = self
        accessChecker.reviewQueueScreen(for: nil)
        startBalancer()
    }

    deinit { services.operations.releaseClosures() }

    // MARK: Turn

    /// Sets the time that the worker uses until the next call, and brings its routes up to date.
    /// Call it for every input, after that has been read and before it is passed in. Otherwise a
    /// PUBLISH could miss a subscription whose SUBACK has preceded it.
    package func beginTurn(now: Instant, wallTime: WallTime) {
        router.catchUpWithRoutes()
        guard services.clock.advance(now: now, wallTime: wallTime) else { return }
        accessChecker.noticeChangedRules()
        services.events.history.milliseconds = wallTime.milliseconds
        if services.output.tracer != nil { services.advanceTracer() }
    }

    /// Records that the bytes passed in next were read no later than `time`, which may be
    /// long after the turn began.
    package func recordRead(at time: Instant) { services.clock.recordRead(at: time) }

    /// Processes the work collected in this turn. `sendBuffer` is complete afterwards. Returns true
    /// if more work is ready. `hasRead` says whether connections were read since the last call.
    ///
    /// Each step can make work for those after it, which then leaves in the same turn. Work for an
    /// earlier step must show in the result or in `nextDeadline`, or it would wait for an event.
    /// After a sleep the CPU caches are cold, so rare work is checked for without a call.
    package func endTurn(hasRead: Bool = true) -> Bool {
        services.clock.endTurn()
        let hasBackgroundWork = advanceBackgroundWork(hasRead: hasRead)
        // The replicas come first, because their pushes and responses are the next steps' input.
        let hasReplicaWork =
            host.turn(now: now, wallTime: wallTime, steadyTime: services.clock.steadyTime)
        if host.hasOutcomes { admin.respondToRangeChanges() }
        client.tick(now: now, completions: completions)
        drainCompletions()
        let isReplaying = resumeWaitingWork()
        flushTurn(hasRead: hasRead)
        return hasBackgroundWork || hasReplicaWork || isReplaying || router.needsTurn
            || connectionHandler.needsTurn
    }

    /// Runs the timers, and a slice of each long task. Returns true if more work is ready.
    @inline(__always)
    private func advanceBackgroundWork(hasRead: Bool) -> Bool {
        // An eviction counts the turns that have read, in which a DISCONNECT could have arrived.
        if hasRead, connectionHandler.hasEvictions { connectionHandler.applyEvictions() }
        // Settings and rules change first, so that nothing below acts on the old ones.
        connectionHandler.refreshTenants()
        if services.overload.refresh(now: now, &services.timers) {
            services.report(services.overload.lagEndedEvent)
        }
        let isAuthorizing = accessChecker.refreshPermissions()
        let isSweeping = !services.sweep.tenants.isEmpty && connectionHandler.sweepSettings()
        fireTimers()
        if hasRangeUpdates {
            hasRangeUpdates = false
            groupHandler.regrantGroups(isTimer: false)
            remoteRanges.forgetLocal(in: client.map)
        }
        if services.draining.mayHaveWork { connectionHandler.drainSome() }
        let isAnnouncing = !services.cluster.ownerScans.isEmpty && continueOwnerScans()
        let isFanningOut = router.continueFanOuts()
        return isAuthorizing || isSweeping || isAnnouncing || isFanningOut
    }

    /// Gives out the room that this turn's responses have made. Returns true if replays can go on.
    @inline(__always)
    private func resumeWaitingWork() -> Bool {
        connectionHandler.reviewInputGates()
        if services.storageReads.hasWaiters { deliverer.resumeStorageReads() }
        let isReplaying = replayer.endTurn()
        subscriptionHandler.streams?.advance()
        return isReplaying
    }

    /// Sends what the turn has collected: commands, mail, and the clients' output.
    @inline(__always)
    private func flushTurn(hasRead: Bool) {
        // A direct message may need older acknowledgements to be committed.
        if deliverer.direct.isActive { deliverer.direct.endTurn(hasRead: hasRead) }
        deliverer.flushAcknowledgements()
        if !services.groupAcknowledgements.isEmpty { groupHandler.flushGroupAcknowledgements() }
        // Held acknowledgements go with other commands to their range, those above included.
        if deliverer.mayHoldSessions { deliverer.releaseHeldAcknowledgements() }
        router.sendDeliveryDone()
        deliverer.flushSinkPushes()
        // An overflow is reported through its session, so that must not be closed yet.
        if services.events.hasOverflows { services.reportOverflows() }
        // Closing a slow consumer frees the acknowledgements that the router sends next.
        if services.cleanBackpressure.hasOverflowed { deliverer.endSlowConsumers() }
        router.endTurn()
        // Commands and queries leave here, so every step that proposes comes before.
        client.flush(sendBuffer, now: now)
        deliverer.retryRefusedAcknowledgements()
        if services.tenants.hasUnpublishedUsage { services.publishUsage() }
        // Settling the output charges it to its tenants, so memory is published afterwards.
        services.output.settleAll()
        if services.output.memory.isDue { services.publishMemory() }
    }

    /// The time at which `endTurn` must be called even if no event occurs.
    package var nextDeadline: Instant {
        min(
            min(services.nextDeadline, router.nextDeadline, deliverer.direct.nextDeadline),
            min(replayer.nextDeadline, connectionHandler.nextDeadline),
            min(
                client.nextDeadline,
                host.nextDeadline(now: now, steadyTime: services.clock.steadyTime)))
    }
}
