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
    /// The shell owns this worker and outlives it. The message path uses `withPort`, which avoids
    /// reference counting.
    let shell: UnownedPort
    let options: WorkerOptions
    let hash: TableHash
    var random: SeededRandom
    var timers: TimerWheel
    package var metrics = WorkerMetrics()

    // Services that every feature uses.
    var clock: TurnClock
    var sessions: LocalSessionTable
    var input: InputScheduler
    var output: OutputWriter
    var tenants: TenantRegistry
    package var events: EventReporter
    /// Another module would copy the whole reporter to ask `events.isEmpty`.
    package var hasEvents: Bool { !events.isEmpty }
    var operations = PendingOperations()
    /// `client` adds results here, and `drainCompletions` removes them. It is a constant of the
    /// worker, because a reference inside a mutable component is retained for every call.
    let completions = CompletionList()

    // Ranges and the cluster.
    package let sendBuffer: SendBuffer
    package let client: RangeClient
    package let host: RangeHost
    var remoteRanges: RemoteRanges
    var usageCorrections: UsageCorrections
    var cluster = ClusterCoordinator()
    /// Ranges may have changed in this turn. At its end, group members send their credit again.
    var hasRangeUpdates = false

    // The node.
    var overload: OverloadController
    var storageReads = StorageReads()
    var sharedRecords = SharedRecords()
    var draining = DrainController()
    var authorizations: AuthorizationTracker
    var queueScreen: QueueScreen
    var sweep = SettingsSweep()
    let admin = AdminHandler()

    // Connections.
    var connecting = ConnectQueue()
    let flapping = FlapDetector()
    let rebalancer = Rebalancer()
    var redirector = ConnectRedirector()
    /// The number of Server References so far.
    var referenceTurn: UInt64 = 0
    var uploads: Uploads
    var largePackets = LargePacketGate()
    var packetOrder = PacketOrder()
    /// Keep-alive and write timeouts are deferred until this instant: after a stall of the loop,
    /// client packets may still be unread. See `WorkerLimits.stallGracePeriod`.
    var timeoutsDeferredUntil = Instant.zero
    var evictions = EvictionQueue()
    var departures = Departures()

    // Incoming publishes.
    var publisherNames = PublisherNames()
    var run = RepeatedPublishCache()
    let packetIDOffsets = PacketIDOffsets()
    /// A copy of the forwarded properties, if they are not contiguous in their packet.
    var gathered = ByteWriter(capacity: 256)
    /// The topic name of the current publish, if it uses a topic alias.
    var aliasTopic = ByteWriter(capacity: 256)

    // Subscriptions and routing.
    /// The filters that are being changed, and the connections whose next packet changes more.
    var subscribing = TenantWindows<SubscriptionWork>(limit: WorkerLimits.subscribingFiltersMax)
    var filters: FilterTable
    /// Counts the unsubscriptions of live clean sessions, so that a receiver list can be validated.
    var unsubscriptions: UInt64 = 0
    var routing: RouteResolver
    var routeLease: RouteLease
    var lines = PublishLines()

    // Fan-out and delivery.
    var trackers = PublishTrackerTable()
    var frames = FrameCache()
    /// The current message has several receivers, so its encoded frames are worth sharing.
    var isFanOut = false
    var merging = MergeTable()
    var awaited = AwaitedDeliveries()
    /// Messages with many receivers, which are delivered in slices; see `Worker+FanOutSlices`.
    var fanOuts: FanOutQueues
    /// A message with more receivers may need slices. It is `FanOutLimits.receiversAtOnce`, or 0
    /// while `fanOuts` is not empty.
    var sliceAbove: Int
    var deferred = DeferredDeliveries()
    var seenSources: SeenSources
    let survey = SourceSurvey()

    // Backpressure.
    var cleanBackpressure = CleanSessionBackpressure()
    var storedBackpressure = StoredBackpressure()
    var pausedPublishers = PausedPublishers()
    var isolation = SubscriberIsolation()

    // Persistent sessions.
    let inserts = InsertBatches()
    /// A buffer that is reused for each message, and empty between messages.
    var receiverList: [StoredReceiver] = []
    var acknowledging = AcknowledgingSessions()
    /// The downloads that have bytes in memory. Their sessions' credit bounds them.
    var downloads: [Download] = []
    var pinnedRecords = PinnedRecords()
    var readProgress = ReadProgress()
    /// One queue for each publisher whose outbox this worker fans out.
    var outboxQueues: OutboxDispatchQueues
    var wills: WillDispatch

    // Sinks and sources.
    var sinkPushes = ConnectorPushes()
    var failedBatches = FailedBatches()

    // Streams.
    var streams: StreamReaders?

    // Shared groups.
    var groupOrder: GroupOrder
    var groupMembers = GroupMemberTable()
    var groupAcknowledgements = GroupAcknowledgements()
    package var groupReturns = GroupReturnTable()

    // Retained messages.
    var replays = ReplayTable()
    /// Replays from a range on this worker. They share one budget of visits at the end of the turn.
    var localPages = TenantRotation<ReplayTask>()
    /// The pages that other workers are searching for, and the replays that wait to ask.
    var pageQueries = TenantWindows<ReplayTask>(limit: WorkerLimits.replayQueriesMax)
    var pageSizes = PageSizes()
    var sharedReplays = SharedReplays()
    var replayedVersions = ReplayedVersions(generationMax: WorkerLimits.replayedVersionsMax)

    package init(port: any WorkerPort, options: WorkerOptions, parts: WorkerParts) {
        shell = UnownedPort(port)
        self.options = options
        hash = TableHash(seed: options.seed)
        var random = SeededRandom(seed: options.seed ^ 0x5EED)
        sessions = LocalSessionTable(seed: random.next())
        self.random = random
        timers = TimerWheel(now: parts.now)
        clock = TurnClock(
            now: parts.now, wallTime: parts.wallTime,
            parts.host.clock ?? NodeClock(parts.wallTime, at: parts.now))
        input = InputScheduler(
            turnDeliveries: options.fanOut.turnDeliveries, node: options.address.node,
            wakeUps: options.wakeUps)
        output = OutputWriter(port)
        tenants = TenantRegistry(options, ledger: parts.usage)
        events = EventReporter(wanted: options.wantedEvents)
        sendBuffer = parts.sendBuffer
        client = parts.client
        host = parts.host
        remoteRanges = RemoteRanges(node: options.address.node, usage: parts.usage)
        usageCorrections = UsageCorrections(parts.usage)
        overload = OverloadController(options)
        authorizations = AuthorizationTracker(rulesEpoch: port.authoriserEpoch)
        queueScreen = QueueScreen(hash: hash, isClustered: options.isClustered)
        uploads = Uploads(options.load)
        filters = FilterTable(seed: options.seed)
        routing = RouteResolver(
            address: options.address, patches: options.routePatches, seed: options.seed)
        routeLease = RouteLease(isClustered: options.isClustered)
        fanOuts = FanOutQueues(options.fanOut)
        sliceAbove = options.fanOut.receiversAtOnce
        groupOrder = GroupOrder(hash: hash)
        wills = WillDispatch(startedAt: clock.messageTime)
        seenSources = SeenSources(generationMax: options.fanOut.deduplication.seenSourcesKept)
        outboxQueues = OutboxDispatchQueues(keptMax: options.fanOut.deduplication.outboxQueuesKept)
        survey.worker = self
        admin.worker = self
        flapping.worker = self
        rebalancer.worker = self
        client.splitter = self
        host.unhandledMail = { [shell] address in shell.use { $0.mailInTransit(to: address) } }
        reviewQueueScreen(for: nil)
        startBalancer()
    }

    // MARK: Shorthands

    var port: any WorkerPort { shell.use { $0 } }
    package var address: WorkerAddress { options.address }
    var epoch: LivenessEpoch { options.epoch }
    package var now: Instant { clock.now }
    package var wallTime: WallTime { clock.wallTime }
    var messageTime: WallTime { clock.messageTime }
    package var limits: NodeLimits { overload.limits }
    var nodeLoad: NodeLoad { options.load }
    package var waitsForMailRoom: Bool { input.mail.waitsForLoop }
    package var isStarting: Bool {
        get { draining.isStarting }
        set { draining.isStarting = newValue }
    }

    @inline(__always)
    func withPort<Result>(_ body: (any WorkerPort) -> Result) -> Result {
        shell.use(body)
    }

    // MARK: Turn

    /// Sets the time that the worker uses until the next call, and brings its routes up to date.
    /// Call it for every input, after that has been read and before it is passed in. Otherwise a
    /// PUBLISH could miss a subscription whose SUBACK has preceded it.
    package func beginTurn(now: Instant, wallTime: WallTime) {
        routing.catchUp()
        guard clock.advance(now: now, wallTime: wallTime) else { return }
        noticeChangedRules()
        events.history.milliseconds = wallTime.milliseconds
        if output.tracer != nil { advanceTracer() }
    }

    /// Records that the bytes passed in next were read no later than `time`, which may be
    /// long after the turn began.
    package func recordRead(at time: Instant) { clock.recordRead(at: time) }

    /// Processes the work collected in this turn. `sendBuffer` is complete afterwards. Returns true
    /// if more work is ready. `hasRead` says whether connections were read since the last call.
    package func endTurn(hasRead: Bool = true) -> Bool {
        clock.endTurn()
        if hasRead, !evictions.isEmpty { applyEvictions() }
        refreshTenants()
        if overload.refresh(now: now, &timers) { report(overload.lagEndedEvent) }
        let isAuthorizing = refreshPermissions()
        let isSweeping = !sweep.tenants.isEmpty && sweepSettings()
        fireTimers()
        if hasRangeUpdates {
            hasRangeUpdates = false
            regrantGroups(isTimer: false)
            remoteRanges.forgetLocal(in: client.map)
        }
        // After a sleep the CPU caches are cold, so rare work is checked for here, without a call.
        if draining.mayHaveWork { drainSome() }
        let isAnnouncing = !cluster.ownerScans.isEmpty && continueOwnerScans()
        let isFanningOut = !fanOuts.isEmpty && advanceFanOuts()
        let isStoring = fanOuts.stored.windows.hasWaiters && advanceStoredFanOuts()
        resumeYielded()
        let hasMore =
            host.turn(now: now, wallTime: wallTime, steadyTime: clock.steadyTime) || isAuthorizing
            || isSweeping || isFanningOut
            || isStoring || isAnnouncing
        if host.hasOutcomes { admin.respondToRangeChanges() }
        client.tick(now: now, completions: completions)
        drainCompletions()
        reviewInputGates()
        if storageReads.hasWaiters { resumeStorageReads() }
        let isReplaying = (!localPages.isEmpty || pageQueries.hasWaiters) && advanceReplays()
        if replays.hasChanges { keepChangedReplays() }
        streams?.advance()
        flushAcknowledgements()
        sendDeliveryDone()
        if !sinkPushes.isEmpty { sinkPushes.flush(to: port) }
        if events.hasOverflows { reportOverflows() }
        if cleanBackpressure.hasOverflowed { endSlowConsumers() }
        if groupOrder.hasFreedOutboxes { advanceFreedOutboxes() }
        if cleanBackpressure.hasDue { sendDueAcknowledgements() }
        if seenSources.wantsSurvey { survey.add(&seenSources) }
        if routing.hasNewTopics { queryNewTopics() }
        if client.unlogged.nextDeadline <= now { reviewUnlogged() }
        if !departures.isEmpty { advanceDepartures() }
        client.flush(sendBuffer, now: now)
        acknowledging.endTurn()
        if tenants.hasUnpublishedUsage { publishUsage() }
        output.settleAll()
        if output.memory.isDue { publishMemory() }
        return hasMore || isReplaying || !operations.refusedInserts.isEmpty || canResumeRouteWaiters
            || pausedPublishers.waitForRanges && pausedPublishers.hasRangeWithRoom(in: client)
            || !evictions.isEmpty && evictions.needsTurn(sessions, now: now)
            || groupOrder.hasFreedOutboxes
    }

    /// The time at which `endTurn` must be called even if no event occurs.
    package var nextDeadline: Instant {
        min(
            timers.nextDeadline, client.nextDeadline, draining.nextDeadline, evictions.nextDeadline,
            min(largePackets.nextReview, uploads.nextReview), input.mail.nextReview,
            min(subscribing.nextDeadline(now: now), storageReads.nextDeadline(now: now)),
            pageQueries.nextDeadline(now: now),
            min(
                fanOuts.stored.windows.nextDeadline(now: now),
                connecting.nextDeadline(now: now)),
            min(departures.nextDeadline, host.nextDeadline(now: now, steadyTime: clock.steadyTime)))
    }
}
