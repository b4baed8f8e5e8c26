import Base
import Broker
import Cluster
import KV
import NodeRuntime
import Policy
import RangeSimulation

/// Runs the workers of one or more nodes on a single thread. Time, the order of turns and the order
/// of mail are derived from a seed.
///
/// This is the core of the simulator. In each step, every worker takes one turn, in random order. A
/// turn delivers mail, then the input of the worker's connections (in random order, split at random
/// offsets), and then runs the end-of-turn work. Frames between two workers stay in order, as in
/// the real shell. Between nodes they travel through `RigLinks`.
package final class Rig {
    /// The rig's state of a node, apart from its loops.
    private struct NodeState {
        var restarts = 0
        /// The versions of the release that `install` has put on the node.
        var versions: VersionRange?
        /// Neither dead nor paused.
        var isRunning = true
        var isServing = false
        /// The last step in which the node was paused or affected by a partition.
        var lastUnreachableStep: Int?
        /// How far the node's wall clock is ahead, in milliseconds.
        var clockLead: Int64 = 0
        /// Whether the kernel calls it synchronized.
        var isClockSynchronized = false
        /// The active version when the node last stopped.
        var lastVersion = ClusterVersion.legacy
        /// The clock of the node's current process, and the number of its machine's boots.
        var clock: NodeClock?
        var boots: UInt64 = 1
        var bootedAt = Instant.zero
        /// The view of the node's current process.
        var configuration = ConfigurationStore()
    }

    package private(set) var rigWorkers: [RigWorker] = []
    package private(set) var now = Instant(nanoseconds: 1_000_000_000)
    package var wallTime: WallTime { NodeClock.time(at: now, origin: 1_699_999_999_000) }
    package var random: SeededRandom
    package let options: RigOptions
    /// Nil unless the options name roles.
    package let roles: RigRoles?
    let monitor: RigMonitor?
    let services: RigServices?
    /// Told of each failure code and disconnect that a `RigClient` sees.
    var observeRefusal: ((Refusal) -> Void)?
    /// Told of each publish that has succeeded, with the topic that it has in the broker.
    var observeAcceptance: ((RigClient, RigClient.Sending, String) -> Void)?
    /// The tenants that have had such a `RigClient`, which can lose messages with its connection.
    var tenantsWithCleanSubscribers: Set<TenantName> = []
    var tenantsWithWills: Set<TenantName> = []
    /// Only the tenants that have traits are listed.
    var traits: [TenantName: Set<Trait>] = [:]
    /// Told of all that a `RigClient` publishes and receives.
    var deliveryChecker: DeliveryChecker?
    /// Whether a `TurnStamp` has its revision, which takes a lock in every turn.
    var stampsRevisions = false
    /// The node whose loop has last begun a turn.
    private(set) var runningNode = 0
    /// Limits an idle step, so that time does not run far past the condition that a test waits for.
    package var idleStepMax = Duration.milliseconds(250)
    /// The tenants' resource usage, unless each process has its own.
    package let accounts: TenantAccountTable
    /// The mail in flight, by receiving loop.
    let mail: [RigMailbox]
    /// The links of each loop. Nil on a single node.
    private(set) var links: [RigLinks?]
    private var nodes: [NodeState]
    /// The node of each loop.
    private let loopNodes: [Int]
    /// Whether the network is down, for each pair of sending and receiving loop.
    private var cuts: [Bool]
    /// Scratch arrays for the shuffled workers, senders and connections, reused to avoid
    /// allocations.
    private var order: [Int] = []
    private var senders: [Int] = []
    private var connections: [RigPort.Connection] = []
    /// The disks and cluster loops of a multi-node rig. In `mail`, the cluster loops come after all
    /// workers.
    private(set) var disks: [RigDisk] = []
    private(set) var consensus: [RigConsensus] = []
    /// The options with which each node is started.
    private var settings = NodeOptions()
    /// The indices, from 0, of the nodes whose process is not running.
    package private(set) var dead: Set<Int> = [] { didSet { recordFaults() } }
    /// The number of processes that were killed.
    package private(set) var deaths = 0
    /// The counters of the workers that a restart has replaced.
    private(set) var earlierTotals: [EventTotals] = []
    /// The time that a multi-node rig took to become ready.
    package private(set) var startedAfter = Duration.zero
    private var nextKey: UInt64 = 1
    /// Whether any work was done in this step. If so, the next step is only one millisecond later.
    var isMoving = false
    private(set) var steps = 0
    /// The number of mail blocks that were delayed.
    package private(set) var lateBlocks = 0
    /// A counter that changes whenever the leader of a range changes.
    package var leaderChanges: UInt64 { rigWorkers.reduce(0) { $0 &+ $1.worker.host.homeChanges } }
    /// The workers whose mail is blocked in both directions, which makes their ranges unreachable.
    package var isolated: Set<Int> = []
    /// The indices, from 0, of the nodes that are partitioned from all other nodes.
    package var cutOff: Set<Int> = [] { didSet { recordFaults() } }
    /// The directions in which mail is blocked.
    package var severed: Set<Direction> = [] { didSet { recordFaults() } }
    /// The nodes whose process is suspended.
    package var paused: Set<Int> = [] { didSet { recordFaults() } }
    /// The latency of mail between a node and any other node.
    var latencies: [Int: Duration] = [:]
    /// The link over which one node's cluster loop receives, if it is thin.
    var thinLink: ThinLink?
    /// The bytes a second on each connection between a node's workers and those of other nodes.
    package var workerBandwidths: [Int: Int] = [:]
    private(set) var restoreCount = 0
    /// When the last block of a slow link arrives.
    private var slowUntil = Instant.zero
    /// The workers that are not told when a link opens. They learn of a newly started process only
    /// from the node registry.
    package var lateLinks: Set<Int> = []
    /// The number of steps within which a node must learn what it missed, once it is reachable
    /// again.
    private static let learningSteps = 3_000
    /// The events that the workers reported, if `keepsEvents` is set.
    package private(set) var events: [EventRecord] = []
    /// Covers client output, closes, mail, admin responses and events so far.
    private var runningDigest = SimulationDigest()

    package init(seed: UInt64, _ options: RigOptions = RigOptions()) {
        random = SeededRandom(seed: seed)
        self.options = options
        roles = options.roles.isEmpty ? nil : RigRoles(options.roles)
        monitor = options.measuresDisks ? RigMonitor() : nil
        services = options.runsServices ? RigServices(nodes: options.nodes, seed: ~seed) : nil
        let hasDisks = options.nodes > 1 || options.hasDisk
        let loops = options.nodes * options.workers + (hasDisks ? options.nodes : 0)
        mail = (0..<loops).map { _ in RigMailbox(loops: loops) }
        links = Array(repeating: nil, count: loops)
        cuts = Array(repeating: false, count: loops * loops)
        let numbers = 0..<options.nodes
        loopNodes = numbers.flatMap { repeatElement($0, count: options.workers) } + numbers
        nodes = numbers.map { NodeState(clockLead: -Int64(options.clocksBehind[$0] ?? 0)) }
        var node = NodeOptions()
        node.votersMax = options.votersMax
        node.loops.workers = options.workers
        node.rangesPerStore = options.rangesPerStore
        node.copiesMax = options.copiesMax
        node.consensus = options.consensus
        node.seed = seed
        node.tenants = options.tenants
        if options.keepsEvents { node.sinks = [CountingEventSink()] }
        node.limits = options.limits
        node.load = options.load
        node.fanOut = options.fanOut
        node.direct = options.direct
        node.wakeUps.isAutomatic = options.pacesWrites
        node.wakeUps.isAlwaysBusy = options.pacesWrites
        node.balancer = options.balancer
        node.verifyInterval = options.verifyInterval
        if options.matchVisits > 0 { node.matchVisits = options.matchVisits }
        if let throttler = options.throttler { node.throttler = throttler }
        accounts = node.accounts
        if options.hostFaultPercent > 0 {
            node.faults = (options.hostFaultPercent, options.splitsMax)
        }
        settings = node
        if hasDisks { beginCluster() } else { beginAlone() }
    }

    private func beginAlone() {
        settings.routePatches = BroadcastLog(members: options.workers)
        for index in 0..<options.workers {
            let port = RigPort(random: SeededRandom(seed: random.next()), options)
            let worker = settings.makeWorker(
                port: port, index: WorkerIndex(UInt16(index)), now: now, wallTime)
            rigWorkers.append(RigWorker(worker: worker, port: port))
        }
    }

    private func beginCluster() {
        let ids = (1...(roles?.storing.count ?? options.nodes)).map { NodeID(UInt64($0)) }
        for id in ids { settings.initialMembers[id] = Self.address(of: id) }
        let ranges = NodeOptions.initialRanges(
            perStore: settings.rangeCounts, node: ids[0], workers: options.workers,
            initialMembers: ids,
            votersMax: options.votersMax)
        for (index, id) in ids.enumerated() {
            disks.append(RigDisk(id, ranges, seed: random.next()))
            start(index)
        }
        for index in ids.count..<options.nodes {
            disks.append(RigDisk(NodeID(UInt64(index + 1)), [], seed: 0))
            dead.insert(index)
            start(index)
            services?.stop(index)
            revive(index)
        }
        // A node accepts clients only when it is ready.
        let isReady = run(20_000) { rigWorkers.allSatisfy { $0.worker.isReady } }
        precondition(isReady, "the cluster did not become ready")
        startedAfter = now - Instant(nanoseconds: 1_000_000_000)
    }

    // MARK: Node lifecycle

    /// Starts a node's process from its disk, in a new epoch.
    private func start(_ node: Int) {
        let disk = disks[node]
        let stage = SnapshotStage(disk.store)
        nodes[node].clock = resumeClock(of: node)
        settings.consensus.clock = nodes[node].clock
        settings.consensus.isFront = roles?.configured[node] == .front
        let loop = RigConsensus(
            disk, stage, options, settings.consensus, seed: random.next(), now: now)
        if options.runsServices { settings.tenants = TenantStore(options.tenants.snapshot) }
        nodes[node].configuration = ConfigurationStore(tenants: settings.tenants)
        settings.configurationStore = nodes[node].configuration
        let isFront = settings.consensus.isFront
        if let process = monitor?.start(node, as: disk.node, isFront: isFront, options) {
            (settings.load, settings.peerDirectory) = (process.load, process.peers)
            settings.accounts = process.accounts
        }
        loop.sendBuffer.large = settings.load.large
        settings.node = disk.node
        settings.epoch = disk.epoch
        settings.role = roles?.configured[node] ?? .full
        if !options.zones.isEmpty { settings.zone = options.zones[node % options.zones.count] }
        settings.versions =
            nodes[node].versions ?? (options.versions.isEmpty ? nil : options.versions[node])
        // Use a new seed, so that a message for a connection of an earlier epoch matches no
        // connection of this one.
        settings.seed = random.next()
        settings.routePatches = BroadcastLog(members: options.workers)
        let workers = (0..<options.workers).map { index in
            let port = RigPort(random: SeededRandom(seed: random.next()), options)
            let storePort = SimulatedStateStorePort(disk.store, stage, seed: random.next())
            storePort.logDisk = disk.disk
            let worker = settings.makeWorker(
                port: port, index: WorkerIndex(UInt16(index)), now: now, wallTime(of: node),
                source: disk, storePort: storePort)
            worker.sendBuffer.buffers = loop.sendBuffer.buffers
            worker.host.layerBytesMax = options.layerBytesMax
            return RigWorker(worker: worker, port: port, storePort: storePort)
        }
        if node < consensus.count {
            consensus[node] = loop
            for rigWorker in rigWorkers[self.workers(of: node)] {
                earlierTotals.append(rigWorker.worker.eventTotals)
            }
            rigWorkers.replaceSubrange(self.workers(of: node), with: workers)
        } else {
            consensus.append(loop)
            rigWorkers += workers
        }
        if options.nodes > 1 { openLinks(of: node) }
        services?.start(node, of: self, clock: nodes[node].clock)
    }

    /// A process knows the nodes that store data from its disk or from its seeds.
    private func openLinks(of node: Int) {
        for loop in workers(of: node) + [clusterLoop(of: node)] {
            let worker = isWorker(loop) ? rigWorkers[loop] : nil
            let own = RigLinks(
                self, loop: loop, worker?.worker.address ?? consensus[node].address,
                disks[node].epoch, versions: settings.versions ?? .supported, seed: random.next())
            for (id, address) in settings.initialMembers.sorted(by: { $0.key < $1.key }) {
                own.setPeer(id, at: address)
            }
            links[loop] = own
            if let host = worker?.worker.host {
                worker?.port.observeRegistry = { [unowned host, weak own] in own?.follow(host) }
            } else {
                consensus[node].links = own
            }
        }
    }

    /// A random worker of a node, or of any node.
    func anyWorker(of node: Int?, _ random: inout SeededRandom) -> Int {
        (node ?? random.below(options.nodes)) * options.workers + random.below(options.workers)
    }

    func workers(of node: Int) -> Range<Int> {
        node * options.workers..<(node + 1) * options.workers
    }

    func isWorker(_ loop: Int) -> Bool { loop < options.nodes * options.workers }

    func clusterLoop(of node: Int) -> Int { options.nodes * options.workers + node }

    func loop(_ worker: WorkerIndex, of node: Int) -> Int {
        worker == .consensus ? clusterLoop(of: node) : node * options.workers + Int(worker.rawValue)
    }

    package func configuration(of node: Int) -> ConfigurationStore { nodes[node].configuration }

    package func id(of node: Int) -> NodeID { disks[node].node }

    /// Asks to join a node with an empty disk and a new ID, to replace a dead node. Starts the new
    /// node and returns true once all other nodes would accept its links.
    func replace(_ node: Int, as newID: NodeID? = nil) -> Bool {
        guard dead.count < options.nodes else { return false }
        let id = newID ?? NodeID(id(of: node).rawValue + UInt64(options.nodes))
        let unaware = rigWorkers.indices.filter {
            !dead.contains(self.node(of: $0)) && rigWorkers[$0].worker.host.nodeRegistry[id] == nil
        }
        if let asked = unaware.randomElement(using: &random) {
            beginTurn(asked)
            rigWorkers[asked].worker.nodeRequestedJoin(.storing(id), from: Self.address(of: id))
            return false
        }
        settings.initialMembers[id] = Self.address(of: id)
        restart(node, emptyAs: FrontAdmission(node: id, epoch: LivenessEpoch(1)))
        return true
    }

    /// Starts a graceful shutdown, in which the node transfers its leaderships.
    package func beginShutdown(_ node: Int) {
        consensus[node].beginShutdown()
        isMoving = true
    }

    /// Kills a node's process immediately. If `losesPower` is true, unsynced writes are lost.
    package func kill(_ node: Int, losesPower: Bool) {
        deaths += 1
        if let clock = nodes[node].clock, clock.isSynchronized || options.nodes == 1 {
            let reading = clockReading(of: node)
            let own = NodeClock(
                clock.clusterTime(at: now), at: reading.now, confirmed: clock.confirmedTime)
            disks[node].clockRecord = ClockRecord(own, reading)
            nodes[node].lastVersion =
                rigWorkers[workers(of: node)].first?.worker.sendBuffer.versions.active ?? .legacy
        }
        roles?.recordExit(of: node)
        services?.stop(node)
        dead.insert(node)
        nodes[node].isServing = false
        for index in rigWorkers.indices where self.node(of: index) == node {
            rigWorkers[index].port.die()
        }
        for loop in links.indices where self.node(of: loop) == node {
            links[loop]?.die(losesPower: losesPower)
        }
        if losesPower { disks[node].losePower() }
    }

    /// The number of restarts of a worker's node. A restarted node has forgotten all earlier
    /// requests.
    package func restartCount(of worker: Int) -> Int { nodes[node(of: worker)].restarts }

    /// Whether the process that accepted the connection is still running.
    package func isAlive(_ link: Link, in restartCount: Int) -> Bool {
        !dead.contains(node(of: link.worker)) && self.restartCount(of: link.worker) == restartCount
    }

    /// Restarts a node. A front node stays dead until it has been admitted.
    package func revive(_ node: Int) { if roles?.beginJoin(of: node) != true { restart(node) } }

    /// Drops the mail that the loops of the node's earlier process have not read.
    func restart(_ node: Int, emptyAs new: FrontAdmission? = nil) {
        if let new {
            disks[node] = RigDisk(new.node, [], seed: random.next(), firstEpoch: new.epoch.rawValue)
        }
        nodes[node].restarts += 1
        for loop in mail.indices where self.node(of: loop) == node {
            mail.indices.forEach(mail[loop].drop)
        }
        start(node)
        dead.remove(node)
        isMoving = true
    }

    /// Gives the only node, which must be dead, a new identity and a disk that is restored from its
    /// last checkpoint.
    func restore() throws(StoreError) {
        let time = nodes[0].clock?.clusterTime(at: now) ?? wallTime
        let backup = RigBackup(disks[0], version: nodes[0].lastVersion, time: time)
        let id = NodeID(id(of: 0).rawValue + 1)
        restoreCount += 1
        disks[0] = RigDisk(id, [], seed: random.next())
        disks[0].clockRecord = ClockRecord(restoring: backup.position.time, at: wallTime(of: 0))
        settings.initialMembers = [id: Self.address(of: id)]
        let ranges = NodeOptions.initialRanges(perStore: settings.rangeCounts, node: id, workers: 1)
        let loader = StateLoader(disks[0].store)
        try loader.finish(backup.load(ranges, with: loader, seed: random.next()))
    }

    /// Installs another release on a node. It takes effect at the node's next start.
    package func install(_ versions: VersionRange, on node: Int) { nodes[node].versions = versions }

    /// Restarts the nodes that the cluster has fenced, as their real processes would. Returns those
    /// nodes.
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

    /// Whether a node accepts clients, which it does from the moment it first becomes ready.
    package func isServing(_ node: Int) -> Bool {
        if consensus.isEmpty { return true }
        guard nodes[node].isRunning else { return false }
        if !nodes[node].isServing {
            nodes[node].isServing =
                workers(of: node).allSatisfy { rigWorkers[$0].worker.isReady }
                && (services == nil || nodes[node].configuration.isCurrent)
        }
        return nodes[node].isServing
    }

    /// The index of an address in `mail`, or nil if its node was replaced or has not started yet.
    func index(of address: WorkerAddress) -> Int? {
        var node = (Int(address.node.rawValue) - 1) % nodes.count
        if roles != nil {
            node = disks.indices.first { id(of: $0) == address.node && !dead.contains($0) } ?? node
        }
        guard disks.isEmpty || disks[node].node == address.node else { return nil }
        return loop(address.worker, of: node)
    }

    /// Recomputes the fault tables that every step reads.
    private func recordFaults() {
        for node in nodes.indices {
            nodes[node].isRunning = !dead.contains(node) && !paused.contains(node)
        }
        for sender in mail.indices {
            for receiver in mail.indices {
                let (from, to) = (node(of: sender), node(of: receiver))
                cuts[sender * mail.count + receiver] =
                    from != to && (cutOff.contains(from) || cutOff.contains(to))
                    || severed.contains(Direction(from: from, to: to))
            }
        }
    }

    /// Whether a fault is holding up mail that a node has sent or is about to send.
    var isHoldingMail: Bool {
        !cutOff.isEmpty || !severed.isEmpty || !paused.isEmpty || now < slowUntil
    }

    // MARK: Client side

    /// Opens a connection to a worker. Returns nil if the worker does not accept it.
    package func connect(to worker: Int) -> Link? {
        let worker = roles?.worker(forClientOf: worker, workers: options.workers) ?? worker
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

    package func take(_ link: Link, limit: Int = .max) -> [UInt8] {
        let output = rigWorkers[link.worker].port.takeOutput(link.key, limit: limit)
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
            digest.add(rigWorker.worker.metrics, step: steps, source: UInt64(index))
        }
        return digest
    }

    /// Makes the range hosts drop, reject or delay this percentage of requests from now on.
    package func setHostFaults(percent: Int) {
        for rigWorker in rigWorkers {
            rigWorker.worker.host.fault =
                percent == 0
                ? nil : FaultKnob(percent: percent, splitsMax: 0, seed: random.next())
        }
    }

    /// Closes the connection from the client's side, as if the client had closed or lost it.
    package func cut(_ link: Link) {
        rigWorkers[link.worker].port[link.key]?.isLost = true
        isMoving = true
    }

    /// Breaks the connection with an error.
    package func fail(_ link: Link, _ cause: String) {
        let connection = rigWorkers[link.worker].port[link.key]
        connection?.isLost = true
        connection?.loss = .failed(cause)
        isMoving = true
    }

    /// Whether the connection is open from the server's point of view.
    package func isOpen(_ link: Link) -> Bool {
        guard let connection = rigWorkers[link.worker].port[link.key] else { return false }
        return !connection.isClosing && !connection.isLost
    }

    /// Whether the cluster has fenced the connection's node, which may not know that yet.
    package func isBehind(_ link: Link) -> Bool {
        let node = node(of: link.worker)
        guard let lastUnreachableStep = nodes[node].lastUnreachableStep,
            steps < lastUnreachableStep + Self.learningSteps
        else {
            return false
        }
        return rigWorkers.contains { rigWorker in
            rigWorker.worker.host.nodeRegistry[id(of: node)].map { $0.ended >= disks[node].epoch }
                ?? false
        }
    }

    /// Whether the connection is closed and the client has read all its output.
    package func isGone(_ link: Link) -> Bool {
        guard let connection = rigWorkers[link.worker].port[link.key] else { return true }
        return connection.isLost || connection.isClosing && connection.output.isEmpty
    }

    /// The server's side of a connection, or nil if the server has released it.
    func connection(of link: Link) -> RigPort.Connection? { rigWorkers[link.worker].port[link.key] }

    /// Whether the server has released the connection.
    package func isForgotten(_ link: Link) -> Bool { rigWorkers[link.worker].port[link.key] == nil }

    /// The blocks of frames in flight between two workers.
    package func blocks(from sender: Int, to receiver: Int) -> [[UInt8]] {
        mail[receiver].lanes[sender].waiting
    }

    // MARK: Time

    var milliseconds: Int { Int(now.nanoseconds(since: .zero) / 1_000_000) }

    /// One turn of every worker.
    package func step() {
        advance()
        for node in cutOff { nodes[node].lastUnreachableStep = steps }
        for node in paused { nodes[node].lastUnreachableStep = steps }
        for way in severed {
            (nodes[way.from].lastUnreachableStep, nodes[way.to].lastUnreachableStep) = (
                steps, steps
            )
        }
        order.removeAll(keepingCapacity: true)
        order += rigWorkers.indices
        order.shuffle(using: &random)
        for index in order where nodes[node(of: index)].isRunning && isAwake(index) { turn(index) }
        for index in consensus.indices where nodes[index].isRunning { turnConsensus(index) }
        steps += 1
        roles?.act(self)
        monitor?.act(self)
        if services?.act(self) == true { isMoving = true }
    }

    /// Steps until `condition` holds. Returns false if it does not hold within `limit` steps.
    package func run(_ limit: Int = 2_000, until condition: () -> Bool) -> Bool {
        for _ in 0..<limit {
            if condition() { return true }
            step()
        }
        return condition()
    }

    package func skip(_ span: Duration) {
        now = now + span
        isMoving = true
    }

    /// Steps a node's wall clock.
    package func setClock(of node: Int, byMilliseconds jump: Int64) {
        nodes[node].clockLead += jump
    }

    /// Starts a node's time service, without changing its clock.
    package func synchronizeClock(of node: Int) { nodes[node].isClockSynchronized = true }

    /// The longest time that a block has taken over a slow link.
    private(set) var slowestLink = Duration.zero

    /// Whether some node's wall clock is behind another's.
    var areClocksApart: Bool { nodes.contains { $0.clockLead != nodes[0].clockLead } }

    /// The wall time that a node's loops see.
    func wallTime(of node: Int) -> WallTime {
        wallTime.shifted(byMilliseconds: nodes[node].clockLead)
    }

    /// Restarts the machine of a dead node, which resets its boot clock.
    package func reboot(_ node: Int) {
        (nodes[node].boots, nodes[node].bootedAt) = (nodes[node].boots + 1, now)
    }

    private func clockReading(of node: Int) -> ClockRecord.Reading {
        let uptime = Instant(nanoseconds: now.nanoseconds(since: nodes[node].bootedAt))
        return .init(
            boot: nodes[node].boots, now: uptime, wallTime: wallTime(of: node),
            isSynchronized: nodes[node].isClockSynchronized)
    }

    /// All loops share the rig's `now`, so the node's clock is moved from its uptime to that.
    private func resumeClock(of node: Int) -> NodeClock {
        let reading = clockReading(of: node)
        let trust = ClockRecord.Trust(isAlone: options.nodes == 1)
        guard let clock = disks[node].clockRecord?.resume(at: reading, trust: trust) else {
            return NodeClock(reading.wallTime, at: now)
        }
        return NodeClock(
            clock.steadyTime(at: reading.now), at: now, confirmed: clock.confirmedTime,
            claim: clock.claim)
    }

    private func advance() {
        var next = now + .milliseconds(1)
        if !isMoving, slowUntil <= now {
            var earliest = Instant.distantFuture
            for (index, one) in rigWorkers.enumerated() where nodes[node(of: index)].isRunning {
                earliest = min(earliest, options.mimicsShell ? one.wakesAt : one.deadline)
            }
            for (index, loop) in consensus.enumerated() where nodes[index].isRunning {
                earliest = min(earliest, loop.nextDeadline)
            }
            for case let own? in links where nodes[node(of: own.loop)].isRunning {
                earliest = min(earliest, own.hasInput ? now : own.machine.nextDeadline)
            }
            next = max(next, min(earliest, now + idleStepMax))
        }
        let milliseconds = (next.nanoseconds(since: now) + 999_999) / 1_000_000
        // A poller waits for whole milliseconds.
        now = options.mimicsShell ? now + .milliseconds(milliseconds) : next
        isMoving = false
    }

    // MARK: A turn

    /// Starts a worker's turn before the rig passes it input. The turn ends in the next step at the
    /// latest.
    func beginTurn(_ index: Int) {
        let rigWorker = rigWorkers[index]
        runningNode = node(of: index)
        rigWorker.wakesAt = .zero
        links[index]?.machine.now = now
        if deliveryChecker != nil, rigWorker.port.turn?.time != milliseconds {
            let revision = stampsRevisions ? configuration(of: runningNode).snapshot.revision : 0
            rigWorker.port.turn = TurnStamp(time: milliseconds, revision: revision)
        }
        rigWorker.worker.beginTurn(now: now, wallTime: wallTime(of: node(of: index)))
    }

    private func isAwake(_ index: Int) -> Bool {
        !options.mimicsShell || rigWorkers[index].wakesAt <= now || hasMail(index)
            || rigWorkers[index].port.isReadyToPoll
    }

    private func hasMail(_ loop: Int) -> Bool {
        let box = mail[loop]
        return box.senders.contains { !isCut($0, loop) && box.lanes[$0].due <= now }
            || links[loop]?.isReady == true
    }

    private func turn(_ index: Int) {
        let rigWorker = rigWorkers[index]
        beginTurn(index)
        deliverMail(index)
        links[index]?.poll()
        for envelope in exchange(&rigWorker.port.requests, with: []) {
            envelope.withUnsafeBytes { rigWorker.worker.receiveOutside($0) }
        }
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
        if options.pacesWrites, rigWorker.worker.isWakeUpReviewDue {
            _ = rigWorker.worker.reviewWakeUps(isCarried: false)
        }
        observe(rigWorker, index)
        carry(rigWorker.worker.sendBuffer, from: rigWorker.worker.address, index)
    }

    /// Collects the events and admin responses of a worker's turn.
    private func observe(_ rigWorker: RigWorker, _ index: Int) {
        for one in rigWorker.port.adminResponses[rigWorker.observedResponseCount...] {
            runningDigest.add(
                adminResponse: one.response, one.value, step: steps, ticket: one.ticket)
        }
        rigWorker.observedResponseCount = rigWorker.port.adminResponses.count
        for (ticket, response) in rigWorker.port.takeServiceResponses() {
            runningDigest.add(serviceResponse: response, step: steps, ticket: ticket)
        }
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
        runningNode = index
        links[own]?.poll()
        for sender in box.senders where !isCut(sender, own) {
            let lane = box.lanes[sender]
            while lane.due <= now {
                lane.takeFirst { block, from, _ in loop.receive(block, from: from) }
            }
        }
        box.settle()
        loop.endTurn(now: now, wallTime: wallTime(of: index))
        carry(loop.sendBuffer, from: loop.address, own)
    }

    func isSevered(_ sender: Int, _ receiver: Int) -> Bool { cuts[sender * mail.count + receiver] }

    func isCut(_ sender: Int, _ receiver: Int) -> Bool {
        isSevered(sender, receiver)
            || !isolated.isEmpty && (isolated.contains(sender) || isolated.contains(receiver))
    }

    func node(of loop: Int) -> Int { loopNodes[loop] }

    /// Draws whether what has arrived for a loop is left for a later turn.
    func delaysBlock() -> Bool {
        guard random.chance(percent: options.lateMailPercent) else { return false }
        lateBlocks += 1
        isMoving = true
        return true
    }

    private func deliverMail(_ index: Int) {
        let (worker, box) = (rigWorkers[index].worker, mail[index])
        senders.removeAll(keepingCapacity: true)
        senders += box.senders
        senders.shuffle(using: &random)
        for sender in senders where !isCut(sender, index) {
            let lane = box.lanes[sender]
            while lane.due <= now, !delaysBlock() {
                lane.takeFirst { worker.mail($0, from: $1, in: $2) }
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
            // The worker sees the close once the client has read the remaining output.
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

    /// Passes input to the worker, often only in part, so that packets arrive fragmented.
    private func hand(_ connection: RigPort.Connection, to rigWorker: RigWorker) {
        let unseen = connection.input.count - connection.heldInput
        guard !connection.isPaused, !connection.isReadDelayed, unseen > 0 else {
            return
        }
        isMoving = true
        let isCut = random.chance(percent: 20)
        let count = connection.heldInput + (isCut ? 1 + random.below(unseen) : unseen)
        var piece = Array(connection.input[..<count])
        let consumed = piece.withUnsafeMutableBytes {
            rigWorker.worker.receive(connection.slot, $0)
        }
        connection.input.removeFirst(min(consumed, connection.input.count))
        let isLarge = count > SlowLink.socketBytes && consumed == 0 && !connection.isPaused
        connection.heldInput = isLarge && options.runsServices ? count : 0
        if count - consumed > connection.inputLimit { connection.isLost = true }
    }

    /// A block for which a link has no room stays in the buffer.
    private func carry(_ sendBuffer: SendBuffer, from address: WorkerAddress, _ sender: Int) {
        defer { links[sender]?.machine.endTurn() }
        guard sendBuffer.mayHaveMail || !options.mimicsShell else { return }
        var isSettled = true
        for block in sendBuffer.blocks where !block.bytes.isEmpty {
            let (bytes, receiver) = (block.bytes.bytes, index(of: block.address))
            if block.address.node != address.node {
                let delivery: LinkDelivery = isWorker(sender) ? .reliable : .bestEffort
                if links[sender]?.machine.send(bytes, to: block.address, delivery) == .full {
                    isSettled = false
                    continue
                }
            } else {
                let own = node(of: sender)
                mail[loop(block.address.worker, of: own)]
                    .append(bytes, by: sender, from: address, due: arrival(from: own, at: own))
            }
            let route = UInt64(sender * mail.count + (receiver ?? sender))
            runningDigest.add(.mail, step: steps, source: route, bytes)
            block.bytes.removeAll()
            isMoving = true
        }
        if isSettled { sendBuffer.settled() }
    }

    func arrival(from sender: Int, at receiver: Int) -> Instant {
        if options.mailDelayMilliseconds > 0, latencies.isEmpty, random.chance(percent: 3) {
            return now + .milliseconds(random.below(options.mailDelayMilliseconds))
        }
        guard !latencies.isEmpty, sender != receiver,
            let latency = latencies[sender] ?? latencies[receiver]
        else { return .zero }
        slowUntil = max(slowUntil, now + latency)
        slowestLink = max(slowestLink, latency)
        return now + latency
    }
}
