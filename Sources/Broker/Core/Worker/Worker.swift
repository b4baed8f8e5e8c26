import Base
import Cluster
import Dist
import Inbox
import KV
import MQTT
import Policy
import Retain

/// One worker's whole broker: its connections and sessions, the routes it has learned, the range
/// replicas homed on it, and what it is waiting for.
///
/// ```
///   bytes of clients -> receive -> session machine -> publish --> plan --> deliver (own sessions)
///                                                                     \--> outbox (other places)
///   mail of other workers -> mail -> host (replicas) | client (answers) | routes | sessions
///   end of turn: host applies, client flushes its batches, the shell takes the outbox
/// ```
/// Confined to one loop (or to the simulator). Core: it reads no clock and no random source; time
/// comes with `beginTurn`, bytes with `receive` and `mail`, and what it wants done leaves through
/// `port` and `outbox`. Bounded by `WorkerLimits`, by the tenants' settings, and by what its parts
/// bound themselves. Fields that every message touches are not checked for exclusive access at run
/// time (DECISIONS 10): whoever holds a session's or a plan's address calls nothing that moves it.
package final class Worker<Port: WorkerPort> {
    /// The shell that owns this worker, and so outlives it. What every message needs of it goes
    /// by `withPort`, which counts no references.
    private let shell: Unmanaged<Port>
    var port: Port { shell.takeUnretainedValue() }
    package let address: WorkerAddress
    let epoch: LivenessEpoch
    let options: WorkerOptions

    // Time of the turn.
    private var isInTurn = false
    /// Ranges may have changed in this turn: at its end members of shared groups say again what
    /// they may hold.
    var hasRangeUpdates = false
    package private(set) var now: Instant
    package private(set) var wallTime: WallTime
    /// When a message that arrives now is published, and by what time others expire.
    private(set) var messageTime: WallTime
    var messageClock = MessageClock()

    // Connections and sessions.
    var sessions = Slab<Session>()
    /// Generation of the session in each cell of the slab, 0 where the cell is free.
    var liveGenerations: [UInt32] = []
    private var nextGeneration: UInt32
    /// Bytes of client ids and principals, and sessions with rare state: see Worker+Memory.
    var nameBytes = 0
    var coldStateCount = 0
    var timers: TimerWheel
    var largePackets: LargePacketGate
    var packetOrder = PacketOrder()
    var writeWatch = WriteWatch()
    /// Until then nobody is ended for having been silent; see `WorkerLimits.heldUpGrace`.
    var silenceCountsFrom = Instant.zero
    let hash: TableHash
    var random: SeededRandom
    package internal(set) var isDraining = false
    /// Where the walk through the sessions of a stopping node goes on, and when.
    var drainCursor = 0
    var drainsAt = Instant.distantFuture
    /// Where the clients of a node that ends are served from then on.
    var otherServers: [String] = []
    var otherServersHoldUntil = Instant.zero
    /// The roster says that this node is drained: it sends clients away, and keeps running.
    var isOutOfService = false

    // Limits of the node; see Worker+Overload.
    let limitStore: NodeLimitStore
    let nodeLoad: NodeLoad
    package internal(set) var limits: NodeLimits
    var limitsEpoch: UInt64
    /// Nanoseconds from which a turn is too long.
    var turnLengthMax: UInt64
    /// Memory is short or the loop is late, so publishes are looked at. Almost always false.
    var isShedding = false
    var pressure = MemoryPressure.none
    /// The loop counts as late until then.
    var lateUntil = Instant.zero
    var isLate = false
    /// Publishers that are not read until the next look at the memory.
    var slowed: [SessionRef] = []
    var hasOverloadTimer = false

    // Delivery.
    var cursors = OutputCursors()
    var frames = FrameCache()
    /// The message being delivered has more than one receiver: frames are worth sharing.
    var isFanOut = false
    var merging = MergeTable()
    /// To be disconnected at the end of the turn.
    var slowConsumers: [SessionRef] = []
    /// Sessions whose queues have overflowed in this turn.
    var overflowing: [SessionRef] = []
    var backpressure = Backpressure()
    var groupOrder = GroupOrder()
    /// A tenant is being debugged: events of single messages are built.
    var isDebugging = false
    /// Connections that are gone and still have their client ids, by token: their inbox does not
    /// know it yet, or a retained message is under commitment. What a new leader of that inbox is
    /// told; at most the operations and the retries that wait.
    var departing: [UInt64: OwnerAnnounceMessage] = [:]
    var scratch = ByteWriter(capacity: 4096)
    var publisherNames = PublisherNames()
    var run = RepeatedPublishCache()
    let packetIDOffsets = PacketIDOffsets()
    /// Forwarded properties that did not stand together in their packet.
    var gathered = ByteWriter(capacity: 256)
    /// The topic that an alias stands for.
    var aliasTopic = ByteWriter(capacity: 256)
    /// Publishes whose groups of receivers have not all answered: each waits for an operation or
    /// for another worker, and holds its publisher or its place among those.
    var trackers = Slab<PublishTracker>()
    var nextTracker: UInt32 = 1
    /// Of this turn.
    var refusedInserts: [InsertTask] = []
    let inserts = InsertBatches()
    /// Empty between messages; keeps its memory.
    var receiverList: [StoredReceiver] = []
    var awaited = AwaitedDeliveries()
    /// Messages with many receivers, in slices; see Worker+FanOutSlices.
    var fanOuts = FanOutQueues()
    let fanOutLimits: FanOutLimits
    /// A message with more receivers is looked at: `receiversAtOnce`, or 0 while there are lanes.
    var sliceAbove: Int
    /// The last delivery of another worker that was deferred.
    var nextFanOut: UInt32 = 0
    /// Our deliveries that other workers acknowledge by number; each has a tracker.
    var deferred: [DeferredDelivery: LostDelivery] = [:]
    /// Filters that live transient sessions have left.
    var unsubscriptions: UInt64 = 0
    /// Deliveries that a connection's input may cause in one turn.
    var inputQuantum: UInt64
    /// `deliveriesCaused` at the end of the last turn.
    var deliveredBefore: UInt64 = 0
    /// Connections that have had their part of this turn.
    var yielded: [SessionRef] = []
    /// Connections whose publishes are ahead of the answers about their topics.
    var yieldedToRoutes: [SessionRef] = []
    /// Connections that are to go, once they have been read: as many as leaders have asked for
    /// within `WorkerLimits.evictionWithin`.
    var evictions: [Eviction] = []
    /// The session whose packets are being read; -1 for none.
    var reading: Int32 = -1
    package var metrics = WorkerMetrics()

    // Policy.
    var tenants = TenantCache()
    var tenantNames: [[UInt8]] = []
    /// Epoch of the rules that sessions are, or are being, judged by.
    var accessEpoch: UInt64
    /// Sessions from `nextToReauthorize` on have not been judged by the present rules yet.
    var isReauthorizing = false
    var nextToReauthorize: Int32 = 0
    /// Open questions to the authoriser by their number, which begins with 1.
    var authorizations: [UInt64: PendingAuthorization] = [:]
    var nextAuthorization: UInt64 = 0
    let tenantStore: TenantStore
    let accounts: TenantAccountTable
    /// Asked before a tenant uses something.
    let gate: ResourceGate
    var tenantChangesSeen: UInt64 = 0
    /// What the machines homed here count for their tenants.
    let usage: UsageLedger
    /// Memory of sessions that this turn has changed: by tenant, and those tenants.
    var memoryChanges: [Int] = []
    var changedMemory: [TenantSlot] = []
    /// The walk through the sessions of tenants whose settings have changed.
    var sweep = SettingsSweep()
    package var events: EventQueue

    // Ranges.
    package let sendBuffer: SendBuffer
    package let client: RangeClient
    package let host: RangeHost
    var remoteRanges: RemoteRanges
    let completions = CompletionList()
    var operations = Slab<Operation>()
    var acknowledging: [SessionRef] = []
    /// Memberships in shared groups with something to say to the group's inbox.
    var groupAcknowledging: [GroupMembership] = []
    /// Sessions that are members of shared groups.
    var memberSessions: Set<SessionRef> = []
    /// The timer for their credit runs: there is one at most.
    var hasGroupCreditTimer = false
    /// By range of sessions: who last asked for the owners of its client ids. Empty on a node that
    /// belongs to no cluster; ranges that are no more go when a new one comes.
    var ownerResyncRequesters: [RangeID: (term: UInt64, leader: WorkerAddress)] = [:]
    /// When the timer of that kind fires; at most `retriesMax`, and beyond it what
    /// `isPromised`: one for each of `groupReturns` and each member session, and `nodeLeft`.
    var retries: [RetriedWork] = []
    /// Messages on their way back into inboxes of groups.
    var groupReturns: [SessionName: GroupReturnQueue] = [:]
    /// Bytes of those, and how many may wait for room.
    var groupReturnBytes = 0
    package var groupReturnBytesMax = WorkerLimits.groupReturnBytesMax
    var retryAcknowledging: [SessionRef] = []

    // Routes.
    var routes: RouteCache
    /// The ranges of routes if all are homed here, as they were at `homeChanges` of the host.
    var localRouteRanges: LocalRouteRanges?
    var homeChanges = UInt64.max
    var filters: FilterTable
    /// Of the sources whose outboxes are fanned out here.
    var outboxQueues = OutboxDispatchQueues(keptMax: WorkerLimits.outboxQueuesMax)
    var remoteRequests = RemoteRequestTable()
    /// By ticket.
    var passedOn: [UInt64: PassedRequest] = [:]
    var seenSources = SeenSources(generationMax: WorkerLimits.seenSourcesMax)
    var replayedVersions = ReplayedVersions(generationMax: WorkerLimits.replayedVersionsMax)
    /// Sources whose lanes are resumed when the timer of that kind fires.
    var outboxRetries: [UInt64] = []
    /// Publishers with a retained message under commitment, and what waits behind it.
    var retainQueues: [RetainQueueKey: RetainQueue] = [:]
    /// Retained messages on their way to new subscriptions, by the session's generation. Not in
    /// `SessionColdState`: every SUBSCRIBE comes by here, for a moment.
    var replays: [UInt32: SessionReplays] = [:]
    /// Replays whose next page is sent at the end of the turn; see Worker+Replay.
    var localReplays: [ReplayTask] = []
    /// Open questions about topics, and who waits behind them.
    var matches = MatchTable()
    /// Those to be asked for at the end of the turn.
    var newTopics: [QueryID] = []
    /// Into how many parts the questions of this turn's last tenant fall.
    var lastParts: (tenant: Int32, parts: QueryParts)?
    var parkedBytes = 0
    /// By the publisher's hash; no more than there are parked publishes.
    var waitingPublishers: [UInt64: WaitingPublisher] = [:]
    /// Until then this node knows every route; see `Worker+RouteLease`. For ever on a node alone.
    var routesHoldUntil: Instant
    /// No earlier than what clients have sent was read, nor than `now`: by then the lease on the
    /// routes must hold.
    private(set) var readTime: Instant
    var unleased = UnleasedPublishes()
    /// This node has proposed to say where it is.
    var isIntroducing = false
    /// Ranges are being recovered: this life of the node ends when that is done.
    package internal(set) var isRecovering = false
    /// The latest life of each other node that a link or the roster has told of.
    var peerEpochs: [NodeID: LivenessEpoch] = [:]
    /// Nodes whose latest life is over, until there is another.
    var lostPeers: Set<NodeID> = []

    package init(port: Port, options: WorkerOptions, parts: WorkerParts) {
        shell = .passUnretained(port)
        self.options = options
        address = options.address
        epoch = options.epoch
        now = parts.now
        readTime = parts.now
        wallTime = parts.wallTime
        messageTime = parts.wallTime
        timers = TimerWheel(now: parts.now)
        routesHoldUntil = options.isClustered ? .zero : .distantFuture
        hash = TableHash(seed: options.seed)
        random = SeededRandom(seed: options.seed ^ 0x5EED)
        // What is addressed to a connection of an earlier life must not find one of this.
        nextGeneration = UInt32(truncatingIfNeeded: random.next()) | 1
        fanOutLimits = options.fanOut
        sliceAbove = options.fanOut.receiversAtOnce
        inputQuantum = UInt64(options.fanOut.turnDeliveries)
        tenantStore = options.tenants
        accounts = options.accounts
        gate = ResourceGate(options.throttler)
        accessEpoch = port.authoriserEpoch
        limitStore = options.limits
        nodeLoad = options.load
        largePackets = LargePacketGate(options.load)
        limitsEpoch = options.limits.epoch
        limits = options.limits.current
        turnLengthMax = limits.loopLag.nanoseconds.magnitude
        usage = parts.usage
        events = EventQueue(wanted: options.wantedEvents)
        sendBuffer = parts.sendBuffer
        client = parts.client
        host = parts.host
        remoteRanges = RemoteRanges(node: options.address.node, usage: parts.usage)
        routes = RouteCache(own: options.address, seed: options.seed)
        filters = FilterTable(seed: options.seed)
        // Slot 0 counts what happens before a tenant is known.
        _ = tenantSlot(.standard)
        client.splitter = self
    }

    @inline(__always)
    func withPort<Result>(_ body: (Port) -> Result) -> Result {
        shell._withUnsafeGuaranteedRef(body)
    }

    deinit {
        for (index, generation) in liveGenerations.enumerated() where generation != 0 {
            sessions.remove(Int32(index))
        }
    }

    // MARK: Turn

    /// The time of what follows, until the next call.
    package func beginTurn(now: Instant, wallTime: WallTime) {
        self.now = now
        self.wallTime = wallTime
        let time = messageClock.time(at: wallTime)
        messageTime = isInTurn ? max(messageTime, time) : time
        recordRead(at: now)
        guard !isInTurn else { return }
        isInTurn = true
        noticeChangedRules()
    }

    /// Bytes of a client that follow were read by `time`, which may be long after the turn began.
    package func recordRead(at time: Instant) { readTime = max(readTime, time) }

    /// Carries out what the turn has collected; the outbox is complete afterwards. True if there
    /// is more to do at once. `hasRead`: connections were read since the last call.
    package func endTurn(hasRead: Bool = true) -> Bool {
        isInTurn = false
        if hasRead { carryOutEvictions() }
        refreshTenants()
        refreshLimits()
        let isAuthorizing = refreshPermissions()
        let isSweeping = sweepSettings()
        fireTimers()
        if hasRangeUpdates {
            hasRangeUpdates = false
            regrantGroups(isTimer: false)
            remoteRanges.forgetLocal(in: client.map)
        }
        drainSome()
        let isFanningOut = advanceFanOuts()
        refreshInputQuantum()
        let hasMore =
            host.turn(now: now, wallTime: wallTime) || isAuthorizing || isSweeping || isFanningOut
        client.tick(now: now, completions: completions)
        drainCompletions()
        failRefusedInserts()
        reviewInputGates()
        let isReplaying = advanceLocalReplays()
        flushAcknowledgements()
        flushGroupAcknowledgements()
        sendDeliveryDone()
        reportOverflows()
        endSlowConsumers()
        advanceFreedOutboxes()
        sendDueAcknowledgements()
        routes.tellProgress(sendBuffer)
        askNewTopics()
        client.flush(sendBuffer, now: now)
        if !retryAcknowledging.isEmpty {
            acknowledging += retryAcknowledging
            retryAcknowledging.removeAll()
        }
        publishUsage()
        settleOutputs()
        return hasMore || isReplaying || !refusedInserts.isEmpty || hasRoutesAgain
            || !backpressure.crowdedRanges.isEmpty && hasUncrowdedRange
            || evictions.contains { !isHeldBack($0) } || !groupOrder.freedOutboxes.isEmpty
    }

    /// When `endTurn` is wanted although nothing happens.
    package var nextDeadline: Instant {
        min(
            timers.nextDeadline, client.nextDeadline, drainsAt, nextEviction,
            largePackets.nextReview,
            host.nextDeadline(now: now, wallTime: wallTime))
    }

    // MARK: Connections

    /// A connection was accepted. Returns its slot; -1 if it is to be closed at once.
    /// `connectDeadline`: by then it must be through with CONNECT. `isTooFast`: its address has
    /// connected more often than it may, which its CONNECT is told.
    package func accepted(
        _ key: ConnectionKey, listener: UInt16, peer: PeerName,
        connectDeadline: Instant? = nil, isTooFast: Bool = false
    ) -> Int32 {
        guard sessions.count < WorkerLimits.connectionsMax, !isDraining else { return -1 }
        let generation = nextGeneration
        nextGeneration = nextGeneration == .max ? 1 : nextGeneration + 1
        let index = sessions.insert(
            Session(connection: key, generation: generation, listener: listener, now: now))
        while liveGenerations.count <= Int(index) { liveGenerations.append(0) }
        liveGenerations[Int(index)] = generation
        let session = sessions[pointer: index]
        coldState(session).peer = peer
        session.pointee.peerAddress = peer.address
        session.pointee.peerPort = peer.port
        metrics.connectionsAccepted &+= 1
        if isTooFast { session.pointee.flags.insert(.tooFast) }
        armConnectTimer(
            session, index,
            at: connectDeadline ?? now + .seconds(WorkerLimits.connectTimeoutSeconds))
        port.setInputLimit(key, limits.bytesBeforeConnect)
        return index
    }

    /// A connection ended before it was handed over: a limit, its PROXY header or its TLS
    /// handshake refused it. `isRoutine`: it may have been a health check.
    package func turnedAway(_ peer: PeerName, because cause: EventCause, isRoutine: Bool = false) {
        events.report(.channelError, TenantSlot(0), isRoutine: isRoutine) {
            var subject = EventSubject(user: "", clientID: "", peer: peer.text)
            subject.listener = peer.listener
            var record = EventRecord(
                milliseconds: wallTime.milliseconds, tenant: (peer.tenant ?? .standard).text,
                subject: subject, event: .channel(.channelError(cause: cause.text)))
            record.cause = cause
            return record
        }
    }

    /// Where a connection comes from; known at least until its CONNECT has been answered.
    package func peer(of index: Int32) -> PeerName? { sessions[pointer: index].pointee.cold?.peer }

    /// A WebSocket upgrade has shown where the connection really comes from.
    package func upgraded(_ index: Int32, from peer: PeerName, isTooFast: Bool) {
        let session = sessions[pointer: index]
        coldState(session).peer = peer
        session.pointee.peerAddress = peer.address
        session.pointee.peerPort = peer.port
        if isTooFast { session.pointee.flags.insert(.tooFast) }
    }

    /// Output of a connection fell to the low watermark.
    package func outputDrained(_ index: Int32) {
        let session = sessions[pointer: index]
        guard session.pointee.flags.contains(.outputFull) else { return }
        session.pointee.flags.remove(.outputFull)
        session.pointee.cold?.outputAllowance = 0
        guard session.pointee.phase == .live else { return }
        if session.pointee.flags.contains(.outputBacklogged) {
            session.pointee.flags.remove(.outputBacklogged)
            clearBusy(session)
        }
        resumeOutput(session, index)
    }

    // MARK: Mail

    /// One block of frames from another place, or from this one a turn ago.
    package func mail(_ bytes: UnsafeRawBufferPointer, from sender: WorkerAddress) {
        let isWhole = SendBuffer.forEachFrame(in: bytes) { kind, body in
            handle(kind, body, from: sender)
        }
        if !isWhole { metrics.damagedFrames &+= 1 }
        drainCompletions()
    }

    private func handle(_ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress) {
        switch kind {
        case .proposal, .query, .routePatchApplied, .inboxCredit, .ownerReleased, .inboxUnlogged,
            .ownerAnnounce, .groupCredit, .leaseRequest, .entryCommitted,
            .entryRefused, .leadership, .readPermit, .leaseGrant, .ownerResyncDone,
            .checkpointRequest,
            .snapshotReady, .replicaRemoved, .replicaForgotten, .nodeSilent:
            host.receive(kind, body, from: sender, now: now)
        case .proposalResponse, .queryResponse:
            client.receive(kind, body, from: sender, now: now, completions: completions)
        case .rangeMap:
            host.receive(kind, body, from: sender, now: now)
            client.receive(kind, body, from: sender, now: now, completions: completions)
            hasRangeUpdates = true
        case .rangeReport: receiveRangeReport(body)
        case .remoteRanges: receiveRemoteRanges(body, from: sender)
        case .routePatch: routes.applyPatch(body, from: sender)
        case .routeLease:
            host.receive(kind, body, from: sender, now: now)
            receiveRouteLease(body)
        case .nodeRegistry: receiveNodeRegistry(body, from: sender)
        case .nodeMoved: receiveMove(body)
        case .recovery: receiveRecovery(body, from: sender)
        case .ownerResyncRequest: announceOwners(body)
        case .bootstrap:
            sendBuffer.send(.bootstrap, to: sender) {
                BootstrapStatus.encode(.bootstrapped, into: &$0)
            }
        case .inboxPush: receivePush(body, from: sender)
        case .inboxPushShared: receiveSharedPush(body, from: sender)
        case .outboxReady: receiveOutboxReady(body)
        case .intentReady: receiveIntentReady(body)
        case .ownerEvict: receiveEvict(body, from: sender)
        case .inboxDropped: receiveDropped(body)
        case .groupPush: receiveGroupPush(body)
        case .inboxCommand: receiveLeaderCommand(body)
        case .memberRoom: receiveMemberRoom(body, from: sender)
        case .outboxOutcome: receiveOutboxOutcome(body)
        case .delivery: receiveDelivery(body, from: sender)
        case .deliveryDone: receiveDeliveryDone(body, from: sender)
        case .deliveryReturned: receiveDeliveryReturned(body, from: sender)
        case .deliveryDeferred: receiveDeliveryDeferred(body, from: sender)
        case .deliveryFinished: receiveDeliveryFinished(body, from: sender)
        case .adminRequest: receiveAdminRequest(body, from: sender)
        case .adminResponse: receiveAdminResponse(body)
        case .linked, .entryProposal, .entriesCovered, .replicaOpened, .raft, .nodeAlive,
            .readRequest, .snapshotPart, .snapshotStatus, .replicaQuery, .replicaGone,
            .reconfigureRequest, .snapshotUnused, .replicaStopped, .gossipAddress:
            break
        }
    }
}

