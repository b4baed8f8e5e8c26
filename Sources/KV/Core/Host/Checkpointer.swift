import Base

/// A machine's read that is waiting for values from the state store.
struct OpenRead {
    let range: RangeID
    let request: MachineRead
    /// The number of completed checkpoints when the read was sent to the store.
    let checkpoints: UInt64
    var values: [[UInt8]?]
    /// The indexes in `values` that the store is to fill, in request order.
    let missing: [Int]
}

/// A pending change of a whole replica.
private struct Replacement {
    enum Kind: Equatable {
        /// Its state is replaced by a snapshot that ends with this entry.
        case snapshot(CoveredEntries)
        /// It was removed from its group.
        case removal
        /// It moves to another worker, and its rows stay in the store.
        case departure
        /// It comes from another worker, which has stored its rows.
        case arrival
    }

    enum Step {
        /// Waiting until all of this worker's replicas are on disk. A range that was split off may
        /// still be stored in the rows to be replaced.
        case waits
        /// Waiting for the log to drop a removed replica.
        case stopped
        case writes
        case loads
    }

    let range: RangeID
    let kind: Kind
    var step = Step.waits
    /// The state to load, once it is in the store.
    var state: AppliedState?
    var machine: (any RangeMachine)?
}

/// Manages a host's work on the node's state store: writes checkpoints, tracks pending reads, and
/// replaces or removes the rows of whole replicas. It keeps these from interfering with each other.
///
/// Stored inline in a `RangeHost`, which passes in its replicas and sends the messages that follow
/// from the results. The store responds in a later turn, never during a call. The checkpointer
/// sets `coveredIndex`, `isStored` and `isFrozen` on the replicas that it is given. The layers are
/// bounded by `layerBytesMax` and `isBehindDisk`.
///
/// Invariants:
/// - At most one checkpoint is being written, and the layers are frozen exactly while it is.
/// - Replacements run one at a time, in the order in which they were added.
/// - A replacement starts only when no checkpoint is being written and every replica is in the
///   store. No checkpoint starts until the replacement has finished changing the store's rows. An
///   arrival only reads rows, so it does not wait.
/// - A replica departs only when the store has its whole state and the layers have none of it.
/// - Without a store there are no layers, and no checkpoint, read or replacement ever starts.
struct Checkpointer: ~Copyable {
    /// The result of trying to start the next replacement.
    enum ReplacementStart {
        /// There is none, it is already in progress, or it must wait for a checkpoint.
        case notStarted
        /// The store is installing the snapshot, and the old replica is frozen.
        case installing
        /// The snapshot of this range is not needed or cannot be used. Its replacement is dropped.
        case snapshotUnused(RangeID)
        /// The replica of this range is frozen. Call `beginRemoval` once the log has dropped it.
        case stopped(RangeID)
        /// The replica is frozen and fully stored. The host must close it.
        case departed(RangeReplica)
        /// The rows of a replica from another worker are being loaded.
        case loading
    }

    /// A loop copies this much within a few milliseconds.
    private static var copiedBytesMax: Int { 4 << 20 }

    /// A checkpoint is due when the layers use more memory than this.
    var layerBytesMax = RangeLimits.layerBytesMax {
        didSet {
            space.freedBytesMin = UInt64(max(layerBytesMax / 16, 1))
            idle.bytesMin = layerBytesMax / 64
        }
    }
    private var space = SpaceReclaimer()
    private var idle = IdleCheckpoints()
    /// Whether the next checkpoint is written because the ranges are idle.
    private var isIdle = false
    /// The replicas that are moving from and to this worker.
    var moves = HomeMoves()
    /// The checksums that the store is computing, and the verifications that they belong to.
    let verifier = ReplicaVerifier()
    /// The interface to the state store, or nil if state is kept only in memory.
    let storePort: (any StateStorePort)?
    /// The engines layered over the state store, indexed by the store's raw value minus one.
    private let layers: [LayeredEngine]
    /// The checkpoint that is being written.
    private var checkpoint: Checkpoint?
    private var isCheckpointWanted = false
    /// Ranges that need a checkpoint so that a snapshot can be sent to another node.
    private var checkpointRequests: [RangeID] = []
    /// Pending replacements and removals of replicas. Only the first one is in progress.
    private var replacements: [Replacement] = []
    /// Reads that wait for the state store, by ticket.
    private var openReads: [UInt64: OpenRead] = [:]
    private var lastReadTicket: UInt64 = 0

