import Base
import Inbox
import KV
import Policy

/// The closed connections of one worker that still own their client IDs; see `DepartureTask`.
///
/// QoS 0 is not tracked by message. Instead, the worker asks every worker and range that it has
/// sent messages to for a confirmation, which cannot overtake them. One such *round* is in flight
/// at a time, and serves all connections that closed before it began. `PendingConfirmations` uses
/// the rounds too.
///
/// Owned by one worker. It has at most one task for each client ID, and each task waits in at most
/// one list.
struct Departures {
    private struct Round {
        let tasks: [DepartureTask]
        /// Has a leg for each worker that has not responded, and one for the round itself.
        let tracker: TrackerRef
        let deadline: Instant
    }

    private var tasks: [SessionRef: DepartureTask] = [:]
    /// The connections with a failed publish. Their waiting publishes are dropped for this reason.
    private var failed: [SessionRef: DropReason] = [:]
    /// By publisher hash.
    private var routing: [UInt64: [DepartureTask]] = [:]
    private var abandoned: [DepartureTask] = []
    /// Oldest first, each with the time by which its inserts were proposed.
    private var inserting: [(task: DepartureTask, proposedBy: Instant)] = []
    /// Whether a task in `inserting` has seen the outcome of its last publish.
    private var hasFinishedInserts = false
    private var nextRound: [DepartureTask] = []
    private var round: Round?
    private var isRoundRequested = false
    private(set) var endedRounds: UInt64 = 0
    /// By tenant index: whether its QoS 0 messages have been stored, for sinks or offline sessions.
    private var storesQoS0: [Bool] = []

    var isEmpty: Bool { tasks.isEmpty }

    /// For an owner resync.
    var owners: [OwnerAnnounceMessage] {
        tasks.values.map(\.owner).sorted { $0.connectionToken < $1.connectionToken }
    }

    func contains(_ connection: SessionRef) -> Bool { tasks[connection] != nil }

    func tenant(of connection: SessionRef) -> TenantSlot? { tasks[connection]?.tenant }

    mutating func add(_ task: DepartureTask) {
        tasks[SessionRef(token: task.owner.connectionToken)] = task
    }

    mutating func remove(_ task: DepartureTask) {
        let connection = SessionRef(token: task.owner.connectionToken)
        tasks[connection] = nil
        if !failed.isEmpty { failed[connection] = nil }
    }

    // MARK: Outcomes

    /// Records the outcome of publishes whose connection has closed. `failure` is nil unless their
    /// client must repeat them.
    mutating func record(_ count: UInt32, failure: DropReason?, of connection: SessionRef) {
        guard let task = tasks[connection] else { return }
        task.recordOutcomes(Int(count), hasFailed: failure != nil)
        if failed[connection] == nil { failed[connection] = failure }
        if task.step == .inserts, !task.mayHaveInserts { hasFinishedInserts = true }
    }

    /// Nil unless a waiting publish would overtake the repetition of one that has failed.
    @inline(__always)
    func failure(before origin: PublishOrigin) -> DropReason? {
        failed.isEmpty ? nil : origin.connection.flatMap { failed[$0] }
    }

    // MARK: Waiting

    mutating func waitForRoutes(_ task: DepartureTask) {
        routing[task.publisher, default: []].append(task)
    }

    var hasWaitingForRoutes: Bool { !routing.isEmpty }

    mutating func takeRouted(_ publisher: UInt64) -> [DepartureTask] {
        routing.removeValue(forKey: publisher) ?? []
    }

    mutating func waitForAbandoned(_ task: DepartureTask) { abandoned.append(task) }

    mutating func recordUntrackedInsert(of tenant: TenantSlot) {
        while storesQoS0.count <= Int(tenant.index) { storesQoS0.append(false) }
        storesQoS0[Int(tenant.index)] = true
    }

    /// Returns false if the task has no inserts to wait for.
    mutating func waitForInserts(_ task: DepartureTask, now: Instant) -> Bool {
        let tenant = Int(task.tenant.index)
        if tenant < storesQoS0.count, storesQoS0[tenant] { task.assumeStoredQoS0() }
        if task.mayHaveInserts { inserting.append((task, now)) }
        return task.mayHaveInserts
    }

    /// Returns the tasks whose commands can no longer be committed after a later one.
    mutating func takeCommitted(_ client: RangeClient) -> [DepartureTask] {
        var done: [DepartureTask] = []
        if !abandoned.isEmpty, !client.hasAbandonedCommands(.retain) { swap(&done, &abandoned) }
        guard let first = inserting.first else { return done }
        client.releaseHeldCommands()
        let oldest = client.oldestPendingCommand(.inbox)
        guard first.proposedBy < oldest || hasFinishedInserts else { return done }
        hasFinishedInserts = false
        inserting.removeAll { task, proposedBy in
            guard proposedBy < oldest || !task.mayHaveInserts else { return false }
            done.append(task)
            return true
        }
        return done
    }

    // MARK: Rounds

    mutating func waitForRound(_ task: DepartureTask) { nextRound.append(task) }

    /// Returns the value that `endedRounds` has once a round has begun and ended after this call.
    mutating func requestRound() -> UInt64 {
        isRoundRequested = true
        return endedRounds + (round == nil ? 1 : 2)
    }

    var needsRound: Bool { round == nil && (isRoundRequested || !nextRound.isEmpty) }
    var nextRoundHoldsWill: Bool { nextRound.contains(where: \.holdsWill) }
    var roundTracker: TrackerRef? { round?.tracker }
    var nextDeadline: Instant { round?.deadline ?? .distantFuture }

    mutating func beginRound(_ tracker: TrackerRef, until deadline: Instant) {
        round = Round(tasks: nextRound, tracker: tracker, deadline: deadline)
        nextRound = []
        isRoundRequested = false
    }

    mutating func endRound() -> [DepartureTask] {
        endedRounds += 1
        return round.take()?.tasks ?? []
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(tasks.count, "closed connections that own their client IDs")
    }
}
