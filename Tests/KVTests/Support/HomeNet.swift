import Base
import KV
import RangeSimulation
import Testing

/// Nodes with three workers, a cluster loop and a disk each, for tests of homes. A test can hold
/// back frames and the work of the state store. One turn is one millisecond.
final class HomeNet {
    struct Frame {
        var from: WorkerAddress
        var to: WorkerAddress
        var kind: MessageKind
        var body: [UInt8]
    }

    final class Worker {
        let sendBuffer = SendBuffer()
        let completions = CompletionList()
        let client: RangeClient
        let host: RangeHost
        let storePort: SimulatedStateStorePort
        /// While true, the state store does nothing for this worker.
        var isStoreHeld = false

        init(_ address: WorkerAddress, _ map: RangeMap, _ node: Node, _ stage: SnapshotStage) {
            let seed = UInt64(address.worker.rawValue) + 1
            storePort = SimulatedStateStorePort(node.store, stage, seed: seed)
            client = RangeClient(address: address, epoch: node.epoch, map: map, seed: seed)
            host = RangeHost(
                address: address, workers: HomeNet.workers, sendBuffer: sendBuffer, map: map,
                seed: seed, consensus: node.address(.consensus), storePort: storePort)
            host.epoch = node.epoch
            host.makeMachine = { _ in JournalMachine() }
        }

        var machine: JournalMachine? {
            var found: JournalMachine?
            host.forEachMachine { found = found ?? $1 as? JournalMachine }
            return found
        }
    }

    /// A node's cluster loop.
    struct Consensus {
        let sendBuffer: SendBuffer
        let log: SynchronousLog
        let snapshots: SimulatedSnapshotPort
        let machine: ConsensusMachine
    }

    final class Node {
        let id: NodeID
        let disk: SimulatedDisk
        let store = MemoryStateStore()
        private(set) var epoch = LivenessEpoch(0)
        private(set) var workers: [Worker] = []
        private(set) var consensus: Consensus?

        init(_ id: NodeID) {
            self.id = id
            disk = SimulatedDisk(seed: id.rawValue)
        }

        var identity: LogIdentity { LogIdentity(cluster: ClusterID(high: 1, low: 2), node: id) }

        func address(_ worker: WorkerIndex) -> WorkerAddress {
            WorkerAddress(node: id, worker: worker)
        }

        /// Starts a new process from the disk.
        func start() throws {
            epoch.rawValue += 1
            let states = HomeAssignment.spread(store.states, on: id, workers: HomeNet.workers)
            let (stage, sendBuffer) = (SnapshotStage(store), SendBuffer())
            let log = try SynchronousLog(disk, as: identity)
            let snapshots = SimulatedSnapshotPort(stage, seed: 1)
            var options = ConsensusOptions()
            options.workers = HomeNet.workers
            options.epoch = epoch
            let machine = ConsensusMachine(
                address: address(.consensus), sendBuffer: sendBuffer, logPort: log,
                snapshots: snapshots, recovery: log.recovery,
                awaited: Set(states.map(\.descriptor.id)), options: options)
            consensus = Consensus(
                sendBuffer: sendBuffer, log: log, snapshots: snapshots, machine: machine)
            let map = RangeMap(homes: states.map(\.descriptor))
            workers = (0..<HomeNet.workers).map {
                Worker(address(WorkerIndex(UInt16($0))), map, self, stage)
            }
            for state in states {
                let machine = JournalMachine()
                store.load(state, into: machine)
                workers.first { $0.host.address == state.descriptor.leader }?.host
                    .open(state, machine: machine)
            }
        }
    }

    static let workers = 3
    static let key: [UInt8] = [0x10, 0x00, 1]

    let nodes: [Node]
    let ranges: [RangeDescriptor]
    /// A frame for which this returns true waits, and so do the later frames on its path.
    var holds: (Frame) -> Bool = { _ in false }
    /// Changes a frame before it is delivered.
    var rewrite: (inout Frame) -> Void = { _ in }
    private(set) var delivered: [Frame] = []
    /// The commands that were acknowledged.
    private(set) var done: [UInt64] = []
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    private var mail: [Frame] = []
    private var step = 0
    private var lastToken: UInt64 = 0

    /// The first `voters` nodes replicate every range. Returns once every range has a leader.
    init(nodes count: Int = 1, voters: Int? = nil, store: StoreKind = .retain, ranges: Int = 1)
        throws
    {
        nodes = (1...count).map { Node(NodeID(UInt64($0))) }
        let members = nodes.prefix(voters ?? count).map(\.id)
        self.ranges = RangeMap.initialRanges(
            store: store, count: ranges, node: members[0], workers: 1
        ).map { range in
            var range = range
            range.voters = members
            return range
        }
        for node in nodes {
            node.store.format(members.contains(node.id) ? self.ranges : [])
            try node.start()
        }
        try #require(run { self.ranges.allSatisfy { leader(of: $0.id) != nil } })
        pass(10)
    }