    init(storePort: (any StateStorePort)?) {
        self.storePort = storePort
        layers = storePort == nil ? [] : StoreKind.allCases.map { _ in LayeredEngine() }
    }

    var hasStore: Bool { storePort != nil }

    /// The engine of each store, in the order of the stores' raw values.
    var engines: [any Engine] { layers }

    // MARK: Pending reads

    /// Requests the missing values of a read from the store.
    mutating func beginRead(_ read: consuming OpenRead) {
        let store = read.range.store
        let keys = read.missing.map { read.request.keys[$0] }
        let bytesMax = read.request.bytesMax
        lastReadTicket += 1
        openReads[lastReadTicket] = read
        storePort?.read(store, keys, bytesMax: bytesMax, ticket: lastReadTicket)
    }

    /// Removes and returns the read that the store has responded to, or nil if it was cancelled.
    mutating func finishRead(_ ticket: UInt64) -> OpenRead? {
        openReads.removeValue(forKey: ticket)
    }

    mutating func cancelReads(of range: RangeID) {
        openReads = openReads.filter { $0.value.range != range }
    }

    /// Copies the changes to a range that the store may lack. That takes long if many are not in a
    /// checkpoint, so this starts one if it can.
    mutating func copyChanges(of range: RangeDescriptor, among replicas: [RangeReplica])
        -> UnwrittenChanges
    {
        if layerBytes > Self.copiedBytesMax, !isWriting, storePort?.isDiskFull == false {
            beginCheckpoint(of: replicas)
        }
        let layer = layers[Int(range.id.store.rawValue) - 1]
        return UnwrittenChanges(of: range, in: layer, after: checkpoint)
    }

    // MARK: Writing checkpoints

    @inline(__always)
    var layerBytes: Int { layers.reduce(0) { $0 + $1.byteCount } }

    /// Whether the next checkpoint releases `LargeRecord`s.
    var holdsRecords: Bool { layers.contains { $0.holdsRecords } }

    /// Whether unwritten changes have `LargeRecord`s, and the disk can take their checkpoint.
    var isAboutToStoreRecords: Bool {
        (holdsRecords || layers.contains(where: \.holdsFrozenRecords))
            && !isStoreFailing && storePort?.isDiskFull == false
    }

    /// Whether a checkpoint is being written.
    var isWriting: Bool { checkpoint != nil }

    /// Whether the disk cannot keep up: a checkpoint is still being written, and too much has
    /// changed since it began.
    var isBehindDisk: Bool {
        isWriting && layerBytes > layerBytesMax * RangeLimits.layersWaitingMax
    }

    /// Whether none is being written, and a checkpoint was requested or enough has changed.
    @inline(__always)
    var isCheckpointDue: Bool {
        hasStore && !isWriting && (isCheckpointWanted || layerBytes > layerBytesMax)
    }

    /// Whether the disk has no room for the log, or for the checkpoint that commands wait for.
    var isDiskExhausted: Bool {
        storePort?.isDiskExhausted == true || isBehindDisk && storePort?.isDiskFull == true
    }

    var isStoreFailing: Bool { storePort?.isFailing == true }

    /// Makes a checkpoint due. Returns how many checkpoints must complete until it is on disk.
    mutating func requestCheckpoint() -> UInt64 {
        isCheckpointWanted = true
        return isWriting ? 2 : 1
    }

    /// Starts a checkpoint of the replicas that have changed, unless it has to wait. Call it only
    /// if `isCheckpointDue`.
    mutating func beginCheckpoint(of replicas: [RangeReplica]) {
        // Rows that are being replaced must not be overwritten.
        if isReplacing { return }
        // The copying that a replica does after a split is not in its log, so it must have
        // finished.
        guard replicas.allSatisfy({ $0.machine.isWhole }) else { return }
        // Consumed messages leave the layers only until these are frozen.
        let hasChanges = replicas.contains { $0.isChanged && !$0.isFrozen }
        if hasChanges, storePort?.claimRoom(forCheckpoint: layerBytes) == false { return }
        isCheckpointWanted = false
        guard hasChanges else { return }
        let changed = replicas.filter { $0.isChanged && !$0.isFrozen }
            .sorted {
                AppliedState.key($0.descriptor.id).lexicographicallyPrecedes(
                    AppliedState.key($1.descriptor.id))
            }
        let started = Checkpoint(
            layers: layers.enumerated().compactMap { index, engine in
                StoreKind(rawValue: UInt8(index + 1)).map { ($0, engine.freeze()) }
            },
            states: changed.map { AppliedState($0).row },
            covered: changed.map(\.covered), isIdle: exchange(&isIdle, with: false))
        for replica in changed {
            replica.coveredIndex = replica.logIndex
            replica.isStored = true
        }
        space.noteCheckpoint(of: changed.map { SpaceReclaimer.Sample($0) })
        checkpoint = started
        storePort?.write(started)
    }

