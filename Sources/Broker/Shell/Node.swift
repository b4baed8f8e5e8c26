import Base
import Cluster
import Dist
import EventLoops
import Inbox
import KV
import Policy
import Retain
import WebSocket

/// Everything that a node is started with: resolved options, nothing left to decide.
package struct NodeOptions: Sendable {
    /// One listener and what its connections get.
    package struct Listener: Sendable {
        package var name: String
        package var socket: ListenerOptions
        package var tenant: TenantName?
        /// Set on WebSocket listeners.
        package var upgrade: UpgradeOptions?
        /// From accept to the end of CONNECT: PROXY header, handshake and upgrade together.
        package var connectTimeout = Duration.seconds(10)
        package var limits = ListenerLimits()

        package init(
            name: String, socket: ListenerOptions, tenant: TenantName? = nil,
            upgrade: UpgradeOptions? = nil
        ) {
            self.name = name
            self.socket = socket
            self.tenant = tenant
            self.upgrade = upgrade
        }
    }

    package var node = NodeID(1)
    package var epoch = LivenessEpoch(1)
    package var loops = LoopOptions()
    package var listeners: [Listener] = []
    package var tenants = TenantStore()
    package var accounts = TenantAccountTable()
    package var authenticator: any Authenticator = AnonymousAuthenticator(
        allowsRemote: false, rule: TenantRule())
    package var authoriser: (any Authoriser)?
    package var sinks: [any EventSink] = []
    package var limits = NodeLimitStore()
    package var load = NodeLoad()
    /// Bytes of memory that the process holds; nil if that cannot be read now.
    package var measureMemory: @Sendable () -> Int? = { ProcessMemory.resident }
    /// The same with what the kernel holds for its connections.
    package var usedMemory: Int? { measureMemory().map { $0 + load.kernelBytes } }
    /// From the system; keys tables and names what needs chance.
    package var seed: UInt64 = 1
    /// Ranges of each store at the first start.
    package var rangesPerStore = 4
    package var fanOut = FanOutLimits()
    /// A second opinion on what tenants use, beside their settings.
    package var throttler: any Throttler = OpenThrottler()
    /// Where everything is kept that outlives the process; nil to keep it in memory alone. Its node
    /// id and epoch are the node's.
    package var store: NodeStore?
    package var consensus = ConsensusOptions()
    /// Links to the other nodes; nil for a node alone.
    package var cluster: ClusterLinks?
    /// Where and how this node gossips with the others; nil for a node alone.
    package var gossip: GossipOptions?
    /// What it says of itself, and what is known of the others.
    package var itself = PeerDirectory.Node()
    var peerDirectory = PeerDirectory()
    /// For the log: why the node does not serve yet. Called on a loop.
    package var notice: @Sendable (String) -> Void = { _ in }
    /// The others have ended this life of the node. Any loop, perhaps several times.
    package var nodeWasFenced: @Sendable () -> Void = {}
    /// The same after a recovery of ranges.
    package var hasRecovered: @Sendable () -> Void = {}
    /// Others have taken over what this node had in its cluster: it is to end in good order.
    package var hasLeft: @Sendable () -> Void = {}
    /// This node belongs to its cluster no longer. Any loop, perhaps several times.
    package var isRemoved: @Sendable () -> Void = {}
    /// The nodes that found the cluster together, this one among them, and where they listen; this
    /// one alone where the others join later; empty for a node that is to stay alone.
    package var initialMembers: [NodeID: ListenAddress] = [:]
    /// This node's entry in `cluster.nodes`, if that is not the address that it advertises.
    package var listedAs: SeedAddress?
    /// Nodes whose word counts in each range of a new cluster; the others follow.
    package var votersMax = 3
    /// Nodes that have its routes and retained messages; the others ask.
    package var copiesMax = NodeRegistry.usualCopies
    /// Faults of the range hosts, for tests: per cent.
    package var faults: (percent: Int, splitsMax: Int)?
    /// Trie nodes that a range visits for one page of the routes of a topic.
    package var matchVisits = DistLimits.pageVisits
    /// Set by the node.
    var beats: LoopBeats?
    var gate: DrainGate?
    /// For those who ask before the node is there; otherwise it makes its own.
    package var adminGateway: AdminGateway?
    /// $SYS topics; nil for none.
    package var sysTopics: SysTopicOptions?
    var sysPublisher: SysTopicPublisher?
    /// Passed by workers whose ranges are loaded: none works before all have come so far.
    var loaded: Readiness?
    /// Passed by workers whose ranges answer.
    var readiness: Readiness?
    var departure: Departure?
    /// Set if the node knows its cluster and has seeds.
    var search: SeedSearch?

    package init() {}

    /// Other nodes have the same ranges, or may come to have them.
    var isClustered: Bool { cluster != nil || initialMembers.count > 1 }

    var wantedEvents: EventMask {
        sinks.reduce(into: EventMask()) { $0.formUnion($1.wanted) }
    }
}

