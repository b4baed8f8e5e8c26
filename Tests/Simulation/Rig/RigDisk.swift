import Base
import KV
import RangeSimulation

/// What outlives the process of a rig's node: its log, its state store and the count of its lives.
final class RigDisk: RangeSource {
    let node: NodeID
    let store = MemoryStateStore()
    private let disk: SimulatedDisk
    private(set) var epoch = LivenessEpoch(0)

    init(_ node: NodeID, _ ranges: [RangeDescriptor], seed: UInt64) {
        self.node = node
        disk = SimulatedDisk(seed: seed)
        store.format(ranges)
    }

    var writeChecksum: UInt64 { UInt64(disk.writeChecksum) }
    var states: [AppliedState] { store.states }
    func load(_ applied: AppliedState, into machine: any RangeMachine) {
        store.load(applied, into: machine)
    }

    /// What was not synced is lost, or torn.
    func losePower() { disk.restart() }

    /// Begins another life.
    func open() -> (log: EntryLog, recovery: LogRecovery) {
        epoch.rawValue += 1
        do throws(StoreError) {
            let opened = try EntryLog.open(
                disk, as: LogIdentity(cluster: ClusterID(high: 1, low: 1), node: node),
                segmentBytesMax: 1 << 20)
            precondition(opened.recovery.damage.isEmpty, "\(opened.recovery.damage)")
            return (opened.log, opened.recovery)
        } catch {
            preconditionFailure("\(node) cannot open its log: \(error)")
        }
    }
}
