import Base
import KV
import RangeSimulation

/// The durable state of a rig's node: its log, its state store and its epoch.
final class RigDisk: RangeSource {
    /// `limits.diskReserve` in a rig that measures its disks.
    static let reserve = 256 << 20
    private static let size: UInt64 = 64 << 30

    let node: NodeID
    let store = MemoryStateStore()
    let disk: SimulatedDisk
    private(set) var epoch: LivenessEpoch
    /// Nil until the node has run.
    var clockRecord: ClockRecord?
    /// How long a sync takes beyond the usual step.
    var syncTime = Duration.zero
    var stalls: StallCycle?
    /// Whether another program has left less free space than the reserve. Writes still succeed.
    var isFull = false
    var freeBytesWhenFull = UInt64(RigDisk.reserve / 2)
    private var isDamaged = false

    init(_ node: NodeID, _ ranges: [RangeDescriptor], seed: UInt64, firstEpoch: UInt64 = 1) {
        epoch = LivenessEpoch(firstEpoch - 1)
        self.node = node
        disk = SimulatedDisk(seed: seed)
        store.format(ranges)
    }

    var writeChecksum: UInt64 { UInt64(disk.writeChecksum) }
    /// All that the log has written.
    var writtenBytes: Int { disk.writtenBytes }
    var states: [AppliedState] { store.states }
    func load(_ applied: AppliedState, into machine: any RangeMachine) {
        store.load(applied, into: machine)
    }

    var space: Directory.Space {
        Directory.Space(
            available: isFull ? freeBytesWhenFull : Self.size / 2, total: Self.size)
    }

    func end(ofSyncFrom began: Instant) -> Instant {
        (stalls?.end(ofStallAt: began) ?? began) + syncTime
    }

    /// Loses or tears the unsynced writes.
    func losePower() { disk.restart() }

    func loseTail(keepingPercent percent: Int) {
        disk.loseTail(keepingPercent: percent)
        isDamaged = true
    }

    /// Opens the log and starts a new epoch.
    func open() -> (log: EntryLog, recovery: LogRecovery) {
        epoch.rawValue += 1
        do throws(StoreError) {
            let opened = try EntryLog.open(
                disk, as: LogIdentity(cluster: ClusterID(high: 1, low: 1), node: node),
                segmentBytesMax: 1 << 20, largeBytesMin: 8 << 10)
            precondition(isDamaged || opened.recovery.damage.isEmpty, "\(opened.recovery.damage)")
            return (opened.log, opened.recovery)
        } catch {
            preconditionFailure("\(node) cannot open its log: \(error)")
        }
    }
}
