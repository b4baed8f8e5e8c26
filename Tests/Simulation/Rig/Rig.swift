import Base
import Broker
import KV
import Policy
import RangeSimulation

/// What a rig is made of, and what goes wrong in it.
package struct RigOptions: Sendable {
    /// Nodes with as many workers each, which replicate every range.
    package var nodes = 1
    package var workers = 3
    /// Nodes that vote in each range.
    package var votersMax = 3
    /// Loops do as the shell's: a worker has a turn only when something has come or its deadline is
    /// there, and the cluster loop tells its life. Otherwise each has a turn in every step, so that
    /// a test may reach into a worker at any time.
    package var mimicsShell = false
    /// Milliseconds by which the clocks of nodes, from 0, are behind those of the others.
    package var clocksBehind: [Int: UInt64] = [:]
    package var rangesPerStore = 4
    /// Nodes that replicate routes and retained messages.
    package var copiesMax = NodeRegistry.defaultCopies
    /// Per cent of proposals, questions and answers that the range hosts lose, refuse or delay.
    package var hostFaultPercent = 0
    /// Ranges that are cut while the rig runs.
    package var splitsMax = 0
    /// Trie nodes visited for one page of a match; 0 for what a node has.
    package var matchVisits = 0
    /// Per cent of a turn's blocks that wait for a later turn; order between two places holds.
    package var lateMailPercent = 0
    /// Per cent of authentications that are answered in a later turn.
    package var lateResponsePercent = 0
    /// Bytes of changes after which a worker of several nodes writes a checkpoint.
    package var layerBytesMax = RangeLimits.layerBytesMax
    package var tenants = TenantStore()
    /// Without one, everyone is let in under the name that they give.
    package var authenticator: (any Authenticator)?
    /// Without one, everything is allowed.
    package var authoriser: (any Authoriser)?
    /// Events are built and kept in `Rig.events`.
    package var keepsEvents = false
    package var limits = NodeLimitStore()
    package var load = NodeLoad()
    package var fanOut = FanOutLimits()
    /// Without one, the settings alone limit tenants.
    package var throttler: (any Throttler)?

    package init() {}

    /// Whether two workers, by number, belong to one node.
    func isSameNode(_ left: Int, _ right: Int) -> Bool { left / workers == right / workers }
}

