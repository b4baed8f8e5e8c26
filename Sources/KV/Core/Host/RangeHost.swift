import Base

/// Hosts the replicas homed on one worker. It accepts proposals and queries, applies committed
/// entries and sends the resulting messages.
///
/// The host decides whether an entry is applied (by lane and boundary version), when a response is
/// sent, and what a split does. It is owned by one worker for that worker's lifetime. It does no
/// I/O: time is an argument, and frames go to the send buffer. A request is never served in the
/// call that receives it. In each turn, call `receive` for each frame, then `turn` once.
/// ```
///   receive -> the range's queue -> turn -> log (commands, splits, fences) -> responses
///                                        -> queries and messages           -> responses
/// ```
///
/// Without `consensus`, a range has one replica and an in-memory log, and every item that `turn`
/// finds in a queue counts as committed. With `consensus`, a turn's items become one entry per
/// range, which comes back once it is committed. Without `storePort`, nothing is persisted. Bounded
/// by `hostQueueBytesMax` per range, by `openQueriesMax` and by `appliedPerTurn`.
package final class RangeHost {
    package let address: WorkerAddress
    /// This host's view of all ranges, including its own.
    package internal(set) var map: RangeMap
    /// The number of workers on this node. Each is notified of new range boundaries.
    package let workers: Int
    let sendBuffer: SendBuffer
    let output: MachineOutput
    /// Indexed by the store's raw value.
    private var engines: [any Engine] = []
    /// The address of the consensus machine, or nil if this host commits entries by itself.
    let consensus: WorkerAddress?
    /// The work on the state store: checkpoints, reads, and the replacement of replicas.
    var checkpointer: Checkpointer
    /// The last earlier epoch of this node, which ended with its process. Every range that this
    /// host leads fences it before doing anything else.
    package var endedEpoch: LivenessEpoch?
    /// A checkpoint starts when the unsaved changes use more memory than this.
    package var layerBytesMax: Int {
        get { checkpointer.layerBytesMax }
        set { checkpointer.layerBytesMax = newValue }
    }
    /// Creates the machine for a range received from another node. Nil if this host never receives
    /// one.
    package var makeMachine: ((RangeDescriptor) -> (any RangeMachine)?)?
    var replicas: [RangeReplica] = []
    /// The replicas with pending work, in the order in which they became active. A turn visits only
    /// these.
    private var active: [RangeReplica] = []
    /// No machine has work due before this time, by the host's clock. It is recomputed when
    /// reached.
    var earliestDue = WallTime.distantFuture
    var replicaByID: [RangeID: RangeReplica] = [:]
    /// Increases whenever the result of `homes(of:)` may have changed.
    package internal(set) var homeChanges: UInt64 = 0
    private var lastReplica: UInt32 = 0
    var responses: OpenResponses
    /// The bytes of mail from earlier turns that another worker has not handled yet.
    package var unhandledMail: ((WorkerAddress) -> Int)?
    /// Measures load, and decides on splits and moves; see `RangeHost+Balancing`.
    var balancer = Balancer()
    var wallTime = WallTime.zero
    var steadyTime = WallTime.zero
    /// Nil in tests that pass the times to `turn` themselves.
    package var clock: NodeClock?
    package var serviceGaps = ServiceGaps()
    /// The time of the last frame or turn.
    var now = Instant.zero
    /// This node's current epoch.
    package var epoch = LivenessEpoch(1)
    /// Other nodes may belong to the cluster, now or later.
    package var isClustered = false
    /// The node registry from the `system` log, and the time as of which it is known to be current.
    package internal(set) var nodeRegistry = NodeRegistry()
    var nodeRegistryKnownAt = Instant.zero
    /// Failure detection. Used only while this host leads `system`.
    var liveness = LivenessTracker()
    /// Schedules the reconfiguration of, and the reports about, the ranges that this host leads.
    var placement = PlacementScheduler()
    /// When the periodic work is next due; see `RangeHost+Leases`.
    var leasesDue = Instant.distantFuture
    /// The unfinished work of the last split, and the requests for splits and transfers.
    var splits = SplitProgress()
    var changes = RangeChangeTable()
    /// Each offer has its envelope.
    var largeBatches: LargeIntake<[UInt8]>
    var largeReads = LargeReads()
    /// When `reviewLargeRecords` is next needed.
    var largeDue = Instant.distantFuture
    var turnNumber: UInt64 = 0
    var random: SeededRandom
    /// Called with each command for an inbox range before its leader logs it. It may change the
    /// command in place, to record what only the leader's node knows.
    package var annotateCommand: ((UnsafeMutableRawBufferPointer, any RangeMachine) -> Void)?
    /// Nil outside tests.
    package var fault: FaultKnob?
    var delayed = DelayedFrames()

    /// Counts of frames that could not be parsed, and of messages whose range was not found.
    package internal(set) var damagedFrames: UInt64 = 0
    package internal(set) var droppedMessages: UInt64 = 0
    /// Counters for applied entries, duplicates, rejections, splits and so on.
    package internal(set) var metrics = RangeHostMetrics()

    /// `seed` is used to generate the IDs of new ranges. `fault` is nil outside tests.
    package init(
        address: WorkerAddress, workers: Int, sendBuffer: SendBuffer, map: RangeMap, seed: UInt64,
        fault: FaultKnob? = nil, consensus: WorkerAddress? = nil,
        storePort: (any StateStorePort)? = nil
    ) {
        self.consensus = consensus
        checkpointer = Checkpointer(storePort: storePort)
        self.address = address
        responses = OpenResponses(node: address.node)
        largeBatches = LargeIntake(.proposals, on: address.node)
        self.workers = workers
        self.sendBuffer = sendBuffer
        self.map = map
        self.fault = fault
        if fault != nil { splits.stepsPerTurn = FaultKnob.splitStepsPerTurn }
        output = MachineOutput(sendBuffer: sendBuffer)
        random = SeededRandom(seed: seed)
        // No store has the raw value 0, so index 0 is a placeholder.
        engines = [VolatileEngine()]
        if storePort == nil {
            for store in StoreKind.allCases.map(\.rawValue).sorted() {
                // Dist holds all its state in memory: see VolatileEngine.
                let isKept = store != StoreKind.dist.rawValue
                engines.append(isKept ? MemoryEngine() : VolatileEngine())
            }
        } else {
            engines += checkpointer.engines
        }
    }

    /// Whether the ranges refuse commands, because the log would otherwise fill the disk.
    package var isDiskExhausted: Bool { checkpointer.isDiskExhausted }
    package var isStoreFailing: Bool { checkpointer.isStoreFailing }

    /// Whether entries are ordered by consensus, on one node or several.
    package var isReplicated: Bool { consensus != nil }

    package func engine(of store: StoreKind) -> any Engine { engines[Int(store.rawValue)] }

    /// Whether every range homed here has a leader, the cluster has registered this node's epoch,
    /// and every range led here has fenced this node's earlier epochs.
    package var isReady: Bool {
        isKnown
            && replicas.allSatisfy {
                !isWithoutLeader($0.descriptor.id) && (!$0.isLeading || hasFencedEarlierEpochs($0))
            }
    }

    /// Whether a range is homed here and has no known leader. With `overdueAt`, the short gap of a
    /// transfer or a split does not count.
    package func isWithoutLeader(_ range: RangeID, overdueAt: Instant? = nil) -> Bool {
        guard let replica = replicaByID[range] else { return false }
        if let overdueAt, !replica.knownLeader.isOverdue(at: overdueAt) { return false }
        return !replica.isLeading && replica.leaderNode == nil && !isDismissed(replica)
    }

    /// Whether the cluster has registered this node's current epoch. Always true for a standalone
    /// node.
    package var isKnown: Bool {
        nodeRegistry.isAlive(address.node, epoch)
            || !isClustered && replicas.allSatisfy(\.members.isAlone)
    }

    /// Whether this host leads a range that another voter could lead.
    package var leadsForOthers: Bool {
        replicas.contains { $0.isLeading && $0.members.voters.count > 1 }
    }

    /// Ranges homed here.
    package var ranges: [RangeDescriptor] { replicas.map(\.descriptor) }

    /// The states of the ranges homed here, as a checkpoint would record them now.
    package var states: [AppliedState] { replicas.map { AppliedState($0) } }

    /// Visits the machines of the ranges homed here, for metrics.
    package func forEachMachine(_ body: (RangeDescriptor, any RangeMachine) -> Void) {
        for replica in replicas { body(replica.descriptor, replica.machine) }
    }

    /// Adds a range whose machine has been loaded from the state store. The replica becomes leader
    /// only when consensus elects it.
    package func open(_ state: AppliedState, machine: any RangeMachine) {
        begin(makeReplica(state, machine))
    }

    func makeReplica(_ state: AppliedState, _ machine: any RangeMachine) -> RangeReplica {
        let replica = RangeReplica(
            descriptor: state.descriptor, machine: machine,
            engine: engine(of: state.descriptor.id.store), lanes: state.lanes,
            appliedIndex: state.appliedIndex, time: state.time)
        sendBuffer.versions.require(state.version, for: state.descriptor.id)
        replica.version = state.version
        replica.members = state.members
        machine.membersChanged(state.members.nodes.map(\.node))
        replica.logIndex = state.logIndex
        replica.logTerm = state.logTerm
        replica.history = state.history
        replica.coveredIndex = state.logIndex
        replica.isLeading = false
        replica.descriptor.leader = nil
        return replica
    }

    func begin(_ replica: RangeReplica) {
        take(replica)
        map.insert([replica.descriptor])
        replica.machine.rangeChanged(replica.descriptor)
        replica.nextDue = replica.machine.nextDue
        checkpointer.noteOpened(replica)
        sendReplicaOpened(of: replica)
    }

    /// Tells consensus to open the Raft group of a replica.
    func sendReplicaOpened(of replica: RangeReplica) {
        guard let consensus else { return }
        sendBuffer.send(.replicaOpened, to: consensus) { writer in
            OpenedReplica(
                covered: replica.covered, members: replica.members, history: replica.history
            ).encode(into: &writer)
        }
    }

    /// Adds a range, loads its machine from the engine and makes it the leader.
    package func add(_ descriptor: RangeDescriptor, machine: any RangeMachine) {
        let engine = engine(of: descriptor.id.store)
        engine.scan(descriptor.bounds) { key, value in
            machine.load(key: key, value: value)
            return true
        }
        let replica = RangeReplica(descriptor: descriptor, machine: machine, engine: engine)
        take(replica)
        map.insert([descriptor])
        machine.rangeChanged(descriptor)
        machine.leadershipChanged(replica.position, output: output)
        processOutput(replica)
    }

    func take(_ replica: RangeReplica) {
        invariant(
            replicaByID[replica.descriptor.id] == nil, "\(replica.descriptor.id) is already hosted")
        lastReplica += 1
        replica.number = lastReplica
        homeChanges += 1
        if turnNumber > 0 { requireOwnerResync(replica) }
        replicas.append(replica)
        replicaByID[replica.descriptor.id] = replica
        wakeBalancer()
        if verifier.schedule.isEnabled { wakeVerifier() }
    }

    // MARK: Turn

    /// Applies the items that arrived before this call, at most `RangeLimits.appliedPerTurn`
    /// commands. Returns whether more work is ready.
    package func turn(now: Instant, wallTime: WallTime, steadyTime: WallTime? = nil) -> Bool {
        turnNumber += 1
        self.now = now
        self.wallTime = wallTime
        self.steadyTime = steadyTime ?? wallTime
        if !delayed.isEmpty { delayed.send(through: turnNumber, sendBuffer) }
        injectSplit()
        if balancer.schedule.nextDue <= now { runBalancer() }
        if changes.nextDue <= now {
            announceOperatorTransfers()
            reviewChangeRequests()
        }
        if !active.isEmpty { work() }
        if responses.slow.hasWaiting { serveWaitingQueries() }
        if earliestDue <= self.steadyTime { proposeDue() }
        if leasesDue <= now { runPeriodicTasks() }
        if largeDue <= now { reviewLargeRecords() }
        if checkpointer.hasReplacements { replaceIfPossible() }
        if checkpointer.nextReview <= now { checkpointer.review(replicas, now: now) }
        if checkpointer.isCheckpointDue { checkpointer.beginCheckpoint(of: replicas) }
        if splits.isAwaited, !isStillCopying() { resumeAfterCopying() }
        return !delayed.isEmpty || !active.isEmpty
    }

    private func work() {
        var budget = RangeLimits.appliedPerTurn
        output.searchVisitsLeft = RangeLimits.searchVisitsPerTurn
        var work: [RangeReplica] = []
        swap(&work, &active)
        // The replica that exhausts the budget goes last in the next turn.
        var last: RangeReplica?
        for replica in work {
            replica.isActive = false
            if isCopying, splits.isPaused(replica) {
                continueSplit(of: replica)
                continue
            }
            if replica.isFrozen { continue }
            let isServed = budget > 0
            startReads(of: replica)
            replica.queue.beginTurn()
            var isHeldUp = false
            while budget > 0, let item = replica.queue.next() {
                if isCopying, mustWait(item, of: replica) {
                    replica.queue.putBack()
                    isHeldUp = true
                    break
                }
                if item.kind == .commands { replica.queries.batches &+= 1 }
                budget -= process(item, of: replica)
            }
            if isClustered,
                replica.delaysRound(nodes: nodeRegistry.nodes.count, now: now, wallTime: wallTime)
            {
                leasesDue = min(leasesDue, replica.queries.pacer.startsAt)
                if replica.descriptor.id.store == .dist {
                    requestRead(replica)
                } else {
                    proposeWithinWindow(replica)
                }
            } else {
                proposeWithinWindow(replica)
                requestRead(replica)
            }
            if isHeldUp { splits.isAwaited = true }
            isHeldUp = isHeldUp || replica.queue.isPaused
            guard isHeldUp ? !replica.reads.isEmpty : replica.hasWork else { continue }
            if isServed, budget <= 0 { last = replica } else { activate(replica) }
        }
        if let last { activate(last) }
        guard active.isEmpty else { return }
        // Keep the buffer, so that the next turn allocates none.
        work.removeAll(keepingCapacity: true)
        active = work
    }

    /// When `turn` should next be called if nothing arrives. May be too early, but is never too
    /// late.
    package func nextDeadline(now: Instant, steadyTime: WallTime) -> Instant {
        if !delayed.isEmpty || !active.isEmpty { return now }
        var due = min(min(leasesDue, changes.nextDue), balancer.schedule.nextDue)
        due = min(due, min(checkpointer.nextReview, largeDue))
        if responses.slow.hasWaiting { due = min(due, now + SlowQueries.reviewInterval) }
        if earliestDue == .distantFuture { return due }
        let wait =
            earliestDue > steadyTime ? earliestDue.milliseconds - steadyTime.milliseconds : 0
        return min(due, now + .milliseconds(Int64(clamping: wait)))
    }

    /// Reactivates every replica that a pending split has blocked.
    private func resumeAfterCopying() {
        splits.isAwaited = false
        for replica in replicas where replica.hasWork { activate(replica) }
    }

    private func proposeDue() {
        earliestDue = .distantFuture
        for index in replicas.indices { proposeDue(of: replicas[index]) }
    }

    private func proposeDue(of replica: RangeReplica) {
        if replica.isDueProposed || !replica.isLeading || replica.isFrozen { return }
        guard replica.due <= steadyTime || hasStaleDateOffset(replica) else {
            earliestDue = min(earliestDue, replica.due)
            return scheduleDateReview(of: replica)
        }
        replica.isDueProposed = true
        proposeDueItem(for: replica)
    }

    func activate(_ replica: RangeReplica) {
        if replica.isActive { return }
        replica.isActive = true
        active.append(replica)
    }

    /// Processes one item and returns its cost against the turn's budget.
    private func process(_ item: HostItem, of replica: RangeReplica) -> Int {
        switch item.kind {
        case .commands, .due, .split, .verify, .fence, .begin:
            if consensus == nil { return commit(item, to: replica) }
            collect(item, of: replica)
        case .largeCommands: return proposeLarge(item, of: replica)
        case .query: ask(item, replica)
        case .message:
            deliver(item, replica)
            return 1 + Int(item.payload.count) / RangeLimits.messageBytesPerCommand
        case .committed:
            let count = applyEntry(item, to: replica)
            continueIfPermitted(replica)
            if usesReadLeases(replica) {
                publishLease(replica)
                reportVisibleIndex(replica)
            }
            return count
        case .refused:
            reviewChangeRequest(of: replica, refused: item)
            handleRefusedEntry(item, of: replica)
        case .leadership:
            changeLeadership(item, of: replica)
            wakeBalancer()
        case .permit: takePermit(item, of: replica)
        case .ownerResync: takeOwnerResync(item, of: replica)
        case .checkpointRequest: takeCheckpointRequest(of: replica)
        case .replacement: takeReplacement(item, of: replica)
        }
        return 1
    }
}

/// Counters of a host since its start.
package struct RangeHostMetrics: Sendable {
    /// Entries committed, of any kind.
    package var entries: UInt64 = 0
    /// Commands applied.
    package var commands: UInt64 = 0
    /// Duplicate batches, which had been applied before.
    package var repeats: UInt64 = 0
    /// Batches and queries that were rejected.
    package var refusals: UInt64 = 0
    /// Queries passed to machines.
    package var queries: UInt64 = 0
    /// Ranges split in two.
    package var splits: UInt64 = 0
    /// Checkpoints written.
    package var checkpoints: UInt64 = 0
    /// Replicas created or replaced by a snapshot from another node, and replicas removed.
    package var installs: UInt64 = 0
    package var removals: UInt64 = 0
    /// Replicas that have moved here from another worker.
    package var homeMoves: UInt64 = 0
    /// QoS 0 messages dropped because their range had no leader or no room, or because a newer
    /// message from the same sender arrived first.
    package var qos0Lost: UInt64 = 0
}
