import Base
import KV

/// A running process: workers with client and host, and the cluster loop, joined by their mail.
///
/// Every loop does in a turn what its shell does, in the same order.
package final class NodeLife {
    package final class Worker {
        package let place: Place
        package let client: RangeClient
        package let host: RangeHost
        package let completions = CompletionList()
        let outbox = Outbox()
        let door: SimulatedStateDoor
        var mail: [(from: Place, bytes: [UInt8])] = []
        /// What the broker would act on.
        var recoveryNews: [RecoveryMessage] = []

        init(
            _ place: Place, workers: Int, map: RangeMap, node: SimulatedNode,
            _ stage: SnapshotStage, seed: UInt64
        ) {
            self.place = place
            door = SimulatedStateDoor(node.store, stage, seed: seed ^ 0xD00D)
            client = RangeClient(
                place: place, epoch: LivenessEpoch(node.epoch), map: map, seed: seed)
            host = RangeHost(
                place: place, workers: workers, outbox: outbox, map: map, seed: seed ^ 0x4057,
                consensus: Place(node: place.node, worker: .consensus), door: door)
            host.epoch = LivenessEpoch(node.epoch)
            host.makeMachine = { _ in JournalMachine() }
            if node.epoch > 1 { host.endedEpoch = LivenessEpoch(node.epoch - 1) }
        }
    }

    private unowned let node: SimulatedNode
    package private(set) var workers: [Worker] = []
    let consensus: ConsensusMachine
    private let snapshots: SimulatedSnapshotDoor
    private var step = 0
    private let consensusOutbox = Outbox()
    private var consensusMail: [(from: Place, bytes: [UInt8])] = []
    private let log: SimulatedLogDoor
    private let options: ConsensusOptions
    private var nextTick: Instant

    init(
        node: SimulatedNode, log: EntryLog, recovery: LogRecovery,
        states: [AppliedState], workers count: Int, seed: UInt64
    ) {
        self.node = node
        self.log = SimulatedLogDoor(log)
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
        snapshots = SimulatedSnapshotDoor(stage, seed: seed ^ 0x5A4E)
        self.options = options
        nextTick = node.now + options.tick
        consensus = ConsensusMachine(
            place: Place(node: node.id, worker: .consensus), outbox: consensusOutbox,
            door: self.log, snapshots: snapshots, recovery: recovery,
            awaited: Set(states.map(\.descriptor.id)), options: options)
        let map = RangeMap(homes: states.map(\.descriptor))
        for index in 0..<count {
            let place = Place(node: node.id, worker: WorkerIndex(UInt16(index)))
            var source = SeededRandom(seed: seed ^ UInt64(index) << 32)
            let worker = Worker(
                place, workers: count, map: map, node: node, stage, seed: source.next())
            workers.append(worker)
            for state in states where state.descriptor.leader == place {
                let machine = JournalMachine()
                node.load(state, into: machine)
                worker.host.open(state, machine: machine)
            }
        }
    }

    func deliver(_ flight: SimulatedNetwork.Flight) { post(flight.bytes, flight.from, flight.to) }

    /// News of ranges from another node, for every worker.
    func hear(_ ranges: [RangeDescriptor]) {
        let place = Place(node: node.id, worker: .outside)
        let outbox = Outbox()
        for worker in workers {
            outbox.send(.rangeMap, to: worker.place) { RangeMapMessage.encode(ranges, into: &$0) }
            post(outbox.block(to: worker.place).bytes.array, place, worker.place)
        }
    }

    private func post(_ bytes: [UInt8], _ from: Place, _ to: Place) {
        if to.worker == .consensus {
            consensusMail.append((from, bytes))
        } else if Int(to.worker.rawValue) < workers.count {
            workers[Int(to.worker.rawValue)].mail.append((from, bytes))
        }
    }

    // MARK: Turns

    /// A turn of every loop, but for those that chance leaves out.
    func turn(at step: Int, _ network: SimulatedNetwork, _ random: inout SeededRandom) {
        for worker in workers where !random.chance(percent: 15) {
            turn(worker, step)
            carry(worker.outbox, from: worker.place, step, network)
        }
        if random.chance(percent: 15) { return }
        self.step = step
        turnConsensus()
        carry(consensusOutbox, from: consensus.place, step, network)
    }

    /// The log's thread; throws when the power fails.
    func write(at step: Int) throws(StoreError) {
        try log.work(at: step, latency: node.syncLatency)
    }

    private func turn(_ worker: Worker, _ step: Int) {
        let mail = worker.mail
        worker.mail = []
        for (from, bytes) in mail { receive(bytes, from, worker) }
        worker.door.deliver(to: worker.host, at: step)
        if worker.client.nextDeadline <= node.now {
            worker.client.tick(now: node.now, completions: worker.completions)
        }
        worker.host.layerBytesMax = node.layerBytesMax
        _ = worker.host.turn(now: node.now, wallTime: node.wallTime)
        worker.client.flush(worker.outbox, now: node.now)
    }

    private func receive(_ bytes: [UInt8], _ from: Place, _ worker: Worker) {
        let isWhole = bytes.withUnsafeBytes { block in
            Outbox.forEachFrame(in: block) { kind, body in
                if kind == .recovery, let news = try? RecoveryMessage(body) {
                    worker.recoveryNews.append(news)
                }
                // News of the map goes to both: hosts pass messages on by it.
                if kind == .proposalAnswer || kind == .queryAnswer || kind == .rangeMap {
                    worker.client.receive(
                        kind, body, from: from, now: node.now, completions: worker.completions)
                }
                if kind != .proposalAnswer, kind != .queryAnswer {
                    worker.host.receive(kind, body, from: from, now: node.now)
                }
            }
        }
        precondition(isWhole, "a damaged block")
    }

    private func turnConsensus() {
        let mail = consensusMail
        consensusMail = []
        for (from, bytes) in mail {
            let isWhole = bytes.withUnsafeBytes { block in
                Outbox.forEachFrame(in: block) { consensus.receive($0, $1, from: from) }
            }
            precondition(isWhole, "a damaged block")
        }
        if nextTick <= node.now {
            consensus.tick(wallTime: node.wallTime)
            log.moveTails(by: consensus)
            nextTick = node.now + options.tick
        }
        for batch in log.takeWritten() { consensus.complete(batch) }
        snapshots.work(for: consensus, at: step)
        consensus.endTurn()
    }

    private func carry(
        _ outbox: Outbox, from: Place, _ step: Int, _ network: SimulatedNetwork
    ) {
        for block in outbox.blocks where !block.bytes.isEmpty {
            if block.place.node == node.id {
                post(block.bytes.array, from, block.place)
            } else {
                network.send(block.bytes, from: from, to: block.place, at: step)
            }
            block.bytes.removeAll()
        }
    }

    /// Where this node is with snapshots, its own and others'.
    var snapshotMoments: [SnapshotMoment] {
        consensus.snapshotMoments + workers.flatMap(\.host.snapshotMoments)
    }

    /// Frames that no loop understood: none may be.
    var damagedFrames: UInt64 {
        workers.reduce(consensus.metrics.damagedFrames) {
            $0 + $1.host.damagedFrames + $1.client.damagedFrames
        }
    }
}