/// The workers of a node, or of several, on one thread: time, order of turns and of mail come from
/// a seed.
///
/// The seed of the simulator. Every step is one turn of every worker in a random order: mail, then
/// input of its connections in a random order and cut at random places, then the end of the turn.
/// Frames between two places keep their order, as the shell's do.
package final class Rig {
    /// A connection by worker and key.
    package struct Link: Hashable, Sendable {
        package let worker: Int
        package let key: ConnectionKey
    }

    /// The way from one node to another, both from 0.
    struct Direction: Hashable {
        var from: Int
        var to: Int
    }

    /// What the rig knows of a node beside its loops.
    private struct NodeState {
        var lives = 0
        /// Neither dead nor paused.
        var isRunning = true
        var isServing = false
        /// The step in which it was last out of somebody's reach.
        var apartAt: Int?
        /// Milliseconds by which its wall clock is ahead.
        var clockLead: Int64 = 0
        /// What its loops go by, once the wall clock has been set under them.
        var clock: SteadyClock?
    }

    package private(set) var rigWorkers: [RigWorker] = []
    package private(set) var now = Instant(nanoseconds: 1_000_000_000)
    package private(set) var wallTime = WallTime(milliseconds: 1_700_000_000_000)
    package var random: SeededRandom
    package let options: RigOptions
    /// What the tenants use.
    package let accounts: TenantAccountTable
    /// Mail on its way, by receiver.
    private let mail: [RigMailbox]
    private var nodes: [NodeState]
    /// The node of each loop.
    private let loopNodes: [Int]
    /// Whether mail waits, by sending and receiving loop.
    private var cuts: [Bool]
    /// Kept for their memory: orders of workers, of senders and of connections.
    private var order: [Int] = []
    private var senders: [Int] = []
    private var connections: [RigPort.Connection] = []
    /// Of several nodes: their disks, and their cluster loops, whose mail stands behind that of all
    /// workers.
    private var disks: [RigDisk] = []
    private var consensus: [RigConsensus] = []
    /// What each node is started with.
    private var settings = NodeOptions()
    /// Nodes, from 0, whose process has ended.
    package private(set) var dead: Set<Int> = [] { didSet { recordFaults() } }
    /// Processes that have ended.
    package private(set) var deaths = 0
    /// Checkpoints of processes that have been followed by others.
    private(set) var earlierCheckpoints = 0
    /// What it took several nodes to be ready.
    package private(set) var startedAfter = Duration.zero
    private var nextKey: UInt64 = 1
    /// Something moved in this step, so the next one is a millisecond later.
    private var isMoving = false
    private var steps = 0
    /// Blocks that were made to wait.
    package private(set) var lateBlocks = 0
    /// Changes whenever a range's leader does.
    package var leaderChanges: UInt64 { rigWorkers.reduce(0) { $0 &+ $1.worker.host.homeChanges } }
    /// Workers whose mail, in both directions, waits: their ranges are out of reach.
    package var isolated: Set<Int> = [] { didSet { recordFaults() } }
    /// Nodes, from 0, that no other hears and that hear nobody.
    package var cutOff: Set<Int> = [] { didSet { recordFaults() } }
    /// Ways on which mail waits.
    var severed: Set<Direction> = [] { didSet { recordFaults() } }
    /// Nodes whose process stands still.
    var paused: Set<Int> = [] { didSet { recordFaults() } }
    /// How long mail takes between a node and any other.
    var latencies: [Int: Duration] = [:]
    /// When the last block of a slow link arrives.
    private var slowUntil = Instant.zero
    /// Workers whose links to a life that begins are late: they know of it by the roster alone.
    package var lateLinks: Set<Int> = []
    /// Steps until a node that is within reach again must know of what it missed.
    private static let learningSteps = 3_000
    /// What the workers reported, where that is kept.
    package private(set) var events: [EventRecord] = []
    /// Covers client output, closes, mail, admin responses and events so far.
    private var runningDigest = SimulationDigest()

    package init(seed: UInt64, _ options: RigOptions = RigOptions()) {
        random = SeededRandom(seed: seed)
        self.options = options
        let loops = options.nodes * options.workers + (options.nodes > 1 ? options.nodes : 0)
        mail = (0..<loops).map { _ in RigMailbox(loops: loops) }
        cuts = Array(repeating: false, count: loops * loops)
        let numbers = 0..<options.nodes
        loopNodes = numbers.flatMap { repeatElement($0, count: options.workers) } + numbers
        nodes = numbers.map { NodeState(clockLead: -Int64(options.clocksBehind[$0] ?? 0)) }
        var node = NodeOptions()
        node.votersMax = options.votersMax
        node.loops.workers = options.workers
        node.rangesPerStore = options.rangesPerStore
        node.copiesMax = options.copiesMax
        node.seed = seed
        node.tenants = options.tenants
        if options.keepsEvents { node.sinks = [CountingEventSink()] }
        node.limits = options.limits
        node.load = options.load
        node.fanOut = options.fanOut
        if options.matchVisits > 0 { node.matchVisits = options.matchVisits }
        if let throttler = options.throttler { node.throttler = throttler }
        accounts = node.accounts
        if options.hostFaultPercent > 0 {
            node.faults = (options.hostFaultPercent, options.splitsMax)
        }
        settings = node
        if options.nodes > 1 { beginCluster() } else { beginAlone() }
    }

    private func beginAlone() {
        for index in 0..<options.workers {
            let port = RigPort(random: SeededRandom(seed: random.next()), options)
            let worker = settings.makeWorker(
                port: port, index: WorkerIndex(UInt16(index)), now: now, wallTime)
            rigWorkers.append(RigWorker(worker: worker, port: port))
        }
    }

    private static func address(of id: NodeID) -> ListenAddress {
        .ip(.v4Loopback, port: UInt16(truncatingIfNeeded: id.rawValue))
    }

    private func beginCluster() {
        let ids = (1...options.nodes).map { NodeID(UInt64($0)) }
        for id in ids { settings.initialMembers[id] = Self.address(of: id) }
        let ranges = NodeOptions.initialRanges(
            perStore: options.rangesPerStore, node: ids[0], workers: options.workers,
            initialMembers: ids,
            votersMax: options.votersMax)
        for (index, id) in ids.enumerated() {
            disks.append(RigDisk(id, ranges, seed: random.next()))
            start(index)
        }
        // A node takes clients when it is ready.
        let isReady = run(20_000) { rigWorkers.allSatisfy { $0.worker.isReady } }
        precondition(isReady, "the cluster did not become ready")
        startedAfter = now - Instant(nanoseconds: 1_000_000_000)
    }

    // MARK: Lives of nodes

    /// Begins a life of a node, from what is on its disk.
    private func start(_ node: Int) {
        let disk = disks[node]
        let stage = SnapshotStage(disk.store)
        let loop = RigConsensus(disk, stage, options, seed: random.next(), now: now)
        nodes[node].clock = nil
        settings.node = disk.node
        settings.epoch = disk.epoch
        // What is addressed to a connection of an earlier life must not find one of this.
        settings.seed = random.next()
        let workers = (0..<options.workers).map { index in
            let port = RigPort(random: SeededRandom(seed: random.next()), options)
            let storePort = SimulatedStateStorePort(disk.store, stage, seed: random.next())
            let worker = settings.makeWorker(
                port: port, index: WorkerIndex(UInt16(index)), now: now, wallTime(of: node),
                source: disk, storePort: storePort)
            worker.host.layerBytesMax = options.layerBytesMax
            return RigWorker(worker: worker, port: port, storePort: storePort)
        }
        if node < consensus.count {
            consensus[node] = loop
            for rigWorker in rigWorkers[self.workers(of: node)] {
                earlierCheckpoints += Int(rigWorker.worker.host.metrics.checkpoints)
            }
            rigWorkers.replaceSubrange(self.workers(of: node), with: workers)
        } else {
            consensus.append(loop)
            rigWorkers += workers
        }
        openLinks(of: node)
    }

    /// Links lead to a new process, and from it.
    private func openLinks(of node: Int) {
        for index in rigWorkers.indices where !lateLinks.contains(index) {
            let own = self.node(of: index)
            let peers =
                own == node ? disks.indices.filter { $0 != node && !dead.contains($0) } : [node]
            let worker = rigWorkers[index].worker
            if options.mimicsShell { beginTurn(index) }
            for peer in peers {
                worker.peerChanged(disks[peer].node, to: disks[peer].epoch)
                if options.mimicsShell { worker.sendNodeRegistry(to: disks[peer].node) }
            }
        }
    }

    private func workers(of node: Int) -> Range<Int> {
        node * options.workers..<(node + 1) * options.workers
    }

    func id(of node: Int) -> NodeID { disks[node].node }

    /// A node with an empty disk and a new id knocks, to take the place of a dead one. It starts
    /// once all others would take its links: true then.
    func replace(_ node: Int) -> Bool {
        let id = NodeID(id(of: node).rawValue + UInt64(options.nodes))
        let unaware = rigWorkers.indices.filter {
            !dead.contains(self.node(of: $0)) && rigWorkers[$0].worker.host.nodeRegistry[id] == nil
        }
        if let asked = unaware.randomElement(using: &random) {
            beginTurn(asked)
            rigWorkers[asked].worker.nodeRequestedJoin(id, from: Self.address(of: id))
            return false
        }
        settings.initialMembers[id] = Self.address(of: id)
        disks[node] = RigDisk(id, [], seed: random.next())
        revive(node)
        return true
    }

    /// A node gives away what it leads, before its process ends.
    func beginShutdown(_ node: Int) {
        consensus[node].beginShutdown()
        isMoving = true
    }

    /// The process of a node ends at this moment; with its power what was not synced is lost.
    package func kill(_ node: Int, losesPower: Bool) {
        deaths += 1
        dead.insert(node)
        nodes[node].isServing = false
        for index in rigWorkers.indices where self.node(of: index) == node {
            rigWorkers[index].port.die()
        }
        if losesPower { disks[node].losePower() }
    }

    /// How often a worker's node has begun anew: what it was asked before, it no longer knows.
    package func life(of worker: Int) -> Int { nodes[node(of: worker)].lives }

    /// Whether the process that a connection was made to still runs.
    package func isAlive(_ link: Link, in life: Int) -> Bool {
        !dead.contains(node(of: link.worker)) && self.life(of: link.worker) == life
    }

    /// Its next life begins; what was sent to the last one never arrives.
    package func revive(_ node: Int) {
        nodes[node].lives += 1
        for loop in mail.indices where self.node(of: loop) == node {
            for other in mail.indices {
                mail[loop].drop(from: other)
                mail[other].drop(from: loop)
            }
        }
        start(node)
        dead.remove(node)
        isMoving = true
    }

    /// Nodes that the others have given up begin anew, as their processes would. Returns them.
    @discardableResult
    package func reviveEnded() -> [Int] {
        var ended: [Int] = []
        for node in consensus.indices where nodes[node].isRunning {
            guard workers(of: node).contains(where: { rigWorkers[$0].port.isNodeFenced }) else {
                continue
            }
            kill(node, losesPower: false)
            revive(node)
            ended.append(node)
        }
        return ended
    }

    /// Whether a node takes clients: from the moment on at which it was ready first.
    package func isServing(_ node: Int) -> Bool {
        if consensus.isEmpty { return true }
        guard nodes[node].isRunning else { return false }
        if !nodes[node].isServing {
            nodes[node].isServing = workers(of: node).allSatisfy { rigWorkers[$0].worker.isReady }
        }
        return nodes[node].isServing
    }

    /// Where the mail of a place is kept; nil if its node was replaced, or has not started yet.
    private func index(of address: WorkerAddress) -> Int? {
        let node = (Int(address.node.rawValue) - 1) % nodes.count
        guard disks.isEmpty || disks[node].node == address.node else { return nil }
        return address.worker == .consensus
            ? rigWorkers.count + node : node * options.workers + Int(address.worker.rawValue)
    }

    /// Fills the tables that every step reads.
    private func recordFaults() {
        for node in nodes.indices {
            nodes[node].isRunning = !dead.contains(node) && !paused.contains(node)
        }
        for sender in mail.indices {
            for receiver in mail.indices {
                let (from, to) = (node(of: sender), node(of: receiver))
                cuts[sender * mail.count + receiver] =
                    isolated.contains(sender) || isolated.contains(receiver)
                    || from != to && (cutOff.contains(from) || cutOff.contains(to))
                    || severed.contains(Direction(from: from, to: to))
            }
        }
    }

    /// Whether something that a node has sent, or was about to, is being held up.
    var isHoldingMail: Bool {
        !cutOff.isEmpty || !severed.isEmpty || !paused.isEmpty || now < slowUntil
    }

    // MARK: Clients' side

    /// Opens a connection to a worker; nil if the worker does not take it.
    package func connect(to worker: Int) -> Link? {
        guard isServing(node(of: worker)) else { return nil }
        let rigWorker = rigWorkers[worker]
        let key = ConnectionKey(nextKey)
        nextKey += 1
        rigWorker.port.open(key)
        beginTurn(worker)
        let slot = rigWorker.worker.accepted(
            key, listener: 0,
            peer: PeerName(
                address: .v4Loopback, port: UInt16(truncatingIfNeeded: key.rawValue),
                listener: "rig", tenant: nil))
        guard slot >= 0 else {
            rigWorker.port.remove(key)
            return nil
        }
        rigWorker.port[key]?.slot = slot
        isMoving = true
        return Link(worker: worker, key: key)
    }

    package func send(_ link: Link, _ bytes: [UInt8]) {
        rigWorkers[link.worker].port[link.key]?.input += bytes
        isMoving = true
    }

    package func take(_ link: Link) -> [UInt8] {
        let output = rigWorkers[link.worker].port.takeOutput(link.key)
        if !output.isEmpty {
            runningDigest.add(.clientOutput, step: steps, source: link.key.rawValue, output)
        }
        return output
    }

    /// The hash of the run so far, including each node's log writes and each worker's metrics.
    package var digest: SimulationDigest {
        var digest = runningDigest
        for disk in disks { digest.add(.log, step: steps, source: disk.writeChecksum) }
        for (index, rigWorker) in rigWorkers.enumerated() {
            withUnsafeBytes(of: rigWorker.worker.metrics) {
                digest.add(.metrics, step: steps, source: UInt64(index), $0)
            }
        }
        return digest
    }

    /// From now on so many per cent of what ranges are asked is lost, refused or late.
    package func setHostFaults(percent: Int) {
        for rigWorker in rigWorkers {
            rigWorker.worker.host.fault =
                percent == 0
                ? nil : FaultKnob(percent: percent, splitsMax: 0, seed: random.next())
        }
    }

    /// The client ends the connection, or loses it.
    package func cut(_ link: Link) {
        rigWorkers[link.worker].port[link.key]?.isLost = true
        isMoving = true
    }

    /// The connection breaks.
    package func fail(_ link: Link, _ cause: String) {
        let connection = rigWorkers[link.worker].port[link.key]
        connection?.isLost = true
        connection?.loss = .failed(cause)
        isMoving = true
    }

    /// Still there, as far as the server is concerned.
    package func isOpen(_ link: Link) -> Bool {
        guard let connection = rigWorkers[link.worker].port[link.key] else { return false }
        return !connection.isClosing && !connection.isLost
    }

    /// Whether the others have given a connection's node up, and it may not know yet.
    package func isBehind(_ link: Link) -> Bool {
        let node = node(of: link.worker)
        guard let apartAt = nodes[node].apartAt, steps < apartAt + Self.learningSteps else {
            return false
        }
        return rigWorkers.contains { rigWorker in
            rigWorker.worker.host.nodeRegistry[id(of: node)].map { $0.ended >= disks[node].epoch }
                ?? false
        }
    }

    /// Closed, and everything it said has been taken.
    package func isGone(_ link: Link) -> Bool {
        guard let connection = rigWorkers[link.worker].port[link.key] else { return true }
        return connection.isLost || connection.isClosing && connection.output.isEmpty
    }

    /// The server has nothing of it any more.
    package func isForgotten(_ link: Link) -> Bool { rigWorkers[link.worker].port[link.key] == nil }

    /// Blocks of frames on their way between two workers.
    package func blocks(from sender: Int, to receiver: Int) -> [[UInt8]] {
        mail[receiver].lanes[sender].waiting
    }

    // MARK: Time

    /// One turn of every worker.
    package func step() {
        advance()
        for node in cutOff { nodes[node].apartAt = steps }
        for node in paused { nodes[node].apartAt = steps }
        for way in severed { (nodes[way.from].apartAt, nodes[way.to].apartAt) = (steps, steps) }
        order.removeAll(keepingCapacity: true)
        order += rigWorkers.indices
        order.shuffle(using: &random)
        for index in order where nodes[node(of: index)].isRunning && isAwake(index) { turn(index) }
        for index in consensus.indices where nodes[index].isRunning { turnConsensus(index) }
        steps += 1
    }

    /// Steps until `condition` holds; false if it does not within `limit` steps.
    package func run(_ limit: Int = 2_000, until condition: () -> Bool) -> Bool {
        for _ in 0..<limit {
            if condition() { return true }
            step()
        }
        return condition()
    }

    package func skip(_ span: Duration) {
        now = now + span
        wallTime.milliseconds += UInt64(max(0, span.nanoseconds)) / 1_000_000
        isMoving = true
    }

    /// Somebody sets a node's wall clock.
    package func setClock(of node: Int, byMilliseconds jump: Int64) {
        let time = wallTime(of: node)
        nodes[node].clock = SteadyClock(now: now, wallTime: time)
        nodes[node].clockLead += jump
    }

    /// The longest time that a block has taken over a slow link.
    private(set) var slowestLink = Duration.zero

    /// Whether some node's wall clock is behind another's.
    var areClocksApart: Bool { nodes.contains { $0.clockLead != nodes[0].clockLead } }

    /// The time of a node's loops.
    private func wallTime(of node: Int) -> WallTime {
        let shown = WallTime(
            milliseconds: UInt64(Int64(wallTime.milliseconds) + nodes[node].clockLead))
        return nodes[node].clock?.time(at: now) { shown } ?? shown
    }

    private func advance() {
        var next = now + .milliseconds(1)
        if !isMoving, slowUntil <= now {
            let alive = rigWorkers.indices.filter { nodes[node(of: $0)].isRunning }
            let loops = consensus.indices.filter { nodes[$0].isRunning }
            let deadlines =
                alive.map { rigWorkers[$0].deadline } + loops.map { consensus[$0].nextDeadline }
            let earliest = deadlines.min() ?? next
            // In steps, so that what a test waits for does not lie far behind it.
            next = max(next, min(earliest, now + .milliseconds(250)))
        }
        let milliseconds = (next.nanoseconds(since: now) + 999_999) / 1_000_000
        wallTime.milliseconds += milliseconds
        // A poller waits for whole milliseconds.
        now = options.mimicsShell ? now + .milliseconds(milliseconds) : next
        isMoving = false
    }

    // MARK: A turn

    /// Something is about to be handed to a worker; its turn ends in the next step at the latest.
    func beginTurn(_ index: Int) {
        let rigWorker = rigWorkers[index]
        rigWorker.wakesAt = .zero
        rigWorker.worker.beginTurn(now: now, wallTime: wallTime(of: node(of: index)))
    }

    private func isAwake(_ index: Int) -> Bool {
        !options.mimicsShell || rigWorkers[index].wakesAt <= now || hasMail(index)
            || rigWorkers[index].port.isReadyToPoll
    }

    private func hasMail(_ loop: Int) -> Bool {
        let box = mail[loop]
        return box.senders.contains { !isCut($0, loop) && box.lanes[$0].due <= now }
    }

    private func turn(_ index: Int) {
        let rigWorker = rigWorkers[index]
        beginTurn(index)
        deliverMail(index)
        for query in rigWorker.port.takeQueries() {
            rigWorker.worker.completeAuthentication(token: query.token, query.result)
        }
        for response in rigWorker.port.takeVerdicts() {
            rigWorker.worker.completeAuthorization(token: response.token, response.verdict)
        }
        for connection in rigWorker.port.connections
        where !options.mimicsShell || connection.isReadyToPoll {
            connections.append(connection)
        }
        connections.shuffle(using: &random)
        for connection in connections { handle(connection, of: rigWorker) }
        connections.removeAll(keepingCapacity: true)
        rigWorker.storePort?.deliver(to: rigWorker.worker.host, at: steps)
        if rigWorker.worker.endTurn() {
            isMoving = true
        } else {
            rigWorker.wakesAt = rigWorker.deadline
        }
        observe(rigWorker, index)
        carry(rigWorker.worker.sendBuffer, from: rigWorker.worker.address, index)
    }

    /// Collects the events and admin responses of a worker's turn.
    private func observe(_ rigWorker: RigWorker, _ index: Int) {
        for (ticket, response) in rigWorker.port.adminResponses[rigWorker.observedResponseCount...]
        {
            runningDigest.add(.adminResponse, step: steps, source: ticket, response)
        }
        rigWorker.observedResponseCount = rigWorker.port.adminResponses.count
        guard options.keepsEvents else { return }
        for record in rigWorker.worker.takeEvents() {
            runningDigest.add(record, step: steps, source: UInt64(index))
            events.append(record)
        }
    }

    private func turnConsensus(_ index: Int) {
        let own = rigWorkers.count + index
        let (loop, box) = (consensus[index], mail[own])
        guard !options.mimicsShell || loop.nextDeadline <= now || hasMail(own) else { return }
        for sender in box.senders where !isCut(sender, own) {
            let lane = box.lanes[sender]
            while lane.due <= now { lane.takeFirst { loop.receive($0, from: $1) } }
        }
        box.settle()
        loop.endTurn(now: now, wallTime: wallTime(of: index))
        carry(loop.sendBuffer, from: loop.address, own)
    }

    private func isCut(_ sender: Int, _ receiver: Int) -> Bool {
        cuts[sender * mail.count + receiver]
    }

    private func node(of loop: Int) -> Int { loopNodes[loop] }

    private func deliverMail(_ index: Int) {
        let (worker, box) = (rigWorkers[index].worker, mail[index])
        senders.removeAll(keepingCapacity: true)
        senders += box.senders
        senders.shuffle(using: &random)
        for sender in senders where !isCut(sender, index) {
            let lane = box.lanes[sender]
            while lane.due <= now {
                if random.chance(percent: options.lateMailPercent) {
                    lateBlocks += 1
                    isMoving = true
                    break
                }
                lane.takeFirst { worker.mail($0, from: $1) }
            }
        }
        box.settle()
    }

    private func handle(_ connection: RigPort.Connection, of address: RigWorker) {
        let key = connection.key
        if connection.isLost {
            address.port.remove(key)
            address.worker.closed(connection.slot, connection.loss)
        } else if connection.isClosing {
            // Gone for the worker once the client has had what was written before.
            if connection.output.isEmpty {
                address.port.remove(key)
                address.worker.closed(connection.slot, .byUs)
                runningDigest.add(.close, step: steps, source: key.rawValue)
            }
        } else {
            if connection.wasFull, connection.output.isEmpty {
                connection.wasFull = false
                address.worker.outputDrained(connection.slot)
            }
            hand(connection, to: address)
        }
    }

    /// Hands input over, often not all of it at once: packets come in pieces.
    private func hand(_ connection: RigPort.Connection, to rigWorker: RigWorker) {
        guard !connection.isPaused, !connection.input.isEmpty else { return }
        isMoving = true
        let isCut = random.chance(percent: 20)
        let count = isCut ? 1 + random.below(connection.input.count) : connection.input.count
        var piece = Array(connection.input[..<count])
        let consumed = piece.withUnsafeMutableBytes {
            rigWorker.worker.receive(connection.slot, $0)
        }
        connection.input.removeFirst(min(consumed, connection.input.count))
        if count - consumed > connection.inputLimit { connection.isLost = true }
    }

    private func carry(_ sendBuffer: SendBuffer, from address: WorkerAddress, _ sender: Int) {
        guard sendBuffer.mayHaveMail || !options.mimicsShell else { return }
        for block in sendBuffer.blocks where !block.bytes.isEmpty {
            if let receiver = index(of: block.address) {
                let route = UInt64(sender * mail.count + receiver)
                runningDigest.add(.mail, step: steps, source: route, block.bytes.bytes)
                let due = arrival(from: node(of: sender), at: node(of: receiver))
                mail[receiver].append(block.bytes.bytes, by: sender, from: address, due: due)
            }
            block.bytes.removeAll()
            isMoving = true
        }
        sendBuffer.settled()
    }

    private func arrival(from sender: Int, at receiver: Int) -> Instant {
        guard !latencies.isEmpty, sender != receiver,
            let latency = latencies[sender] ?? latencies[receiver]
        else { return .zero }
        slowUntil = max(slowUntil, now + latency)
        slowestLink = max(slowestLink, latency)
        return now + latency
    }
}

/// One worker of a rig and its outside.
package final class RigWorker {
    package let worker: Worker<RigPort>
    package let port: RigPort
    /// To the node's state store, if it has a disk.
    let storePort: SimulatedStateStorePort?
    /// The deadline that its last turn has left.
    fileprivate var wakesAt = Instant.zero
    /// The number of the port's admin responses that the digest covers.
    fileprivate var observedResponseCount = 0

    init(worker: Worker<RigPort>, port: RigPort, storePort: SimulatedStateStorePort? = nil) {
        self.worker = worker
        self.port = port
        self.storePort = storePort
    }

    fileprivate var deadline: Instant { storePort?.isIdle == false ? .zero : worker.nextDeadline }
}
