import Base
import Cluster
import TestKit

/// One end of a simulated connection.
final class SimEnd {
    let key: LinkKey
    unowned let loop: SimLoop
    weak var other: SimEnd?
    /// `output` holds the bytes that the owner has written and the other end has not read.
    /// `pending` holds the bytes that this end has read and not consumed.
    var output: [UInt8] = []
    var pending: [UInt8] = []
    var inputLimit = 65_536
    var slot: Int32 = -1
    var isPaused = false
    /// Whether `connected` has been reported. Until then only `closed` may be reported.
    var isConnected = false
    /// Once set, nothing more is read or written. `closed` is reported at or after this instant.
    var endsAt: Instant?
    var wasAboveHigh = false
    /// Whether the pending bytes are delivered before the connection closes.
    var deliversPendingBeforeClose = false

    init(key: LinkKey, loop: SimLoop) {
        self.key = key
        self.loop = loop
    }
}

/// A loop of a simulated node. It is both the port and the owner of its links.
final class SimLoop: LinkPort {
    unowned let net: LinkNet
    let node: Int
    let worker: WorkerIndex
    let life: UInt64
    var machine: LinkMachine<SimLoop>!
    var ends: [LinkKey: SimEnd] = [:]
    var mail: [(from: WorkerIndex, bytes: [UInt8])] = []
    var events: [LinkEvent] = []
    let checker: BlockChecker
    static let outputHigh = 20_000

    init(_ net: LinkNet, node: Int, worker: WorkerIndex, life: UInt64) {
        self.net = net
        self.node = node
        self.worker = worker
        self.life = life
        checker = BlockChecker(address: WorkerAddress(node: LinkNet.id(node), worker: worker))
    }

    func dial(_ node: NodeID) -> LinkKey? { net.dial(from: self, to: node) }

    func close(_ connection: LinkKey, afterFlush: Bool) {
        guard let end = ends[connection], end.endsAt == nil else { return }
        if afterFlush, let other = end.other, other.endsAt == nil {
            other.pending += end.output
            other.deliversPendingBeforeClose = true
        }
        end.endsAt = net.now
        end.other?.endsAt = net.now + .milliseconds(Int64(net.random.below(30)))
    }

    func slot(of connection: LinkKey) -> Int32 { ends[connection]?.slot ?? -1 }
    func setSlot(_ connection: LinkKey, _ slot: Int32) { ends[connection]?.slot = slot }
    func setInputLimit(_ connection: LinkKey, _ count: Int) {
        ends[connection]?.inputLimit = count
    }
    func pauseReading(_ connection: LinkKey) { ends[connection]?.isPaused = true }
    func resumeReading(_ connection: LinkKey) { ends[connection]?.isPaused = false }

    func takesOutput(_ connection: LinkKey) -> Bool {
        guard let end = ends[connection] else { return true }
        if end.output.count > Self.outputHigh { end.wasAboveHigh = true }
        return end.output.count <= Self.outputHigh
    }

    func append(_ connection: LinkKey, _ bytes: UnsafeRawBufferPointer) {
        guard let end = ends[connection], end.endsAt == nil, end.isConnected else { return }
        end.output += bytes
    }

    func appendShared(_ connection: LinkKey, _ block: SharedBlock, _ part: Range<Int>) {
        append(connection, UnsafeRawBufferPointer(rebasing: block.bytes[part]))
    }

    func hasLoop(_ worker: WorkerIndex) -> Bool {
        net.loops[node].contains { $0.worker == worker }
    }

    func mail(_ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, to: WorkerIndex) {
        net.loops[node].first { $0.worker == to }?.mail.append((worker, [UInt8](head) + body))
    }

    func mailBacklog(to worker: WorkerIndex) -> Int {
        let loop = net.loops[node].first { $0.worker == worker }
        return loop?.mail.reduce(0) { $0 + ($1.from == self.worker ? $1.bytes.count : 0) } ?? 0
    }

    func deliver(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
        net.blocks += 1
        checker.receive([UInt8](block), from: address)
    }

    func report(_ event: LinkEvent) {
        events.append(event)
        if case .ended(let node, _) = event { checker.ended(node) }
    }
}

/// Simulates nodes with loops and links on one thread, from one seed. Streams arrive in pieces,
/// break and stall. Mail is delayed. Processes die.
final class LinkNet {
    var random: SeededRandom
    var now = Instant(nanoseconds: 1_000_000_000)
    var loops: [[SimLoop]] = []
    var epochs: [UInt64]
    let workers: Int
    let options: LinkOptions
    let cluster = ClusterID(high: 1, low: 2)
    /// The partitioned pairs of nodes, as [source, destination]. Each pair blocks only that
    /// direction.
    var partitions: Set<[Int]> = []
    /// The total number of blocks delivered.
    var blocks = 0
    private var keys: UInt64 = 0

