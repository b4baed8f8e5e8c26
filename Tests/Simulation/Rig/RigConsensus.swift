import Base
import KV
import RangeSimulation

/// The cluster loop of a rig's node, with its simulated log writer and snapshot threads.
final class RigConsensus {
    let address: WorkerAddress
    let sendBuffer = SendBuffer()
    /// Nil on a single node.
    var links: RigLinks?
    private let log: SimulatedLogPort
    private let snapshots: SimulatedSnapshotPort
    private let machine: ConsensusMachine
    private var nextTick: Instant
    private var step = 0
    private let disk: RigDisk
    private var syncBegan = Instant.zero

    init(
        _ disk: RigDisk, _ stage: SnapshotStage, _ rig: RigOptions, _ node: ConsensusOptions,
        seed: UInt64, now: Instant
    ) {
        self.disk = disk
        address = WorkerAddress(node: disk.node, worker: .consensus)
        var options = node
        options.seed = seed
        options.workers = rig.workers
        options.orphanTimeouts = 5
        let (log, recovery) = disk.open()
        if rig.mimicsShell { options.epoch = disk.epoch }
        self.log = SimulatedLogPort(log, on: disk.disk)
        snapshots = SimulatedSnapshotPort(stage, seed: seed ^ 0x5A4E)
        machine = ConsensusMachine(
            address: address, sendBuffer: sendBuffer, logPort: self.log, snapshots: snapshots,
            recovery: recovery,
            awaited: Set(disk.states.map(\.descriptor.id)), options: options)
        nextTick = now
        sendBuffer.buffers = BufferExchange(bytesMin: 256)
    }

    private var syncEnds: Instant { disk.end(ofSyncFrom: syncBegan) }

    var nextDeadline: Instant {
        let logDue = log.isIdle ? .distantFuture : log.isSyncing ? syncEnds : .zero
        return snapshots.isIdle ? min(nextTick, machine.nextDeadline, logDue) : .zero
    }

    func hearBytes(from node: NodeID) { machine.hearBytes(from: node) }

    func sendHealth(to node: NodeID) { machine.sendHealth(to: node) }

    func receive(_ block: UnsafeRawBufferPointer, from sender: WorkerAddress) {
        let isWhole = SendBuffer.forEachFrame(in: block) { kind, body in
            if kind == .nodeRegistry, sender.node == address.node,
                let registry = try? NodeRegistry(body)
            {
                links?.follow(registry)
            }
            machine.receive(kind, body, from: sender)
        }
        precondition(isWhole, "a mail block is corrupt")
    }

    /// Starts a graceful shutdown of the node.
    func beginShutdown() { machine.beginShutdown() }

    func endTurn(now: Instant, wallTime: @autoclosure () -> WallTime) {
        step += 1
        if nextTick <= now {
            machine.recordDiskSpace(isFull: disk.isFull, freeBytes: disk.space.available)
            machine.tick(now: now, wallTime: wallTime())
            let conflict = machine.health.copies.conflict
            precondition(conflict == nil, "an intact log is in conflict: \(conflict as Any)")
            if let links { machine.noteStalledPeers(links.awaitsHandshake) }
            nextTick = now + machine.options.tick
        }
        do throws(StoreError) {
            if !log.isSyncing || now >= syncEnds {
                try log.work(at: step, latency: 1)
                syncBegan = now
            }
        } catch {
            preconditionFailure("\(error)")
        }
        for batch in log.takeWritten() { machine.complete(batch) }
        log.completeReads(for: machine)
        snapshots.work(for: machine, at: step)
        machine.endTurn(now: now)
    }
}
