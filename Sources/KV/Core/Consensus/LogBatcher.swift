import Base
import Raft

/// Collects the log writes of all Raft groups on a node into at most two batches per turn, and
/// tracks the work that waits for each batch to reach the disk.
///
/// Stored inline in the `ConsensusMachine`, which passes in its groups and the current tick, and
/// finishes the writes that `complete` returns. The log reports a completion in a later call, never
/// during `submit`. The batcher maintains `wanted`, `stored` and `lastToken` of the groups. Batches
/// are reused, so their number is bounded by the most that were ever in flight.
///
/// Invariants:
/// - Every batch has a unique token, and tokens start at 1.
/// - All records of a range go into batches of the same durability, which complete in order.
/// - A group's writes finish in the order in which they were added. A write that needs no record
///   waits for the group's last batch, so that it cannot overtake an earlier vote or entry.
struct LogBatcher: ~Copyable {
    /// A group's storage work that waits for a batch to complete.
    struct PendingWrite {
        var group: RangeGroup
        var message: RaftMessage
    }

    /// The state of a write that has just been added.
    enum WriteState {
        /// The write needs no record and follows no pending one. The caller finishes it now.
        case durable
        /// `complete` returns the write once its batch is on disk.
        case pending
    }

    let logPort: any LogPort
    /// See `ConsensusOptions.relaxedStores`.
    private let relaxedStores: Set<StoreKind>
    /// This turn's batches: one for records that need an fsync, and one for records that do not.
    private var durable: LogBatch?
    private var relaxed: LogBatch?
    private var spare: [LogBatch] = []
    /// The writes that wait for each batch to complete, by batch token.
    private var waiting: [UInt64: [PendingWrite]] = [:]
    private var lastToken: UInt64 = 0
    /// The number of batches that the disk has not completed, and the tick at which it last
    /// completed one or was given one while idle.
    private var batchesInFlight = 0
    private var lastDiskProgressTick = 0
    /// The same moment as an instant, and the nanoseconds that the last sync took.
    private var lastDiskProgress = Instant.zero
    private var syncTime: UInt64?
    private var hasSyncedInTurn = false

    init(logPort: any LogPort, relaxedStores: Set<StoreKind>) {
        self.logPort = logPort
        self.relaxedStores = relaxedStores
    }

    /// This turn's batch for the records of a range.
    mutating func batch(for range: RangeID) -> LogBatch {
        let isRelaxed = relaxedStores.contains(range.store)
        if let batch = isRelaxed ? relaxed : durable { return batch }
        let batch = spare.popLast() ?? LogBatch()
        lastToken += 1
        batch.token = lastToken
        batch.isDurable = !isRelaxed
        if isRelaxed { relaxed = batch } else { durable = batch }
        return batch
    }

    /// Whether the last batch with a write of `group` has yet to complete.
    func isWriting(_ group: RangeGroup) -> Bool { waiting[group.lastToken] != nil }

    /// Adds entries and votes to this turn's batch. A new commit index alone does not justify a
    /// write, but it must be written with the next entries. Those entries may finish a membership
    /// change that the commit index shows to be applied, and a replica that lost the index could
    /// commit them under the old configuration.
    mutating func add(_ message: RaftMessage, of group: RangeGroup) -> WriteState {
        if let state = message.work?.hardState { group.wanted = state }
        let state = group.wanted
        let isVote = state.term != group.stored.term || state.vote != group.stored.vote
        guard isVote || !message.entries.isEmpty && !group.unwritten.keep(message.entries) else {
            guard isWriting(group) else { return .durable }
            waiting[group.lastToken]?.append(PendingWrite(group: group, message: message))
            return .pending
        }
        let batch = batch(for: group.range)
        group.lastToken = batch.token
        if state != group.stored {
            group.stored = state
            batch.setVote(
                StoredVote(
                    replica: group.node.id.rawValue, term: state.term, vote: state.vote.rawValue,
                    commit: state.commit), of: group.range)
        }
        if !group.unwritten.isEmpty {
            Self.put(group.unwritten.takeAll(), of: group, into: batch)
        }
        Self.put(message.entries, of: group, into: batch)
        waiting[batch.token, default: []].append(PendingWrite(group: group, message: message))
        return .pending
    }

    /// Writes `tail`, the group's entries after its last checkpoint, again at the end of the log.
    mutating func rewrite(_ tail: [RaftEntry], of group: RangeGroup) {
        let batch = batch(for: group.range)
        batch.compact(
            group.range, through: LogPosition(index: group.covered.index, term: group.covered.term))
        group.compactedIndex = group.covered.index
        Self.put(tail, of: group, into: batch)
        // Mark the batch as pending, so that the entries are not rewritten again before it is on
        // disk.
        group.lastToken = batch.token
        waiting[batch.token] = waiting[batch.token] ?? []
    }

    private static func put(_ entries: [RaftEntry], of group: RangeGroup, into batch: LogBatch) {
        var hasRecord = false
        for entry in entries {
            if entry.mayBeStub, entry.stub != nil {
                group.bodies.write(entry.id, of: group.range, into: batch)
                hasRecord = false
                continue
            }
            if !hasRecord { batch.beginEntries(of: group.range, at: entry.index) }
            hasRecord = true
            entry.payload.withRawSpan {
                batch.appendEntry(term: entry.term, kind: entry.kind.rawValue, $0)
            }
        }
    }

    /// The batches of one sync may be reported in successive turns. An interval below this fraction
    /// of the last sync time is taken for such a report, and not for a fast sync.
    private static var sameSyncDivisor: UInt64 { 16 }

    /// Passes this turn's batches to the log, the durable one first.
    mutating func submit(tick: Int, now: Instant) {
        if hasSyncedInTurn {
            let time = now.nanoseconds(since: lastDiskProgress)
            if time > (syncTime ?? 0) / Self.sameSyncDivisor { syncTime = time }
            lastDiskProgress = now
            hasSyncedInTurn = false
        }
        guard durable != nil || relaxed != nil else { return }
        for batch in [durable, relaxed] {
            guard let batch, batch.finish() > 0 else { continue }
            if batchesInFlight == 0 {
                lastDiskProgressTick = tick
                lastDiskProgress = now
            }
            batchesInFlight += 1
            logPort.write(batch)
        }
        durable = nil
        relaxed = nil
    }

    /// Records that a batch has completed, and returns the writes that waited for it, in order.
    mutating func complete(_ batch: LogBatch, tick: Int) -> [PendingWrite] {
        batchesInFlight -= 1
        if batch.isDurable { hasSyncedInTurn = true }
        lastDiskProgressTick = tick
        return waiting.removeValue(forKey: batch.token) ?? []
    }

    /// Keeps a completed batch for reuse. Call it once nothing needs the batch's token any more.
    mutating func recycle(_ batch: LogBatch) {
        batch.removeAll()
        spare.append(batch)
    }

    /// The ticks for which the disk has made no progress, or 0 if no batch is in flight.
    func stallTicks(at tick: Int) -> Int { batchesInFlight > 0 ? tick - lastDiskProgressTick : 0 }

    /// The duration of a sync since the last call, and how long the current write has taken so far.
    mutating func takeTimes(at now: Instant) -> (sample: Duration?, stall: Duration) {
        (
            syncTime.take().map { .nanoseconds($0) },
            batchesInFlight > 0 ? now - lastDiskProgress : .zero
        )
    }

    var syncedMark: LogMark { logPort.syncedMark }
}