/// A node: its loops, each with a worker, and the ranges of all stores homed on them.
///
/// Made and stopped by the thread that starts it; everything else happens on the loops.
package final class Node {
    private let group: LoopGroup
    private let store: NodeStore?
    private var hasEnded = false
    /// Name and bound address of each listener, in the order of the options.
    package let listeners: [(name: String, address: ListenerAddress)]
    /// For other threads.
    package let handle: NodeHandle
    /// For those who ask from outside the loops.
    package let adminGateway: AdminGateway
    package var pollerKind: PollerKind { group.pollerKind }
    package var pollerReason: String? { group.pollerReason }

    package init(_ options: NodeOptions) throws(LoopError) {
        var options = options
        options.loops.outputHigh = WorkerLimits.outputHighWatermark
        options.loops.outputLow = WorkerLimits.outputHighWatermark / 4
        let access = AuthDispatcher(
            authenticator: options.authenticator, authoriser: options.authoriser,
            workers: options.loops.workers)
        let seed = options.seed
        let traits = options.listeners.map { WorkerShell.ListenerTraits($0, seed: seed) }
        let beats = LoopBeats(workers: options.loops.workers)
        let gate = DrainGate(workers: options.loops.workers)
        options.beats = beats
        options.gate = gate
        let adminGateway = options.adminGateway ?? AdminGateway()
        options.adminGateway = adminGateway
        if options.isClustered { options.sysTopics?.node = options.node }
        options.sysPublisher = options.sysTopics.map { SysTopicPublisher($0) }
        options.loops.hasClusterLoop = options.store != nil
        options.loops.opensLater = options.store != nil
        let readiness = Readiness(workers: options.loops.workers)
        options.readiness = readiness
        options.loaded = Readiness(workers: options.loops.workers)
        options.peerDirectory[options.node] = options.itself
        options.departure = Departure(workers: options.loops.workers, options.hasLeft)
        let settled = options
        group = try LoopGroup(
            options: options.loops,
            listeners: options.listeners.map(\.socket)
                + (options.cluster.map { [$0.listener] } ?? [])
        ) { loop in
            settled.makeHandler(loop, listeners: traits, access: access)
        }
        options.store?.connect(group.handles)
        access.connect(group.handles)
        gate.connect(group.handles)
        adminGateway.connect(group.handles, node: options.node, workers: options.loops.workers)
        self.adminGateway = adminGateway
        let names = options.listeners.map(\.name) + (options.cluster.map { [$0.name] } ?? [])
        listeners = Array(zip(names, group.addresses)).map { ($0, $1) }
        store = options.store
        handle = NodeHandle(
            handles: group.handles, beats: beats, limits: options.limits, load: options.load,
            sysTopics: options.sysPublisher)
        if store != nil { try open(after: readiness, options) }
        adminGateway.recordListening()
        adminGateway.completeInit()
    }

    /// Lets clients in once the ranges answer.
    private func open(after readiness: Readiness, _ options: NodeOptions) throws(LoopError) {
        if let search = options.search, let plan = options.cluster {
            search.run(plan, until: readiness, waking: group.handles[0], notice: options.notice)
        }
        readiness.wait()
        try group.open()
    }

    /// Waits until the loops have ended, and for what is still to be written.
    package func join() {
        group.join()
        adminGateway.close()
        if !hasEnded { store?.stop() }
        hasEnded = true
    }
}

extension NodeOptions {
    /// Gives a loop whose turns the caller takes itself its worker: for those who measure one
    /// without threads. No listeners' limits, no door; authenticators must answer at once.
    package func attachWorker(to loop: EventLoop) {
        let access = AuthDispatcher(
            authenticator: authenticator, authoriser: authoriser, workers: loops.workers)
        let seed = seed
        loop.attach(
            WorkerShell(
                loop: loop, listeners: listeners.map { WorkerShell.ListenerTraits($0, seed: seed) },
                access: access, options: self))
    }

    /// What runs on a loop: a worker, or consensus on the last one.
    func makeHandler(
        _ loop: EventLoop, listeners: [WorkerShell.ListenerTraits], access: AuthDispatcher
    ) -> any LoopHandler {
        if let store, Int(loop.worker.rawValue) == loops.workers {
            return ConsensusShell(
                loop: loop, node: node, store: store, options: consensus, cluster: cluster,
                gossip: gossipPart)
        }
        return WorkerShell(loop: loop, listeners: listeners, access: access, options: self)
    }

    private var addresses: [WorkerAddress] {
        (0..<loops.workers).map { WorkerAddress(node: node, worker: WorkerIndex(UInt16($0))) }
    }

    /// The ranges of all stores, as a new node begins.
    package static func initialRanges(
        perStore count: Int, node: NodeID, workers: Int, initialMembers: [NodeID] = [],
        votersMax: Int = 3
    ) -> [RangeDescriptor] {
        let ranges = StoreKind.allCases.flatMap {
            RangeMap.initialRanges(store: $0, count: count, node: node, workers: workers)
        }
        guard initialMembers.count > 1 else { return ranges }
        return RangeMap.spread(ranges, over: initialMembers, votersMax: votersMax)
    }

