import Base

/// Hosts the replicas that are homed on one worker: takes proposals and questions, applies what is
/// committed, sends what follows from it.
///
/// Decides whether an entry is applied (lane and boundary version), when an answer leaves, and
/// what a split does. Owned by one worker for its whole life; pure: time comes as an argument,
/// frames leave by the outbox. Nothing is answered in the call that received it. In a turn:
/// `receive` for each frame, then `turn` once.
/// ```
///  Arrivals -> queue of the range -> turn -> Log (commands, splits, fences)  -> Answers
///                                         -> Questions (and messages)        -> Answers
/// ```
///
/// Without `consensus` the log of a range is one replica long and lives in memory: what `turn`
/// finds in a queue is committed. With it, a turn's items become one entry for each range, which
/// comes back once it is committed. Without `storePort` nothing outlives the process.
/// Bounded by `hostQueueBytesMax` for each range, `openQueriesMax`, `appliedPerTurn`.
package final class RangeHost {
    package let address: WorkerAddress
    /// What this host knows of all ranges, its own included.
    package internal(set) var map: RangeMap
    /// Workers of this node: each hears of new boundaries.
    package let workers: Int
    let sendBuffer: SendBuffer
    let output: MachineOutput
    /// By raw value of the store.
    private var engines: [any Engine] = []
    /// Who orders the entries of all logs; nil where this host is its own majority.
    let consensus: WorkerAddress?
    /// The work on the state store: checkpoints, reads, and the replacement of replicas.
    var checkpointer: Checkpointer
    /// Earlier lives of this node, which ended when its process did: every range that it leads is
    /// told before anything else.
    package var endedEpoch: LivenessEpoch?
    /// Memory of changes above which a checkpoint begins.
    package var layerBytesMax: Int {
        get { checkpointer.layerBytesMax }
        set { checkpointer.layerBytesMax = newValue }
    }
    /// Makes the machine of a range that comes from another node; nil where none ever does.
    package var makeMachine: ((RangeDescriptor) -> (any RangeMachine)?)?
    var replicas: [RangeReplica] = []
    /// Those with something to do, in the order in which it came: a turn visits no others.
    private var active: [RangeReplica] = []
    /// No machine has anything due before this, by the host's clock; corrected when it is reached.
    var earliestDue = WallTime.distantFuture
    var replicaByID: [RangeID: RangeReplica] = [:]
    /// Rises whenever `homes(of:)` may say something else.
    package internal(set) var homeChanges: UInt64 = 0
    private var lastReplica: UInt32 = 0
    var tickets = TicketTable()
    /// Results of the batch that is being applied.
    var results = ByteWriter(capacity: 4096)
    var wallTime = WallTime.zero
    /// Of the last frame or turn.
    var now = Instant.zero
    /// This life of the node.
    package var epoch = LivenessEpoch(1)
    /// Other nodes may belong to the cluster, now or later.
    package var isClustered = false
    /// Who belongs to it and lives, as the log of `system` has it, and how fresh that is.
    package internal(set) var nodeRegistry = NodeRegistry()
    var nodeRegistryKnownAt = Instant.zero
    /// Failure detection. Used only while this host leads `system`.
    var liveness = LivenessTracker()
    /// Schedules the reconfiguration of, and the reports about, the ranges that this host leads.
    var placement = PlacementScheduler()
    /// When leases are next looked at; see `RangeHost+Leases`.
    var leasesDue = Instant.distantFuture
    /// A replica here may still be copying what its last cut has left to it.
    var isCopying = false
    /// An entry that cuts a range waits for the end of copying.
    private var isSplitPending = false
    var turnNumber: UInt64 = 0
    var random: SeededRandom
    /// Nil outside tests.
    package var fault: FaultKnob?
    var delayed = DelayedFrames()

    /// Frames that could not be understood, and messages whose range was not found.
    package internal(set) var damagedFrames: UInt64 = 0
    package internal(set) var droppedMessages: UInt64 = 0
    /// Entries applied, repeats answered, batches refused, ranges cut.
    package internal(set) var metrics = RangeHostMetrics()

    /// `seed` names new ranges. `fault` is nil outside tests.
    package init(
        address: WorkerAddress, workers: Int, sendBuffer: SendBuffer, map: RangeMap, seed: UInt64,
        fault: FaultKnob? = nil, consensus: WorkerAddress? = nil,
        storePort: (any StateStorePort)? = nil
    ) {
        self.consensus = consensus
        checkpointer = Checkpointer(storePort: storePort)
        self.address = address
        self.workers = workers
        self.sendBuffer = sendBuffer
        self.map = map
        self.fault = fault
        output = MachineOutput(sendBuffer: sendBuffer)
        random = SeededRandom(seed: seed)
        // Number 0 is no store's.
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

    /// Entries are ordered by consensus, among several nodes or on one.
    package var isReplicated: Bool { consensus != nil }

    package func engine(of store: StoreKind) -> any Engine { engines[Int(store.rawValue)] }

    /// Whether every range homed here has a leader, the others know that this node lives, and what
    /// it leads is done with its earlier lives.
    package var isReady: Bool {
        isKnown
            && replicas.allSatisfy {
                !isWithoutLeader($0.descriptor.id) && (!$0.isLeading || hasFencedEarlierEpochs($0))
            }
    }

    /// A range is homed here, and no leader of it is known.
    package func isWithoutLeader(_ range: RangeID) -> Bool {
        guard let replica = replicaByID[range] else { return false }
        return !replica.isLeading && replica.leaderNode == nil && !isDismissed(replica)
    }

    /// Whether this life of the node has begun for the others, if there are any.
    package var isKnown: Bool {
        nodeRegistry.isAlive(address.node, epoch)
            || !isClustered && replicas.allSatisfy(\.members.isAlone)
    }

    /// Whether a range homed here, which others could lead, is led here.
    package var leadsForOthers: Bool {
        replicas.contains { $0.isLeading && $0.members.voters.count > 1 }
    }

    /// Ranges homed here.
    package var ranges: [RangeDescriptor] { replicas.map(\.descriptor) }

    /// The ranges homed here as a checkpoint would have them now.
    package var states: [AppliedState] { replicas.map { AppliedState($0) } }

    /// The machines of the ranges homed here, for figures.
    package func forEachMachine(_ body: (RangeDescriptor, any RangeMachine) -> Void) {
        for replica in replicas { body(replica.descriptor, replica.machine) }
    }

    /// Takes in a range whose machine has been loaded with what the state store has of it. It
    /// leads when consensus says so.
    package func open(_ state: AppliedState, machine: any RangeMachine) {
        begin(makeReplica(state, machine))
    }

    func makeReplica(_ state: AppliedState, _ machine: any RangeMachine) -> RangeReplica {
        let replica = RangeReplica(
            descriptor: state.descriptor, machine: machine,
            engine: engine(of: state.descriptor.id.store), lanes: state.lanes,
            appliedIndex: state.appliedIndex, time: state.time)
        replica.members = state.members
        // No loop has heard of a route yet, so none has to forget anything.
        replica.lanes.releaseAll()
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
        tellConsensus(of: replica)
    }

    /// Consensus on a range begins with the replica that has it.
    func tellConsensus(of replica: RangeReplica) {
        guard let consensus else { return }
        sendBuffer.send(.replicaOpened, to: consensus) { writer in
            OpenedReplica(
                covered: replica.covered, members: replica.members, history: replica.history
            ).encode(into: &writer)
        }
    }

    /// Takes a range in: loads its machine from the engine and lets it lead.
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
        carryOut(replica)
    }

    func take(_ replica: RangeReplica) {
        invariant(
            replicaByID[replica.descriptor.id] == nil, "\(replica.descriptor.id) is already hosted")
        lastReplica += 1
        replica.number = lastReplica
        homeChanges += 1
        replicas.append(replica)
        replicaByID[replica.descriptor.id] = replica
    }

    // MARK: Turn

    /// Applies what arrived before this call, at most `RangeLimits.appliedPerTurn` commands.
    /// Returns whether there is more to do at once.
    package func turn(now: Instant, wallTime: WallTime) -> Bool {
        turnNumber += 1
        self.now = now
        self.wallTime = wallTime
        delayed.send(through: turnNumber, sendBuffer)
        splitByFault()
        if !active.isEmpty { work() }
        if earliestDue <= wallTime { proposeDue() }
        tendLeases()
        if checkpointer.hasReplacements { replaceIfPossible() }
        if checkpointer.isCheckpointDue { checkpointer.beginCheckpoint(of: replicas) }
        if isSplitPending, !isStillCopying() { goOn() }
        return !delayed.isEmpty || !active.isEmpty
    }

    private func work() {
        var budget = RangeLimits.appliedPerTurn
        let work = active
        active.removeAll(keepingCapacity: true)
        // Who has used up the budget: the others come first in the next turn.
        var last: RangeReplica?
        for replica in work {
            replica.isActive = false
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
                budget -= process(item, of: replica)
            }
            propose(replica)
            requestRead(replica)
            isSplitPending = isSplitPending || isHeldUp
            guard isHeldUp ? !replica.reads.isEmpty : replica.hasWork else { continue }
            if isServed, budget <= 0 { last = replica } else { activate(replica) }
        }
        if let last { activate(last) }
    }

    /// When `turn` is wanted although nothing arrives; may be too early, never too late.
    package func nextDeadline(now: Instant, wallTime: WallTime) -> Instant {
        if !delayed.isEmpty || !active.isEmpty { return now }
        if earliestDue == .distantFuture { return leasesDue }
        let wait =
            earliestDue > wallTime ? earliestDue.milliseconds - wallTime.milliseconds : 0
        return min(leasesDue, now + .milliseconds(Int64(clamping: wait)))
    }

    /// What a cut has held up, in whichever replica, is gone on with.
    private func goOn() {
        isSplitPending = false
        for replica in replicas where replica.hasWork { activate(replica) }
    }

    private func proposeDue() {
        earliestDue = .distantFuture
        for index in replicas.indices { proposeDue(of: replicas[index]) }
    }

    private func proposeDue(of replica: RangeReplica) {
        if replica.isDueProposed || !replica.isLeading || replica.isFrozen { return }
        guard replica.due <= wallTime else {
            earliestDue = min(earliestDue, replica.due)
            return
        }
        replica.isDueProposed = true
        enqueue(.due, from: address, replica) { $0.reserve(0) }
    }

    func activate(_ replica: RangeReplica) {
        if replica.isActive { return }
        replica.isActive = true
        active.append(replica)
    }

    /// Deals with one item; returns what it counts against the turn's budget.
    private func process(_ item: HostItem, of replica: RangeReplica) -> Int {
        switch item.kind {
        case .commands, .due, .split, .fence, .begin:
            if consensus == nil { return commit(item, to: replica) }
            collect(item, of: replica)
        case .query: ask(item, replica)
        case .message:
            deliver(item, replica)
            return 1 + Int(item.payload.count) / RangeLimits.messageBytesPerCommand
        case .committed:
            let count = applyEntry(item, to: replica)
            continueIfPermitted(replica)
            if sharesQueries(replica) {
                tellLease(replica)
                tellInForce(replica)
            }
            return count
        case .refused: takeBack(item, of: replica)
        case .leadership: changeLeadership(item, of: replica)
        case .permit: takePermit(item, of: replica)
        case .ownerResync: takeOwnerResync(item, of: replica)
        case .checkpointRequest: takeCheckpointRequest(of: replica)
        case .replacement: takeReplacement(item, of: replica)
        }
        return 1
    }
}

/// What a host has done since its start.
package struct RangeHostMetrics: Sendable {
    /// Entries committed, of any kind.
    package var entries: UInt64 = 0
    /// Commands applied.
    package var commands: UInt64 = 0
    /// Batches that had been applied before.
    package var repeats: UInt64 = 0
    /// Batches and questions that were refused.
    package var refusals: UInt64 = 0
    /// Questions put to machines.
    package var queries: UInt64 = 0
    /// Ranges cut in two.
    package var splits: UInt64 = 0
    /// Checkpoints written.
    package var checkpoints: UInt64 = 0
    /// Replicas that a snapshot of another node has replaced or brought, and those that went.
    package var installs: UInt64 = 0
    package var removals: UInt64 = 0
    /// QoS 0 that newer messages of its publisher had overtaken: not delivered.
    package var overtaken: UInt64 = 0
}
