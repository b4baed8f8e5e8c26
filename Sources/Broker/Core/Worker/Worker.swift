import Base
import Cluster
import Dist
import Inbox
import KV
import MQTT
import Retain

/// The broker logic of one event loop: its connections and sessions, its cached routes, the range
/// replicas homed on it, and its requests in flight.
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
/// The components below own the state, and the extensions of `Worker` carry the control flow
/// between them. A component never calls the worker; it returns a value that the worker acts on.
/// A closure passed to a component must not use that component. Release builds do not check
/// exclusive access, so only debug builds catch a violation. Only the features with an
/// `OwningWorker` call back. New state belongs in a component.
///
/// Confined to one loop, or to the simulator. Bounded by `WorkerLimits`, by the tenants' settings
/// and by the limits of its components.
package final class Worker {
    let services: WorkerServices
    let accessChecker: AccessChecker
    let deliverer: Deliverer
    let router: PublishRouter
    let groupHandler: GroupHandler
    let replayer: RetainedReplayer
    let subscriptionHandler: SubscriptionHandler
    let connectionHandler: ConnectionHandler

    /// Another module would copy the whole reporter to ask `events.isEmpty`.
    package var hasEvents: Bool { !events.isEmpty }

    var remoteRanges: RemoteRanges
    var usageCorrections: UsageCorrections

    /// Ranges may have changed in this turn. At its end, group members send their credit again.
    var hasRangeUpdates = false

    let admin: AdminHandler

    let rebalancer: Rebalancer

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

    // MARK: Shorthands

    package var waitsForMailRoom: Bool { services.input.mail.waitsForLoop }
    package var isStarting: Bool {
        get { services.draining.isStarting }
        set { services.draining.isStarting = newValue }
    }

    // MARK: Turn

    /// Sets the time that the worker uses until the next call, and brings its routes up to date.
    /// Call it for every input, after that has been read and before it is passed in. Otherwise a
    /// PUBLISH could miss a subscription whose SUBACK has preceded it.
    package func beginTurn(now: Instant, wallTime: WallTime) {
        router.routing.catchUp()
        guard services.clock.advance(now: now, wallTime: wallTime) else { return }
        accessChecker.noticeChangedRules()
        events.history.milliseconds = wallTime.milliseconds
        if services.output.tracer != nil { services.advanceTracer() }
    }

    /// Records that the bytes passed in next were read no later than `time`, which may be
    /// long after the turn began.
    package func recordRead(at time: Instant) { services.clock.recordRead(at: time) }

    /// Processes the work collected in this turn. `sendBuffer` is complete afterwards. Returns true
    /// if more work is ready. `hasRead` says whether connections were read since the last call.
    package func endTurn(hasRead: Bool = true) -> Bool {
        services.clock.endTurn()
        if hasRead, !connectionHandler.evictions.isEmpty { connectionHandler.applyEvictions() }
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
        // After a sleep the CPU caches are cold, so rare work is checked for here, without a call.
        if services.draining.mayHaveWork { connectionHandler.drainSome() }
        let isAnnouncing = !services.cluster.ownerScans.isEmpty && continueOwnerScans()
        let isFanningOut = !router.fanOuts.isEmpty && router.advanceFanOuts()
        let isStoring = router.fanOuts.stored.windows.hasWaiters && router.advanceStoredFanOuts()
        router.resumeYielded()
        let hasMore =
            host.turn(now: now, wallTime: wallTime, steadyTime: services.clock.steadyTime)
            || isAuthorizing
            || isSweeping || isFanningOut
            || isStoring || isAnnouncing
        if host.hasOutcomes { admin.respondToRangeChanges() }
        client.tick(now: now, completions: services.completions)
        drainCompletions()
        connectionHandler.reviewInputGates()
        if services.storageReads.hasWaiters { deliverer.resumeStorageReads() }
        let isReplaying =
            (!replayer.localPages.isEmpty || replayer.pageQueries.hasWaiters)
            && replayer.advanceReplays()
        if services.replays.hasChanges { replayer.keepChangedReplays() }
        subscriptionHandler.streams?.advance()
        flushAcknowledgements()
        router.sendDeliveryDone()
        if !deliverer.sinkPushes.isEmpty { deliverer.sinkPushes.flush(to: services.port) }
        if events.hasOverflows { services.reportOverflows() }
        if services.cleanBackpressure.hasOverflowed { deliverer.endSlowConsumers() }
        if router.groupOrder.hasFreedOutboxes { router.advanceFreedOutboxes() }
        if services.cleanBackpressure.hasDue { router.sendDueAcknowledgements() }
        if router.seenSources.wantsSurvey { router.survey.add(&router.seenSources) }
        if router.routing.hasNewTopics { router.queryNewTopics() }
        if client.unlogged.nextDeadline <= now { router.reviewUnlogged() }
        if !router.departures.isEmpty { router.advanceDepartures() }
        client.flush(sendBuffer, now: now)
        deliverer.acknowledging.endTurn()
        if services.tenants.hasUnpublishedUsage { services.publishUsage() }
        services.output.settleAll()
        if services.output.memory.isDue { services.publishMemory() }
        return hasMore || isReplaying || !services.operations.refusedInserts.isEmpty
            || router.canResumeRouteWaiters
            || router.pausedPublishers.waitForRanges
                && router.pausedPublishers.hasRangeWithRoom(in: client)
            || !connectionHandler.evictions.isEmpty
                && connectionHandler.evictions.needsTurn(services.sessions, now: now)
            || router.groupOrder.hasFreedOutboxes
    }

    /// The time at which `endTurn` must be called even if no event occurs.
    package var nextDeadline: Instant {
        min(
            services.timers.nextDeadline, client.nextDeadline, services.draining.nextDeadline,
            connectionHandler.evictions.nextDeadline,
            min(services.largePackets.nextReview, connectionHandler.uploads.nextReview),
            services.input.mail.nextReview,
            min(
                services.subscribing.nextDeadline(now: now),
                services.storageReads.nextDeadline(now: now)),
            replayer.pageQueries.nextDeadline(now: now),
            min(
                router.fanOuts.stored.windows.nextDeadline(now: now),
                connectionHandler.connecting.nextDeadline(now: now)),
            min(
                router.departures.nextDeadline,
                host.nextDeadline(now: now, steadyTime: services.clock.steadyTime)))
    }
}