    /// Of a cluster that keeps nothing on disk.
    private var bootstrapStates: [AppliedState]? {
        guard initialMembers.count > 1 else { return nil }
        return Self.initialRanges(
            perStore: rangesPerStore, node: node, workers: loops.workers,
            initialMembers: initialMembers.keys.sorted(), votersMax: votersMax
        ).map { AppliedState($0) }
    }

    /// What the store has of each range, homed in turn on the workers that there are now.
    private func storedStates(_ source: (any RangeSource)?) -> [AppliedState]? {
        guard var states = source?.states ?? bootstrapStates else { return nil }
        states.sort { $0.descriptor.id < $1.descriptor.id }
        for number in states.indices {
            let worker = WorkerIndex(UInt16(number % loops.workers))
            states[number].descriptor.leader = WorkerAddress(node: node, worker: worker)
        }
        return states
    }

    /// A worker with the replicas homed on it; called on its loop's thread. `source` is what the
    /// disk has of them, and `storePort` leads there, if there is one.
    package func makeWorker<Port: WorkerPort>(
        port: Port, index: WorkerIndex, now: Instant, _ wallTime: WallTime,
        source: (any RangeSource)? = nil, storePort: (any StateStorePort)? = nil
    ) -> Worker<Port> {
        let address = WorkerAddress(node: node, worker: index)
        let seed = workerSeed(index)
        let states = storedStates(source)
        let map = RangeMap(
            homes: states?.map(\.descriptor)
                ?? Self.initialRanges(
                    perStore: rangesPerStore, node: node, workers: loops.workers))
        let sendBuffer = SendBuffer()
        let host = makeHost(address, map, sendBuffer, seed, storePort)
        let usage = UsageLedger()
        host.makeMachine = { makeMachine(AppliedState($0), address, seed, usage) }
        for state in states ?? map.all.map({ AppliedState($0) })
        where state.descriptor.leader == address {
            // In memory alone nobody joins: there are no nodes to know of.
            if state.descriptor.id == .system, !isClustered, !host.isReplicated { continue }
            let machine = makeMachine(state, address, seed, usage)
            if host.isReplicated {
                source?.load(state, into: machine)
                host.open(state, machine: machine)
            } else {
                host.add(state.descriptor, machine: machine)
            }
        }
        var options = WorkerOptions(
            address: address, epoch: epoch, seed: seed, tenants: tenants, accounts: accounts,
            wantedEvents: wantedEvents, limits: limits, load: load)
        options.fanOut = fanOut
        options.throttler = throttler
        options.isClustered = isClustered
        options.initialMembers = initialMembers
        options.votersMax = votersMax
        options.copiesMax = copiesMax
        options.peerDirectory = peerDirectory
        return Worker(
            port: port,
            options: options,
            parts: WorkerParts(
                now: now, wallTime: wallTime, sendBuffer: sendBuffer,
                client: RangeClient(address: address, epoch: epoch, map: map, seed: seed),
                host: host, usage: usage))
    }

    /// A stream of its own for each worker. Their seeds must not lie a multiple of the generator's
    /// step apart: the streams would be one, shifted, and name the same ranges and client ids.
    private func workerSeed(_ index: WorkerIndex) -> UInt64 {
        var source = SeededRandom(seed: seed ^ UInt64(index.rawValue) << 32)
        return source.next()
    }

    private func makeHost(
        _ address: WorkerAddress, _ map: RangeMap, _ sendBuffer: SendBuffer, _ seed: UInt64,
        _ storePort: (any StateStorePort)?
    ) -> RangeHost {
        let host = RangeHost(
            address: address, workers: loops.workers, sendBuffer: sendBuffer, map: map, seed: seed,
            fault: faults.map {
                FaultKnob(percent: $0.percent, splitsMax: $0.splitsMax, seed: seed)
            },
            consensus: storePort == nil && initialMembers.count < 2
                ? nil : WorkerAddress(node: node, worker: .consensus),
            storePort: storePort)
        host.epoch = epoch
        host.isClustered = isClustered
        if storePort != nil, epoch.rawValue > 1 {
            host.endedEpoch = LivenessEpoch(epoch.rawValue - 1)
        }
        return host
    }

    private func makeMachine(
        _ state: AppliedState, _ address: WorkerAddress, _ seed: UInt64, _ usage: UsageLedger
    ) -> any RangeMachine {
        let descriptor = state.descriptor
        return switch descriptor.id.store {
        case .dist:
            makeDistMachine(descriptor, seed)
        case .inbox:
            InboxMachine(
                options: InboxMachine.Options(home: address, hashSeed: seed, usage: usage))
        case .retain: RetainMachine(usage: usage)
        // Also of a node that is alone by now: the range's log goes on, and is cut.
        case .system:
            NodeRegistryMachine(loops: addresses + [WorkerAddress(node: node, worker: .consensus)])
        }
    }
    private func makeDistMachine(_ descriptor: RangeDescriptor, _ seed: UInt64) -> DistMachine {
        var options = DistMachineOptions(
            stamp: DistRangeStamp(
                range: descriptor.id, boundaryVersion: descriptor.boundaryVersion),
            startKey: descriptor.bounds.start, workers: addresses, seed: seed)
        options.pageVisits = matchVisits
        return DistMachine(options)
    }
}
