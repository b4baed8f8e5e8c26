import Base
import KV
import RangeSimulation

/// The cluster loop of a rig's node, with the threads that write its log and move its snapshots.
final class RigConsensus {
    let place: Place
    let outbox = Outbox()
    private let log: SimulatedLogDoor
    private let snapshots: SimulatedSnapshotDoor
    private let machine: ConsensusMachine
    private var nextTick: Instant
    private var step = 0

    init(_ disk: RigDisk, _ stage: SnapshotStage, _ rig: RigOptions, seed: UInt64, now: Instant) {
        place = Place(node: disk.node, worker: .consensus)
        var options = ConsensusOptions()
        options.seed = seed
        options.workers = rig.workers
        options.orphanTimeouts = 5
        let (log, recovery) = disk.open()
        if rig.mimicsShell { options.epoch = disk.epoch }
        self.log = SimulatedLogDoor(log)
        snapshots = SimulatedSnapshotDoor(stage, seed: seed ^ 0x5A4E)
        machine = ConsensusMachine(
            place: place, outbox: outbox, door: self.log, snapshots: snapshots, recovery: recovery,
            awaited: Set(disk.states.map(\.descriptor.id)), options: options)
        nextTick = now
    }

    var nextDeadline: Instant { log.isIdle && snapshots.isIdle ? nextTick : .zero }

    func receive(_ block: UnsafeRawBufferPointer, from sender: Place) {
        let isWhole = Outbox.forEachFrame(in: block) { machine.receive($0, $1, from: sender) }
        precondition(isWhole, "a damaged block")
    }

    /// The node is to end in good order.
    func beginEnd() { machine.beginEnd() }

    func endTurn(now: Instant, wallTime: @autoclosure () -> WallTime) {
        step += 1
        if nextTick <= now {
            machine.tick(wallTime: wallTime())
            nextTick = now + machine.options.tick
        }
        do throws(StoreError) {
            try log.work(at: step, latency: 1)
        } catch {
            preconditionFailure("\(error)")
        }
        for batch in log.takeWritten() { machine.complete(batch) }
        snapshots.work(for: machine, at: step)
        machine.endTurn()
    }
}
