import Base
import EventLoops

/// The cluster loop's side of the log. It passes batches to the `LogWriter` at the end of a turn,
/// and returns them once they are written.
///
/// Confined to the cluster loop. The batches that wait here are bounded by the limits on
/// uncommitted entries in `ConsensusOptions`.
final class LogSubmitter: LogPort {
    private let store: NodeStore
    private let log: LogWriter
    private let written: CompletionQueue<LogBatch>
    /// The loop owns the shell that owns this object.
    private unowned(unsafe) let loop: EventLoop
    /// Writes small groups without the writer's thread. Nil if the loops do not use io_uring.
    private let ring: WriteRing?
    /// The batches of this turn, and those that wait for room in the writer.
    private var waiting: [LogBatch] = []
    /// The batches that were passed to the writer and have not completed.
    private var batchesInFlight = 0
    private var readsInFlight = 0

    init(_ store: NodeStore, loop: EventLoop) {
        self.store = store
        log = store.log
        written = store.written
        self.loop = loop
        ring = WriteRing(loop)
    }

    func write(_ batch: LogBatch) { waiting.append(batch) }

    func read(_ place: LogPlace, for node: NodeID) {
        readsInFlight += 1
        store.readLog(at: place, for: loop.worker, token: node.rawValue)
    }

    var syncedMark: LogMark { log.syncedMark }

    /// Returns the written batches to the machine. The thread's come first, because the ring starts
    /// a write only after the thread has reported all of its own.
    func deliver(to machine: ConsensusMachine) {
        if readsInFlight > 0 { deliverReads(to: machine) }
        guard batchesInFlight > 0 else { return }
        written.take(loop.worker) { _, batch in complete(batch, machine) }
        for batch in log.takeWritten() { complete(batch, machine) }
    }

    private func deliverReads(to machine: ConsensusMachine) {
        store.logParts.take(loop.worker) { node, bytes in
            readsInFlight -= 1
            machine.completeLogRead(bytes, for: NodeID(node))
        }
    }

    private func complete(_ batch: LogBatch, _ machine: ConsensusMachine) {
        batchesInFlight -= 1
        machine.complete(batch)
    }

    /// Starts the next write. Call it in every turn, after the machine has ended its own.
    func endTurn() {
        if !waiting.isEmpty { submitWaiting() }
        if batchesInFlight > 0 { log.startWrite(on: ring) }
    }

    private func submitWaiting() {
        var count = 0
        while count < waiting.count, log.enqueue(waiting[count]) { count += 1 }
        waiting.removeFirst(count)
        batchesInFlight += count
    }
}