    /// Drops the frozen layers once the checkpoint is on disk, and returns the checkpoint. Pass it
    /// to `release` afterwards.
    mutating func finishCheckpoint() -> Checkpoint? {
        guard let done = checkpoint else { return nil }
        checkpoint = nil
        for layer in layers { layer.thaw() }
        return done
    }

    /// Has the store free a finished checkpoint, and drops the requests that it has fulfilled.
    mutating func release(_ done: Checkpoint) {
        storePort?.release(done)
        startCompactions()
        let covered = Set(done.covered.map(\.range))
        checkpointRequests.removeAll(where: covered.contains)
    }

    /// Records that a snapshot needs everything applied to a range so far to be in the store.
    mutating func addRequest(for range: RangeID) { checkpointRequests.append(range) }

    /// Removes the requests that the store already fulfils and returns the positions that it
    /// covers. Requests for a frozen or missing replica are dropped, and any others make a
    /// checkpoint due. Does nothing while a checkpoint is being written.
    mutating func takeFulfilledRequests(_ replicas: [RangeID: RangeReplica]) -> [CoveredEntries] {
        guard !isWriting else { return [] }
        var fulfilled: [CoveredEntries] = []
        checkpointRequests.removeAll { range in
            guard let replica = replicas[range], !replica.isFrozen else { return true }
            if replica.isChanged { return false }
            fulfilled.append(replica.covered)
            return true
        }
        if !checkpointRequests.isEmpty { isCheckpointWanted = true }
        return fulfilled
    }

    // MARK: Returning disk space and memory

    /// Call this when a replica has been loaded from the store.
    mutating func noteOpened(_ replica: RangeReplica) {
        let request = space.open(SpaceReclaimer.Sample(replica))
        storePort?.compact(request)
    }

    @inline(__always)
    mutating func noteEntry(at now: Instant) {
        space.noteChange(at: now)
        idle.noteEntry(at: now)
    }

    /// When `review` is next needed.
    var nextReview: Instant { min(space.nextReview, idle.nextReview) }

    mutating func review(_ replicas: [RangeReplica], now: Instant) {
        var needsCheckpoint =
            space.nextReview <= now
            && space.review(replicas.map { SpaceReclaimer.Sample($0) }, now: now)
        let heldBytes = layers.reduce(0) { $0 + $1.heldBytes }
        if idle.nextReview <= now, idle.review(layerBytes: heldBytes, now: now) {
            (needsCheckpoint, isIdle) = (true, true)
        }
        if needsCheckpoint { isCheckpointWanted = true }
        if !isWriting { startCompactions() }
    }

    private mutating func startCompactions() {
        for request in space.takeRequests() { storePort?.compact(request) }
    }

    // MARK: Replacing and removing replicas

    var hasReplacements: Bool { !replacements.isEmpty }

    /// Whether the first replacement in the queue is for `range`.
    func isNextReplacement(_ range: RangeID) -> Bool { replacements.first?.range == range }

    /// Whether the log has dropped the replica and its rows are being deleted. Its queue will be
    /// discarded too, so a message that arrives now is for the next replica.
    func isBeingRemoved(_ range: RangeID) -> Bool {
        guard let next = replacements.first, next.range == range else { return false }
        return next.kind == .removal && next.step == .writes
    }

    /// Whether rows on disk are about to be replaced. No checkpoint may overwrite them with the
    /// layers.
    private var isReplacing: Bool {
        switch replacements.first?.step {
        case nil, .waits, .loads: false
        case .stopped, .writes: true
        }
    }

    var snapshotMoments: [SnapshotMoment] {
        switch replacements.first?.step {
        case nil, .waits, .stopped: []
        case .writes: [.installing]
        case .loads: [.loading]
        }
    }

    mutating func addReplacement(of range: RangeID, by snapshot: CoveredEntries) {
        replacements.append(Replacement(range: range, kind: .snapshot(snapshot)))
    }

    mutating func addRemoval(of range: RangeID) {
        replacements.append(Replacement(range: range, kind: .removal))
    }

    /// Whether a replica may start moving to another worker. A move needs checkpoints, which
    /// may have to wait on a full disk.
    var canBeginDeparture: Bool {
        storePort?.isDiskFull == false && replacements.isEmpty && moves.departure == nil
    }