    static func id(_ node: Int) -> NodeID { NodeID(UInt64(node) + 100) }

    init(nodes: Int, workers: Int, seed: Seed, change: (inout LinkOptions) -> Void = { _ in }) {
        random = seed.random()
        self.workers = workers
        var options = LinkOptions()
        options.lazyConfirmBytes = 0
        options.blockBytesMax = 60_000
        options.unconfirmedMax = 200_000
        options.mailBacklogMax = 30_000
        options.heartbeatInterval = .milliseconds(100)
        options.silenceMax = .milliseconds(500)
        options.handshakeTime = .milliseconds(500)
        options.retryMax = .milliseconds(300)
        change(&options)
        self.options = options
        epochs = Array(repeating: 0, count: nodes)
        loops = Array(repeating: [], count: nodes)
        for node in 0..<nodes { start(node) }
    }

    /// Starts a node in a new epoch. Each of its loops knows all other nodes.
    func start(_ node: Int) {
        epochs[node] += 1
        let names = (0..<workers).map { WorkerIndex(UInt16($0)) } + [.consensus]
        loops[node] = names.map { SimLoop(self, node: node, worker: $0, life: epochs[node]) }
        for loop in loops[node] {
            let address = WorkerAddress(node: Self.id(node), worker: loop.worker)
            loop.machine = LinkMachine(
                LinkIdentity(
                    address: address, incarnation: LivenessEpoch(epochs[node]), cluster: cluster),
                port: loop, options: options, seed: random.next(), now: now)
            for other in loops.indices where other != node {
                loop.machine.setPeer(Self.id(other))
            }
        }
    }

    /// Kills a node's process. Its peers notice after a random delay.
    func kill(_ node: Int) {
        for loop in loops[node] {
            for end in loop.ends.values { end.other?.endsAt = later(50) }
        }
        loops[node] = []
    }

    func later(_ milliseconds: Int) -> Instant {
        now + .milliseconds(Int64(random.below(milliseconds + 1)))
    }

    func dial(from loop: SimLoop, to node: NodeID) -> LinkKey? {
        keys += 2
        let ours = SimEnd(key: LinkKey(keys), loop: loop)
        loop.ends[ours.key] = ours
        let target = Int(node.rawValue) - 100
        // Only workers accept connections, because the cluster loop has no listener.
        guard !partitions.contains([loop.node, target]), !loops[target].isEmpty else {
            ours.endsAt = later(100)
            return ours.key
        }
        let ingress = loops[target][random.below(workers)]
        let theirs = SimEnd(key: LinkKey(keys + 1), loop: ingress)
        ingress.ends[theirs.key] = theirs
        (ours.other, theirs.other) = (theirs, ours)
        return ours.key
    }

    /// Breaks a random connection. Each side notices after its own delay, and bytes in flight are
    /// lost.
    func breakOne() {
        let ends = loops.joined().flatMap(\.ends.values).sorted {
            $0.key.rawValue < $1.key.rawValue
        }
        guard !ends.isEmpty else { return }
        let end = ends[random.below(ends.count)]
        end.endsAt = end.endsAt ?? later(20)
        end.other?.endsAt = end.other?.endsAt ?? later(2000)
        end.other?.other = nil
        end.other = nil
    }

    // MARK: Turns

