import Base
import EventLoops

/// The cluster loop's side of the log. It passes batches to the `LogWriter` when the `SyncPacer`
/// allows, and returns them once they are written.
///
/// Confined to the cluster loop. The batches that wait here are bounded by the limits on
/// uncommitted entries in `ConsensusOptions`.
final class LogSubmitter: LogPort {
    private let log: LogWriter
    private let written: CompletionQueue<LogBatch>
    /// The loop owns the shell that owns this object.
    private unowned(unsafe) let loop: EventLoop
    /// Writes small groups without the writer's thread. Nil if the loops do not use io_uring.
    private let ring: WriteRing?
    /// The batches of this turn, and those that wait for a pause to end or for room in the writer.
    private var waiting: [LogBatch] = []
    private var pacer = SyncPacer()
    /// The number of batches that completed in this turn.
    private var completed = 0

    init(_ store: NodeStore, loop: EventLoop) {
        log = store.log
        written = store.written
        self.loop = loop
        ring = WriteRing(loop)
    }

    func write(_ batch: LogBatch) { waiting.append(batch) }

    var syncedMark: LogMark { log.syncedMark }

    /// Returns the written batches to the machine. The thread's come first, because the ring starts
    /// a write only after the thread has reported all of its own.
    func deliver(to machine: ConsensusMachine) {
        guard pacer.batchesInFlight > 0 else { return }
        written.take(loop.worker) { _, batch in complete(batch, machine) }
        for batch in log.takeWritten() { complete(batch, machine) }
    }

    private func complete(_ batch: LogBatch, _ machine: ConsensusMachine) {
        completed += 1
        machine.complete(batch)
    }

    /// Starts the next write. Call it in every turn, after the machine has ended its own.
    func endTurn(mayPause: Bool) {
        let now = loop.now
        if completed > 0 { pacer.noteCompleted(batches: completed, hasWaiting: !waiting.isEmpty) }
        completed = 0
        if !mayPause { pacer.stop() }
        if !waiting.isEmpty, pacer.maySubmit(at: now) { submitWaiting(at: now) }
        if pacer.batchesInFlight > 0 { log.startWrite(on: ring) }
        // New proposals cannot be written during a pause, so they need not wake the loop. The
        // thread reports by mail, however, and that must not wait.
        loop.deferMail(until: awaitsThread ? nil : pacer.pauseEnd(at: now))
    }

    /// Whether the writer's thread has batches that it has not reported yet.
    var awaitsThread: Bool { pacer.batchesInFlight > 0 && !log.isRingWriting }

    func shareWakeUp(_ shares: Bool) { ring?.shareWakeUp(shares) }

    private func submitWaiting(at now: Instant) {
        var count = 0
        var bytes = 0
        var isDurable = true
        for batch in waiting {
            // The batch belongs to the writer once it is queued.
            bytes += batch.byteCount
            isDurable = isDurable && batch.isDurable
            guard log.enqueue(batch) else { break }
            count += 1
        }
        waiting.removeFirst(count)
        pacer.noteSubmitted(batches: count, bytes: bytes, isDurable: isDurable, at: now)
    }
}