/// The parts of a worker that are made apart, so that tests and simulator can prepare them.
package struct WorkerParts {
    package var now: Instant
    package var wallTime: WallTime
    package var sendBuffer: SendBuffer
    package var client: RangeClient
    package var host: RangeHost
    package var usage: UsageLedger

    package init(
        now: Instant, wallTime: WallTime, sendBuffer: SendBuffer, client: RangeClient,
        host: RangeHost,
        usage: UsageLedger
    ) {
        self.now = now
        self.wallTime = wallTime
        self.sendBuffer = sendBuffer
        self.client = client
        self.host = host
        self.usage = usage
    }
}

/// What is the same for a worker's whole life.
package struct WorkerOptions: Sendable {
    package var address: WorkerAddress
    package var epoch: LivenessEpoch
    /// Keys the tables in memory and feeds what needs chance.
    package var seed: UInt64
    package var tenants: TenantStore
    package var accounts: TenantAccountTable
    package var wantedEvents: EventMask
    package var limits: NodeLimitStore
    package var load: NodeLoad
    package var fanOut = FanOutLimits()
    package var throttler: any Throttler = OpenThrottler()
    /// Other nodes have replicas of the same ranges, or may come to have them.
    package var isClustered = false
    /// Where the nodes are that begin a cluster together, or this one alone; empty where nobody
    /// asks.
    package var initialMembers: [NodeID: ListenAddress] = [:]
    /// Nodes that vote in each range of a new cluster.
    package var votersMax = 3
    /// Nodes that have its routes and retained messages.
    package var copiesMax = NodeRegistry.usualCopies
    package var peerDirectory = PeerDirectory()

    package init(
        address: WorkerAddress, epoch: LivenessEpoch, seed: UInt64, tenants: TenantStore,
        accounts: TenantAccountTable, wantedEvents: EventMask, limits: NodeLimitStore,
        load: NodeLoad
    ) {
        self.address = address
        self.epoch = epoch
        self.seed = seed
        self.tenants = tenants
        self.accounts = accounts
        self.wantedEvents = wantedEvents
        self.limits = limits
        self.load = load
    }
}

/// Where a connection comes from.
package struct PeerName: Equatable, Sendable {
    /// Nil for a Unix socket.
    package var address: IPAddress?
    package var port: UInt16
    /// Name of the listener.
    package var listener: String
    package var tenant: TenantName?
    /// Told by a PROXY header or by X-Forwarded-For: the socket knows another one.
    package var isRelayed = false
    /// If set, why the client is not a local one even if its address is loopback.
    package var notLocalReason: String?
    /// What the client has proved to own in the TLS handshake.
    package var certificate: PeerCertificate?

    package init(address: IPAddress?, port: UInt16, listener: String, tenant: TenantName?) {
        self.address = address
        self.port = port
        self.listener = listener
        self.tenant = tenant
    }

    /// Address and port as events and logs give them; made when somebody reads them.
    package var text: String { Self.text(address, port) }

    static func text(_ address: IPAddress?, _ port: UInt16) -> String {
        guard let address else { return "unix" }
        return address.isV4 ? "\(address):\(port)" : "[\(address)]:\(port)"
    }
}