    /// Queues the closing of a replica that has applied its last entry on this worker.
    mutating func addDeparture(of range: RangeID) {
        replacements.append(Replacement(range: range, kind: .departure))
    }

    /// Queues the loading of a replica that another worker has stored and closed.
    mutating func addArrival(of state: AppliedState, into machine: any RangeMachine) {
        replacements.append(
            Replacement(range: state.descriptor.id, kind: .arrival, state: state, machine: machine))
    }

    /// Starts the next replacement, or requests the checkpoint that must precede it. `canInstall`
    /// is false if the host cannot create a machine for a snapshot.
    mutating func beginReplacement(
        among replicas: [RangeReplica], canInstall: Bool
    ) -> ReplacementStart {
        guard let next = replacements.first, next.step == .waits, let storePort else {
            return .notStarted
        }
        if next.kind == .arrival, let state = next.state, let machine = next.machine {
            beginLoad(of: state, into: machine)
            return .loading
        }
        guard checkpoint == nil, replicas.allSatisfy(\.isStored) else {
            isCheckpointWanted = true
            return .notStarted
        }
        let old = replicas.first { $0.descriptor.id == next.range }
        if next.kind == .departure { return depart(old) }
        guard case .snapshot(let covered) = next.kind else {
            replacements[0].step = .stopped
            old?.isFrozen = true
            return .stopped(next.range)
        }
        // The snapshot is not needed if the log has already caught up with it.
        let isNew = old.map { $0.logIndex < covered.index } ?? true
        guard isNew, canInstall else {
            replacements.removeFirst()
            return .snapshotUnused(next.range)
        }
        storePort.install(next.range, replacing: old?.descriptor.bounds)
        replacements[0].step = .writes
        old?.isFrozen = true
        return .installing
    }

    /// Ends the current replacement, a departure, once the replica is stored and has no work left.
    private mutating func depart(_ replica: RangeReplica?) -> ReplacementStart {
        guard let replica else { invariantFailed("a departing replica is no longer hosted") }
        if replica.isChanged { isCheckpointWanted = true }
        guard !replica.isChanged, !replica.hasWork else { return .notStarted }
        replacements.removeFirst()
        replica.isFrozen = true
        forget(replica.descriptor.bounds, of: replica.descriptor.id.store)
        return .departed(replica)
    }

    /// Drops the current replacement after its snapshot could not be installed, and requests a
    /// checkpoint, which may allow the next attempt to succeed.
    mutating func abandonInstall() {
        isCheckpointWanted = true
        replacements.removeFirst()
    }

    /// Discards the layers' changes within `bounds`, which are now outdated.
    func forget(_ bounds: KeyBounds, of store: StoreKind) {
        layers[Int(store.rawValue) - 1].forget(bounds)
    }

    /// Starts loading the stored rows of the current replacement into a new machine.
    mutating func beginLoad(of state: AppliedState, into machine: any RangeMachine) {
        state.summary.withRawSpan { machine.load(summary: $0) }
        replacements[0].state = state
        replacements[0].machine = machine
        replacements[0].step = .loads
        storePort?.load(state.storedBounds)
    }

    /// Loads a slice of rows into the new machine and requests the next slice. After the last
    /// slice, ends the replacement and returns the machine with its state. `hasMoved` is true if
    /// the replica comes from another worker.
    mutating func load(
        _ rows: StateRows
    ) -> (state: AppliedState, machine: any RangeMachine, hasMoved: Bool)? {
        guard let next = replacements.first, let state = next.state, let machine = next.machine
        else { return nil }
        if let start = machine.load(rows, before: state.storedBounds.end) {
            storePort?.load(KeyBounds(start: start, end: state.storedBounds.end))
            return nil
        }
        replacements.removeFirst()
        return (state, machine, next.kind == .arrival)
    }

    /// Starts deleting the rows of a stopped replica. `bounds` is nil if the host has no replica of
    /// the range, which ends the removal immediately.
    mutating func beginRemoval(of range: RangeID, in bounds: KeyBounds?) {
        guard isNextReplacement(range), replacements[0].step == .stopped else { return }
        if let bounds {
            replacements[0].step = .writes
            storePort?.remove(range, bounds)
        } else {
            replacements.removeFirst()
        }
    }

    /// Ends a removal once its rows are deleted. Returns false if `range` is not being removed.
    mutating func finishRemoval(of range: RangeID) -> Bool {
        guard isNextReplacement(range) else { return false }
        replacements.removeFirst()
        return true
    }
}
