import Base
import Broker
import EventLoops

/// The operations that threads other than the node's owner may perform on a node.
package struct NodeHandle: Sendable {
    private let handles: [LoopHandle]
    private let beats: LoopHeartbeats
    /// The node's limits. Their values are replaced on reload.
    package let limits: NodeLimitStore
    /// The current number of clients and connections, and the current memory use.
    package let load: NodeLoad
    private let sysTopics: SysTopicPublisher?

    init(
        handles: [LoopHandle], beats: LoopHeartbeats, limits: NodeLimitStore, load: NodeLoad,
        sysTopics: SysTopicPublisher?
    ) {
        self.handles = handles
        self.beats = beats
        self.limits = limits
        self.load = load
        self.sysTopics = sysTopics
    }

    /// Closes connections gracefully, and then stops the loops.
    package func drain() { for handle in handles { handle.requestDrain() } }

    /// Stops the loops immediately.
    package func stop() { for handle in handles { handle.requestStop() } }

    /// Sets the publishing interval of the $SYS topics; zero turns them off.
    package func setSysTopics(interval: Duration) { sysTopics?.set(interval: interval) }

    /// Disconnects clients whose certificates the reloaded CAs and CRLs reject.
    package func recheckCertificates() {
        for handle in handles { handle.requestCertificateRecheck() }
    }

    /// Wakes every loop for a turn.
    package func wake() { for handle in handles { _ = handle.post([]) } }

    /// Returns the turns that each worker has completed, and wakes them all for another.
    package func probeLoops() -> [UInt64] { beats.probe() }
}

/// Counts the turns of each worker, for systemd's watchdog and for `LoopWatch`. Written by the
/// workers and readable from any thread.
final class LoopHeartbeats: Sendable {
    /// The number of cells per loop: two cache lines, to avoid false sharing.
    private static let stride = 16

    private let cells: AtomicCells
    private let handles = Guarded<[LoopHandle]>([])
    private let workers: Int

    init(workers: Int) {
        self.workers = workers
        cells = AtomicCells(count: workers * Self.stride)
    }

    /// Called by the loop itself, once per turn.
    func beat(_ worker: WorkerIndex) {
        let index = Int(worker.rawValue) * Self.stride
        cells.publish(index, cells.load(index) &+ 1)
    }

    func connect(_ loops: [LoopHandle]) { handles.withLock { $0 = Array(loops.prefix(workers)) } }

    /// Returns the turns of each worker, and wakes them all for another.
    func probe() -> [UInt64] {
        defer { for handle in handles.withLock({ $0 }) { handle.requestTurn() } }
        return (0..<workers).map { cells.acquire($0 * Self.stride) }
    }
}

/// Stops the loops of a draining node together, because a loop that still has a client may need
/// ranges that are homed on the others.
final class DrainGate: Sendable {
    private let drained = AtomicCells(count: 1)
    private let handles = Guarded<[LoopHandle]>([])
    private let workers: Int

    init(workers: Int) { self.workers = workers }

    /// Sets the loops' handles, once the loops are running.
    func connect(_ loops: [LoopHandle]) { handles.withLock { $0 = loops } }

    /// Called once by each worker, when it has nothing left to do. The last call stops all loops.
    func pass() {
        guard drained.add(0, 1) + 1 == UInt64(workers) else { return }
        for loop in handles.withLock({ $0 }) { loop.requestStop() }
    }
}
