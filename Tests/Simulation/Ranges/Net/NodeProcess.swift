import Base
import KV

/// One running process of a node: the cluster loop and the workers, each with a range client and a
/// range host, connected by mail.
///
/// In a turn, each loop performs the same steps in the same order as its real shell.
package final class NodeProcess {
    package final class Worker {
        package let address: WorkerAddress
        package let client: RangeClient
        package let host: RangeHost
        package let completions = CompletionList()
        let sendBuffer = SendBuffer()
        let storePort: SimulatedStateStorePort
        var mail: [(from: WorkerAddress, bytes: [UInt8])] = []
        /// The recovery messages that the broker would handle.
        var recoveryUpdate: [RecoveryMessage] = []

        init(
            _ address: WorkerAddress, workers: Int, map: RangeMap, node: SimulatedNode,
            _ stage: SnapshotStage, seed: UInt64
        ) {
            self.address = address
            storePort = SimulatedStateStorePort(node.store, stage, seed: seed ^ 0xD00D)
            storePort.logDisk = node.disk
            client = RangeClient(
                address: address, epoch: LivenessEpoch(node.epoch), map: map, seed: seed)
            host = RangeHost(
                address: address, workers: workers, sendBuffer: sendBuffer, map: map,
                seed: seed ^ 0x4057,
                consensus: WorkerAddress(node: address.node, worker: .consensus),
                storePort: storePort)
            host.epoch = LivenessEpoch(node.epoch)
            host.splitStepsPerTurn = 2
            host.scheduleVerification(every: node.verifyInterval)
            host.makeMachine = { _ in JournalMachine() }
            if node.epoch > 1 { host.endedEpoch = LivenessEpoch(node.epoch - 1) }
        }
    }

    private unowned let node: SimulatedNode
    package private(set) var workers: [Worker] = []
    let consensus: ConsensusMachine
    private let snapshots: SimulatedSnapshotPort
    private var step = 0
    private let consensusSendBuffer = SendBuffer()
    private var consensusMail: [(from: WorkerAddress, bytes: [UInt8])] = []
    private let log: SimulatedLogPort
    private let options: ConsensusOptions
    private var nextTick: Instant

    init(
        node: SimulatedNode, log: EntryLog, recovery: LogRecovery,
        states: [AppliedState], workers count: Int, seed: UInt64
    ) {
        self.node = node
        self.log = SimulatedLogPort(log, on: node.disk)
        var options = ConsensusOptions()
        options.tick = .milliseconds(10)
        options.electionTicks = 10
        options.orphanTimeouts = 5
        options.messageBytesMax = 4_096
        options.logMemoryMax = node.logMemoryMax
        options.workers = count
        options.seed = seed
        options.epoch = LivenessEpoch(node.epoch)
        let stage = SnapshotStage(node.store)
        snapshots = SimulatedSnapshotPort(stage, seed: seed ^ 0x5A4E)
        self.options = options
        nextTick = node.now + options.tick
        consensus = ConsensusMachine(
            address: WorkerAddress(node: node.id, worker: .consensus),
            sendBuffer: consensusSendBuffer,
            logPort: self.log, snapshots: snapshots, recovery: recovery,
            awaited: Set(states.map(\.descriptor.id)), options: options)
        if node.hasLargeEntries {
            consensusSendBuffer.large = LargeMemory(bytesMin: SimulatedNode.largeBytesMin)
            // Each pool is full with one or two entries.
            consensusSendBuffer.large?.setLimit(32 * SimulatedNode.largeBytesMin * 4)
        }
        let map = RangeMap(homes: states.map(\.descriptor))
        for index in 0..<count {
            let address = WorkerAddress(node: node.id, worker: WorkerIndex(UInt16(index)))
            var source = SeededRandom(seed: seed ^ UInt64(index) << 32)
            let worker = Worker(
                address, workers: count, map: map, node: node, stage, seed: source.next())
            workers.append(worker)
            worker.sendBuffer.large = consensusSendBuffer.large
            if node.hasLargeEntries {
                worker.sendBuffer.versions.activate(VersionRange.supported.newest)
            }
            for state in states where state.descriptor.leader == address {
                let machine = JournalMachine()
                node.load(state, into: machine)
                worker.host.open(state, machine: machine)
            }
        }
    }

    func deliver(_ flight: SimulatedNetwork.Flight) { post(flight.bytes, flight.from, flight.to) }

    /// Delivers range descriptors from another node to every worker.
    func hear(_ ranges: [RangeDescriptor]) {
        let address = WorkerAddress(node: node.id, worker: .outside)
        let sendBuffer = SendBuffer()
        for worker in workers {
            sendBuffer.send(.rangeMap, to: worker.address) {
                RangeMapMessage.encode(ranges, into: &$0)
            }
            post(sendBuffer.block(to: worker.address).bytes.array, address, worker.address)
        }
    }

    private func post(_ bytes: [UInt8], _ from: WorkerAddress, _ to: WorkerAddress) {
        if to.worker == .consensus {
            consensusMail.append((from, bytes))
        } else if Int(to.worker.rawValue) < workers.count {
            workers[Int(to.worker.rawValue)].mail.append((from, bytes))
        }
    }

    // MARK: Turns

    /// Runs one turn of every loop, except for loops that are skipped at random.
    func turn(at step: Int, _ network: SimulatedNetwork, _ random: inout SeededRandom) {
        for worker in workers where !random.chance(percent: 15) {
            turn(worker, step)
            carry(worker.sendBuffer, from: worker.address, step, network)
        }
        if random.chance(percent: 15) { return }
        self.step = step
        turnConsensus()
        carry(consensusSendBuffer, from: consensus.address, step, network)
    }

    /// Does the work of the log writer thread. Throws if the power fails.
    func write(at step: Int) throws(StoreError) {
        try log.work(at: step, latency: node.syncLatency)
    }

    private func turn(_ worker: Worker, _ step: Int) {
        let mail = worker.mail
        worker.mail = []
        for (from, bytes) in mail { receive(bytes, from, worker) }
        worker.storePort.deliver(to: worker.host, at: step)
        if worker.client.nextDeadline <= node.now {
            worker.client.tick(now: node.now, completions: worker.completions)
        }
        worker.host.layerBytesMax = node.layerBytesMax
        _ = worker.host.turn(now: node.now, wallTime: node.wallTime)
        worker.client.flush(worker.sendBuffer, now: node.now)
    }

    private func receive(_ bytes: [UInt8], _ from: WorkerAddress, _ worker: Worker) {
        let isWhole = bytes.withUnsafeBytes { block in
            SendBuffer.forEachFrame(in: block) { kind, body in
                if kind == .recovery, let update = try? RecoveryMessage(body) {
                    worker.recoveryUpdate.append(update)
                }
                // Range map updates go to both client and host, because the host uses the map to
                // forward messages.
                if kind == .proposalResponse || kind == .queryResponse || kind == .rangeMap {
                    worker.client.receive(
                        kind, body, from: from, now: node.now, completions: worker.completions)
                }
                if kind == .largeWanted {
                    worker.client.receiveWanted(body, from: from, worker.sendBuffer, now: node.now)
                } else if kind != .proposalResponse, kind != .queryResponse {
                    worker.host.receive(kind, body, from: from, now: node.now)
                }
            }
        }
        precondition(isWhole, "a mail block is corrupt")
    }

    private func turnConsensus() {
        let mail = consensusMail
        consensusMail = []
        for (from, bytes) in mail {
            let isWhole = bytes.withUnsafeBytes { block in
                SendBuffer.forEachFrame(in: block) { consensus.receive($0, $1, from: from) }
            }
            precondition(isWhole, "a mail block is corrupt")
        }
        if nextTick <= node.now {
            consensus.tick(wallTime: node.wallTime)
            log.moveTails(by: consensus)
            nextTick = node.now + options.tick
        }
        for batch in log.takeWritten() { consensus.complete(batch) }
        log.completeReads(for: consensus)
        snapshots.work(for: consensus, at: step)
        consensus.endTurn(now: node.now)
    }

    private func carry(
        _ sendBuffer: SendBuffer, from: WorkerAddress, _ step: Int, _ network: SimulatedNetwork
    ) {
        for block in sendBuffer.blocks where !block.bytes.isEmpty {
            if block.address.node == node.id {
                post(block.bytes.array, from, block.address)
            } else {
                network.send(block.bytes, from: from, to: block.address, at: step)
            }
            block.bytes.removeAll()
        }
    }

    /// The current phases of the snapshots that this node is sending or receiving.
    var snapshotMoments: [SnapshotMoment] {
        consensus.snapshotMoments + workers.flatMap(\.host.snapshotMoments)
    }

    /// The number of frames that could not be parsed. Must be zero.
    var damagedFrames: UInt64 {
        workers.reduce(consensus.metrics.damagedFrames) {
            $0 + $1.host.damagedFrames + $1.client.damagedFrames
        }
    }
}
