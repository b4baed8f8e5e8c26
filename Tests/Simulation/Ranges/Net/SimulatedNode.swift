import Base
import KV

/// A node of the simulated cluster: what outlives its process, and the process while it runs.
///
/// Starts as the real one does: log, states, homes in turn, machines from their rows. Its clocks
/// run a little too fast or too slow, and its wall clock is off.
package final class SimulatedNode {
    package let id: NodeID
    let disk: SimulatedDisk
    let store = MemoryStateStore()
    private let workerCount: Int
    private let seed: UInt64
    /// The liveness epoch of the running process, or of the last one.
    package private(set) var epoch: UInt64 = 0
    package private(set) var life: NodeLife?
    /// Steps until which it does nothing, although it runs.
    var pausedUntil = 0
    /// Memory of changes above which a checkpoint begins.
    var layerBytesMax = 4_096
    /// Memory for entries that others may lack.
    var logMemoryMax = 64 << 10
    /// Steps that a sync takes.
    var syncLatency = 1
    /// Nanoseconds of its clocks in a millisecond.
    var nanosecondsPerStep = 1_000_000
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    private var wallNanoseconds: Int64 = 1_000_000_000_000
    /// Its log has lost something.
    private(set) var isDamaged = false
    /// Last writes that a crash had cut short.
    package private(set) var tornWrites = 0

    init(id: NodeID, workers: Int, seed: UInt64) {
        self.id = id
        self.seed = seed
        workerCount = workers
        disk = SimulatedDisk(seed: seed)
    }

    var wallTime: WallTime { WallTime(milliseconds: UInt64(wallNanoseconds / 1_000_000)) }

    /// The wall clock is set, forwards or back.
    func setWallClock(by milliseconds: Int) {
        wallNanoseconds += Int64(milliseconds) * 1_000_000
    }

    func passStep() {
        now = now + .nanoseconds(Int64(nanosecondsPerStep))
        wallNanoseconds += Int64(nanosecondsPerStep)
    }

    // MARK: Life

    /// What a new node begins with, as it lies on its disk before anything else.
    func format(_ ranges: [RangeDescriptor]) {
        store.format(ranges)
    }

    /// Starts the process. Returns what is wrong with its disk, which must be nothing.
    func start() -> String? {
        epoch += 1
        do throws(StoreError) {
            let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: id)
            let (log, recovery) = try EntryLog.open(disk, as: identity, segmentBytesMax: 32_768)
            if let damage = recovery.damage.first {
                if !isDamaged || recovery.isFinal(for: states(), on: id) {
                    return "\(id): \(damage)"
                }
            }
            if recovery.cut != nil { tornWrites += 1 }
            life = NodeLife(
                node: self, log: log, recovery: recovery, states: states(),
                workers: workerCount, seed: seed &+ epoch &* 0x9E37)
            return nil
        } catch {
            // The power failed once more.
            if disk.hasCrashed {
                disk.restart()
                return nil
            }
            return "\(id) cannot open its log: \(error)"
        }
    }

    /// Ends the process at this moment; with the power what was not synced may be lost.
    func stop(withPower: Bool) {
        life = nil
        if withPower { disk.restart() }
    }

    /// One bit of the log is changed, for good. False if no part of it would miss it.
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

    /// One bit of the log is changed: opening it must notice. The bit is put right again.
    func noticesFlippedBit(_ random: inout SeededRandom) -> Bool {
        guard life == nil, let segment = disk.segments().randomElement(using: &random),
            let size = try? disk.read(segment).count
        else { return true }
        let bit = random.below(size * 8)
        disk.flipBit(bit, of: segment)
        defer { disk.flipBit(bit, of: segment) }
        let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: id)
        guard let recovery = try? EntryLog.inspect(disk, as: identity) else { return true }
        return !recovery.damage.isEmpty
    }

    /// As the node's shell reads them: homed in turn on the workers.
    private func states() -> [AppliedState] {
        var found = store.states
        found.sort { $0.descriptor.id < $1.descriptor.id }
        for number in found.indices {
            found[number].descriptor.leader = WorkerAddress(
                node: id, worker: WorkerIndex(UInt16(number % workerCount)))
        }
        return found
    }

    func load(_ state: AppliedState, into machine: JournalMachine) {
        store.load(state, into: machine)
    }
}