    var range: RangeID { ranges[0].id }

    /// A worker of the first node.
    subscript(worker: Int) -> Worker { nodes[0].workers[worker] }

    /// The descriptor that the range's leader has.
    func leader(of range: RangeID) -> RangeDescriptor? {
        for worker in nodes.flatMap(\.workers) {
            let led = worker.host.ranges.first { $0.id == range }
            if let led, led.leader == worker.host.address { return led }
        }
        return nil
    }

    /// Appends the next number to the list of `key`, from the last worker of the first node.
    func append(_ key: [UInt8] = HomeNet.key) {
        lastToken += 1
        let token = lastToken
        let refusal = self[2].client.propose(range.store, key: key, token: token, now: now) {
            JournalMachine.append(key, token, at: nil, into: &$0)
        }
        #expect(refusal == nil)
    }

    /// Every number appended so far.
    var appended: [UInt64] { (0..<lastToken).map { $0 + 1 } }

    func send(_ kind: MessageKind, to receiver: WorkerAddress, _ write: (inout ByteWriter) -> Void)
    {
        var body = ByteWriter()
        write(&body)
        mail.append(Frame(from: self[2].host.address, to: receiver, kind: kind, body: body.array))
    }

    /// Kills the first node's process and starts a new one.
    func restart() throws {
        mail = []
        try nodes[0].start()
    }

    func pass(_ turns: Int) { for _ in 0..<turns { turn() } }

    /// Runs turns until `condition` holds. Returns false if it does not hold in time.
    func run(until condition: () -> Bool) -> Bool {
        for _ in 0..<3_000 where !condition() { turn() }
        return condition()
    }

    func turn() {
        step += 1
        now = now + .milliseconds(1)
        let wallTime = WallTime(milliseconds: 1_000_000 + UInt64(step))
        deliverMail()
        for node in nodes {
            for worker in node.workers {
                if !worker.isStoreHeld { worker.storePort.deliver(to: worker.host, at: step) }
                worker.client.tick(now: now, completions: worker.completions)
                _ = worker.host.turn(now: now, wallTime: wallTime)
                worker.client.flush(worker.sendBuffer, now: now)
                worker.completions.forEach { completion, _ in
                    if completion.status == .done { done.append(completion.token) }
                }
                worker.completions.removeAll()
                collect(worker.sendBuffer, from: worker.host.address)
            }
            guard let loop = node.consensus else { continue }
            if step % 10 == 0 { loop.machine.tick(wallTime: wallTime) }
            loop.snapshots.work(for: loop.machine, at: step)
            loop.log.endTurn(of: loop.machine)
            collect(loop.sendBuffer, from: loop.machine.address)
        }
    }

    private func collect(_ sendBuffer: SendBuffer, from sender: WorkerAddress) {
        for block in sendBuffer.blocks where !block.bytes.isEmpty {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                mail.append(Frame(from: sender, to: block.address, kind: kind, body: body.array))
            }
            block.bytes.removeAll()
        }
    }

    private func deliverMail() {
        let frames = mail
        var blocked: Set<[WorkerAddress]> = []
        mail = []
        for var frame in frames {
            if blocked.contains([frame.from, frame.to]) || holds(frame) {
                blocked.insert([frame.from, frame.to])
                mail.append(frame)
                continue
            }
            rewrite(&frame)
            delivered.append(frame)
            deliver(frame)
        }
    }

    private func deliver(_ frame: Frame) {
        guard let node = nodes.first(where: { $0.id == frame.to.node }) else { return }
        let (kind, bytes) = (frame.kind, frame.body)
        if frame.to.worker == .consensus {
            node.consensus?.machine.receive(kind, bytes.span.bytes, from: frame.from)
            return
        }
        let worker = node.workers[Int(frame.to.worker.rawValue)]
        worker.client.receive(
            kind, bytes.span.bytes, from: frame.from, now: now, completions: worker.completions)
        if kind != .proposalResponse, kind != .queryResponse {
            worker.host.receive(kind, bytes.span.bytes, from: frame.from, now: now)
        }
    }
}

extension HomeNet.Frame {
    /// The step of a `homeMove` frame, or nil for any other frame.
    var step: HomeMoveMessage.Step? {
        let bytes = body
        return kind == .homeMove ? (try? HomeMoveMessage(bytes.span.bytes))?.step : nil
    }
}