    /// Runs one turn of a loop: delivers some mail and some bytes of each connection, then ends the
    /// turn.
    func turn(_ loop: SimLoop, send: () -> Void = {}) {
        loop.machine.now = now
        for _ in 0..<random.below(loop.mail.count + 1) {
            takeMail(loop)
        }
        for end in loop.ends.values.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            move(end)
        }
        send()
        loop.machine.endTurn()
    }

    /// Mail is ordered only per pair of loops.
    private func takeMail(_ loop: SimLoop) {
        let sender = loop.mail[random.below(loop.mail.count)].from
        guard let index = loop.mail.firstIndex(where: { $0.from == sender }) else { return }
        let bytes = loop.mail.remove(at: index).bytes
        bytes.withUnsafeBytes { loop.machine.takeMail($0) }
    }

    private func move(_ end: SimEnd) {
        let machine = end.loop.machine!
        if let endsAt = end.endsAt, now >= endsAt {
            if end.deliversPendingBeforeClose, end.slot >= 0, end.isConnected {
                _ = end.pending.withUnsafeBytes { machine.received(end.slot, $0) }
            }
            if end.slot >= 0 { machine.closed(end.slot, .broken("cut")) }
            end.loop.ends[end.key] = nil
            return
        }
        guard end.endsAt == nil else { return }
        if !end.isConnected {
            end.isConnected = true
            if end.slot >= 0 { machine.connected(end.slot) } else { machine.accepted(end.key) }
        }
        read(end, machine)
    }

    private func read(_ end: SimEnd, _ machine: LinkMachine<SimLoop>) {
        if let other = end.other, !partitions.contains([other.loop.node, end.loop.node]) {
            let count = random.below(other.output.count + 1)
            end.pending += other.output.prefix(count)
            other.output.removeFirst(count)
            if other.wasAboveHigh, other.output.count < SimLoop.outputHigh / 4 {
                other.wasAboveHigh = false
                if other.slot >= 0, other.endsAt == nil {
                    other.loop.machine.now = now
                    other.loop.machine.outputDrained(other.slot)
                }
            }
        }
        guard !end.isPaused, !end.pending.isEmpty, end.endsAt == nil else { return }
        let consumed = end.pending.withUnsafeBytes { machine.received(end.slot, $0) }
        end.pending.removeFirst(consumed)
    }
}

/// Tracks the blocks that one loop sends to every other loop, and checks those that it receives.
/// Each block must arrive once and in order, for as long as both processes are alive and know each
/// other.
final class BlockChecker {
    /// A sender restarts its numbering when it learns that its peer's epoch has ended.
    struct Sent {
        var round: UInt64 = 1
        var number: UInt64 = 0
    }

    struct Received: Equatable {
        var life: UInt64
        var round: UInt64
        var number: UInt64
        /// This loop was notified that the sender's epoch has ended, so the sender may restart its
        /// numbering.
        var isOver = false
    }

    let address: WorkerAddress
    var rounds: [NodeID: UInt64] = [:]
    var sent: [WorkerAddress: UInt64] = [:]
    var got: [WorkerAddress: Received] = [:]
    var faults: [String] = []
    var bestEffort: Set<[UInt8]> = []

    init(address: WorkerAddress) { self.address = address }

    /// Builds the next block for a worker address.
    func next(to address: WorkerAddress, life: UInt64, count: Int) -> [UInt8] {
        let round = rounds[address.node, default: 1]
        let number = sent[address, default: 0] + 1
        return Self.encode([life, round, number, address.worker.rawValue.asWord], count)
    }

    func took(to address: WorkerAddress) { sent[address, default: 0] += 1 }

    func ended(_ node: NodeID) {
        rounds[node, default: 1] += 1
        for position in sent.keys where position.node == node { sent[position] = nil }
        for position in got.keys where position.node == node { got[position]?.isOver = true }
    }

    static func encode(_ words: [UInt64], _ count: Int) -> [UInt8] {
        var writer = ByteWriter()
        for word in words { writer.append(bigEndian: word) }
        return writer.array + (0..<count).map { UInt8(truncatingIfNeeded: $0 &* 7) }
    }

    func receive(_ block: [UInt8], from sender: WorkerAddress) {
        let words = (0..<4).map { word in
            block[word * 8..<word * 8 + 8].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        }
        let filler = block[32...]
        if !filler.indices.allSatisfy({ filler[$0] == UInt8(truncatingIfNeeded: ($0 - 32) &* 7) }) {
            faults.append("corrupt block from \(sender)")
        }
        if words[3] != address.worker.rawValue.asWord { faults.append("a block for another loop") }
        if words[2] == 0 {
            if !bestEffort.insert(Array(block.prefix(32))).inserted {
                faults.append("duplicate best-effort block")
            }
            return
        }
        let now = Received(life: words[0], round: words[1], number: words[2])
        let last = got[sender]
        if let last, last.life == now.life, last.round == now.round {
            let isNext = now.number == last.number + 1 || last.isOver && now.number == 1
            if !isNext { faults.append("\(sender): \(now) after \(last)") }
        } else {
            let isLater = last.map { ($0.life, $0.round) < (now.life, now.round) } ?? true
            if !isLater || now.number != 1 {
                faults.append("\(sender): \(now) after \(String(describing: last))")
            }
        }
        got[sender] = now
    }
}

extension UInt16 {
    var asWord: UInt64 { UInt64(self) }
}
