import Base
import KV

/// A node of the simulated cluster: its durable state, and its process while it runs.
///
/// It starts like a real node: it opens the log, reads the range states, assigns home workers
/// round-robin and loads the state machines from their rows. Its clocks drift slightly, and its
/// wall clock is skewed.
package final class SimulatedNode {
    static let largeBytesMin = 200

    package let id: NodeID
    /// Whether the node has `LargeMemory`, and the cluster version that uses it.
    let hasLargeEntries: Bool
    let disk: SimulatedDisk
    let store = MemoryStateStore()
    private let workerCount: Int
    private let seed: UInt64
    /// The liveness epoch of the running process, or of the last one.
    package private(set) var epoch: UInt64 = 0
    package private(set) var process: NodeProcess?
    /// The step until which the process is suspended.
    var pausedUntil = 0
    /// The size of in-memory changes, in bytes, above which a checkpoint starts.
    var layerBytesMax = 4_096
    /// How often the node verifies each range that it leads, or zero.
    var verifyInterval = Duration.zero {
        didSet {
            for worker in process?.workers ?? [] {
                worker.host.scheduleVerification(every: verifyInterval)
            }
        }
    }
    /// The memory limit for log entries that other replicas may still need, in bytes.
    var logMemoryMax = 64 << 10
    /// The number of steps that a sync takes.
    var syncLatency = 1
    /// The nanoseconds by which the node's clocks advance in one step (one millisecond).
    var nanosecondsPerStep = 1_000_000
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    private var wallNanoseconds: Int64 = 1_000_000_000_000
    /// Whether the node's log has been corrupted.
    private(set) var isDamaged = false
    /// The number of torn final writes that were found at startup.
    package private(set) var tornWrites = 0

    init(id: NodeID, workers: Int, seed: UInt64, hasLargeEntries: Bool = false) {
        self.id = id
        self.hasLargeEntries = hasLargeEntries
        self.seed = seed
        workerCount = workers
        disk = SimulatedDisk(seed: seed)
    }

    var wallTime: WallTime { WallTime(milliseconds: UInt64(wallNanoseconds / 1_000_000)) }

    /// Steps the wall clock forwards or backwards.
    func setWallClock(by milliseconds: Int) {
        wallNanoseconds += Int64(milliseconds) * 1_000_000
    }

    func passStep() {
        now = now + .nanoseconds(Int64(nanosecondsPerStep))
        wallNanoseconds += Int64(nanosecondsPerStep)
    }

    // MARK: Lifecycle

    /// Writes the initial ranges of a new node to its store.
    func format(_ ranges: [RangeDescriptor]) {
        store.format(ranges)
    }

    /// Starts the process. Returns a failure message if the log has unexpected corruption or cannot
    /// be opened.
    func start() -> String? {
        epoch += 1
        do throws(StoreError) {
            let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: id)
            let (log, recovery) = try EntryLog.open(
                disk, as: identity, segmentBytesMax: 32_768,
                largeBytesMin: hasLargeEntries ? Self.largeBytesMin : .max)
            if let damage = recovery.damage.first {
                if !isDamaged || recovery.isFinal(for: states(), on: id) {
                    return "\(id): \(damage)"
                }
            }
            if recovery.cut != nil { tornWrites += 1 }
            process = NodeProcess(
                node: self, log: log, recovery: recovery, states: states(),
                workers: workerCount, seed: seed &+ epoch &* 0x9E37)
            return nil
        } catch {
            // The power failed again during startup.
            if disk.hasCrashed {
                disk.restart()
                return nil
            }
            return "\(id) cannot open its log: \(error)"
        }
    }

    /// Stops the process immediately. If `losesPower` is true, the power fails too, and unsynced
    /// data may be lost.
    func stop(losesPower: Bool) {
        process = nil
        if losesPower { disk.restart() }
    }

    /// Flips one bit of the log permanently. Returns false if it found no bit whose change is
    /// reported as corruption.
    func damageLog(_ random: inout SeededRandom) -> Bool {
        for _ in 0..<20 where !isDamaged {
            guard let segment = disk.segments().randomElement(using: &random),
                let size = try? disk.read(segment).count
            else { return false }
            let bit = random.below(size * 8)
            disk.flipBit(bit, of: segment)
            let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: id)
            isDamaged = (try? EntryLog.inspect(disk, as: identity))?.damage.isEmpty == false
            if !isDamaged { disk.flipBit(bit, of: segment) }
        }
        return isDamaged
    }

    /// Flips one bit of the log, and returns whether opening the log detects the corruption.
    /// Restores the bit afterwards.
    func noticesFlippedBit(_ random: inout SeededRandom) -> Bool {
        guard process == nil, let segment = disk.segments().randomElement(using: &random),
            let size = try? disk.read(segment).count
        else { return true }
        let bit = random.below(size * 8)
        disk.flipBit(bit, of: segment)
        defer { disk.flipBit(bit, of: segment) }
        let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: id)
        guard let recovery = try? EntryLog.inspect(disk, as: identity) else { return true }
        return !recovery.damage.isEmpty
    }

    /// The stored range states, with home workers assigned round-robin as in the node's shell.
    private func states() -> [AppliedState] {
        HomeAssignment.spread(store.states, on: id, workers: workerCount)
    }

    func load(_ state: AppliedState, into machine: JournalMachine) {
        store.load(state, into: machine)
    }
}
