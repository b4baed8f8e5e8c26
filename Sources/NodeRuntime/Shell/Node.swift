import Base
import Broker
import Cluster
import Dist
import EventLoops
import Inbox
import KV
import NodeAPI
import NodeServices
import NodeSetup
import Policy
import Retain
import WebSocket

/// The fully resolved options with which a node is started.
package struct NodeOptions: Sendable {
    /// One listener and the settings for its connections.
    package struct Listener: Sendable {
        package var name: String
        package var socket: ListenerOptions
        package var tenant: TenantName?
        package var takesUserAsClientID = false
        /// Set on WebSocket listeners.
        package var upgrade: UpgradeOptions?
        /// The time allowed from accept to the end of CONNECT, including the PROXY header, TLS
        /// handshake and WebSocket upgrade.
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
    /// The secrets of TLS session tickets; nil if no listener uses TLS.
    var ticketSecrets: TLSTicketSecrets?
    /// The view that this node's replica of `system` keeps up to date.
    package var configurationStore = ConfigurationStore()
    package var tenants: TenantStore {
        get { configurationStore.tenants }
        set { configurationStore = ConfigurationStore(tenants: newValue) }
    }
    package var accounts = TenantAccountTable()
    package var authenticator: any Authenticator = AnonymousAuthenticator(
        allowsRemote: false, rule: TenantRule())
    package var authoriser: (any Authoriser)?
    package var sinks: [any EventSink] = []
    package var platformEvents = PlatformEventHub()
    var eventPublisher: EventTopicPublisher?
    package var limits = NodeLimitStore()
    package var load = NodeLoad()
    /// Returns the process's memory use in bytes, or nil if it cannot be read now.
    package var measureMemory: @Sendable () -> Int? = { ProcessMemory.resident }
    /// The process's memory use plus the kernel's memory for its connections.
    package var usedMemory: Int? { measureMemory().map { $0 + load.kernelBytes } }
    /// A random seed from the operating system. It keys the hash tables and generates random IDs.
    package var seed: UInt64 = 1
    /// The number of ranges per store at the first start.
    package var rangeCounts = RangeCounts(each: 4)
    package var fanOut = FanOutLimits()
    package var direct = DirectLimits()
    package var wakeUps = WakeUpOptions()
    /// The balancer and its `SplitPolicy`. Nil also stops the measuring and reporting of load.
    package var balancer: BalancerOptions? = BalancerOptions()
    /// An additional check on tenants' resource use, on top of the limits in their settings.
    package var throttler: any Throttler = OpenThrottler()
    /// The durable storage, or nil to keep everything in memory. The node takes its ID and epoch
    /// from it.
    package var store: NodeStore?
    package var consensus = ConsensusOptions()
    /// The links to the other nodes; nil for a standalone node.
    package var cluster: ClusterLinks?
    /// The gossip settings; nil for a standalone node.
    package var gossip: GossipOptions?
    /// The keys of `cluster` and `gossip`; nil if they have none.
    var keyring: ClusterKeyring?
    /// This node's own metadata. `peerDirectory` holds what is known about the other nodes.
    package var itself = PeerDirectory.Node()
    package var peerDirectory = PeerDirectory()
    /// Logs why the node is not serving yet. Called on a loop.
    package var notice: @Sendable (String) -> Void = { _ in }
    /// Logs the findings of `MachineWatch`. Called on a loop.
    package var log: @Sendable (EventLevel, String) -> Void = { _, _ in }
    /// Called when the cluster has fenced this node's epoch. May be called on any loop, and more
    /// than once.
    package var nodeWasFenced: @Sendable () -> Void = {}
    /// Called instead of `nodeWasFenced` after a range recovery.
    package var hasRecovered: @Sendable () -> Void = {}
    /// Called on any thread when the node must start again, under a new identity or epoch.
    package var mustRejoin: @Sendable (_ reason: String) -> Void = { _ in }
    /// Restarts the process at once. Called on any thread. If it is nil, a damaged state store ends
    /// the process instead, and a node with a stuck loop stays unfit.
    package var restartProcess: (@Sendable (_ reason: String) -> Void)?
    /// Called when other files may be written to the data directory, before the node waits for its
    /// cluster. With storage in memory, the directory may not exist.
    package var directoryIsReady: @Sendable () -> Void = {}
    /// How often each range is verified. Zero disables the schedule.
    package var verifyInterval = Duration.zero
    /// Called when other nodes have taken over this node's replicas, so that it can shut down
    /// gracefully.
    package var hasLeft: @Sendable () -> Void = {}
    /// Called when this node has been removed from its cluster. May be called on any loop, and more
    /// than once.
    package var isRemoved: @Sendable () -> Void = {}
    /// The initial members that bootstrap the cluster together, including this node, with their
    /// listen addresses. Contains only this node if the others join later. Empty for a standalone
    /// node.
    package var initialMembers: [NodeID: ListenAddress] = [:]
    /// This node's entry in `cluster.nodes`, if that is not the address that it advertises.
    package var listedAs: SeedAddress?
    /// The number of voters per range in a new cluster. Further replicas are learners.
    package var votersMax = 3
    /// The number of nodes that replicate the cluster's routes and retained messages. The other
    /// nodes query them.
    package var copiesMax = NodeRegistry.defaultCopies
    /// The configured role. A node may have to hand over its replicas before it is a front node.
    package var role = NodeRole.full
    /// This node's failure domain, or empty.
    package var zone = ""
    /// The name by which operators know this node.
    package var name = ""
    /// The cluster versions that this node registers. If nil, the cluster has no active version.
    package var versions: VersionRange?
    /// Fault injection in the range hosts, for tests. The rate is in percent.
    package var faults: (percent: Int, splitsMax: Int)?
    /// The number of trie nodes that a range visits for one page of a topic's routes.
    package var matchVisits = DistLimits.pageVisits
    /// Carries route changes to the workers. Each start needs a new one, with a member per worker.
    package var routePatches = BroadcastLog(members: 1)
    /// Set by the node.
    var beats: LoopHeartbeats?
    var clusterLoopMeter = ThreadMeter()
    var gate: DrainGate?
    /// Set this to accept admin requests before the node exists. If nil, the node creates its own.
    package var adminGateway: AdminGateway?
    /// The options of the $SYS topics; nil disables them.
    package var sysTopics: SysTopicOptions?
    var sysPublisher: SysTopicPublisher?
    /// A barrier that each worker passes once its ranges are loaded. No worker starts working
    /// before all have passed.
    var loaded: Readiness?
    /// A barrier that each worker passes once its ranges respond.
    var readiness: Readiness?
    var departure: Departure?
    /// Set if the node knows its cluster and has seeds.
    var search: SeedSearch?

    package init() {}

    /// Whether other nodes replicate this node's ranges, or may do so later.
    var isClustered: Bool { cluster != nil || initialMembers.count > 1 }

    var wantedEvents: EventMask {
        sinks.reduce(into: EventMask()) { $0.formUnion($1.wanted) }
    }
}

/// A node: its loops, each with a worker, and the ranges of all stores homed on them.
///
/// Created and stopped by the thread that starts it. Everything else happens on the loops.
package final class Node {
    private let group: LoopGroup
    private let store: NodeStore?
    private var hasEnded = false
    /// Name and bound address of each listener, in the order of the options.
    package let listeners: [(name: String, address: ListenerAddress)]
    /// The handle through which other threads control the node.
    package let handle: NodeHandle
    /// Accepts admin requests from outside the loops.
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
        let beats = LoopHeartbeats(workers: options.loops.workers)
        let gate = DrainGate(workers: options.loops.workers)
        options.routePatches = BroadcastLog(members: options.loops.workers)
        let meter = ThreadMeter()
        options.clusterLoopMeter = meter
        options.balancer?.measureClusterLoop = { meter.thousandths }
        options.beats = beats
        options.gate = gate
        let adminGateway = options.adminGateway ?? AdminGateway()
        options.adminGateway = adminGateway
        options.consensus.clock =
            options.store?.memory.clock ?? NodeClock(Clocks.wall, at: Clocks.boot)
        adminGateway.clock = options.consensus.clock
        if options.isClustered { options.sysTopics?.node = options.node }
        options.sysPublisher = options.sysTopics.map { SysTopicPublisher($0) }
        options.platformEvents.start(node: options.node, seed: seed)
        options.eventPublisher = EventTopicPublisher(
            options.platformEvents, adminGateway, notice: options.notice)
        options.loops.hasClusterLoop = options.store != nil
        // Heartbeats and votes must not wait for a worker's turn.
        options.loops.carriesClusterLoop = options.cluster == nil && options.gossipPart == nil
        options.consensus.workers = options.loops.workers
        options.loops.opensLater = options.store != nil
        let readiness = Readiness(workers: options.loops.workers)
        options.readiness = readiness
        options.loaded = Readiness(workers: options.loops.workers)
        options.peerDirectory[options.node] = options.itself
        options.departure = Departure(workers: options.loops.workers, options.hasLeft)
        ProcessMemory.keepLargeBlocks(within: options.limits.current.memory)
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
        beats.connect(group.handles)
        options.configurationStore.connect { [handles = group.handles] in
            for handle in handles { _ = handle.post([]) }
        }
        options.configurationStore.connect(options.limits, options.load)
        // The configuration may have become current before it could wake the loops.
        if options.store != nil { for handle in group.handles { _ = handle.post([]) } }
        adminGateway.connect(
            group.handles, node: options.node, workers: options.loops.workers,
            options.configurationStore, queuedBytes: { [load = options.load] in load.queuedBytes })
        self.adminGateway = adminGateway
        let names = options.listeners.map(\.name) + (options.cluster.map { [$0.name] } ?? [])
        listeners = Array(zip(names, group.addresses)).map { ($0, $1) }
        store = options.store
        handle = NodeHandle(
            handles: group.handles, beats: beats, limits: options.limits, load: options.load,
            sysTopics: options.sysPublisher)
        if store != nil { try open(after: readiness, options) }
        adminGateway.markListening()
        adminGateway.completeInit()
    }

    /// Returns once the ranges respond and clients are accepted. A node that a broken link keeps
    /// from serving opens its listeners earlier, to refuse clients with a reason code.
    private func open(after readiness: Readiness, _ options: NodeOptions) throws(LoopError) {
        adminGateway.abandonOnCancellation(readiness)
        func wait(for latch: Latch) throws(LoopError) {
            if let search = options.search, let plan = options.cluster {
                search.run(plan, until: latch, waking: group.handles[0], notice: options.notice)
            }
            latch.wait()
            if options.isStartCancelled { throw .cannotStart(reason: "the start was cancelled") }
        }
        do throws(LoopError) {
            try wait(for: readiness.mayListen)
            try group.open()
            try wait(for: readiness.gate)
        } catch {
            group.stop()
            group.join()
            throw error
        }
    }

    /// Waits until the loops have stopped and pending writes have completed.
    package func join() {
        group.join()
        adminGateway.configuration.connect(wakeLoops: {})
        adminGateway.close()
        if !hasEnded { store?.stop() }
        hasEnded = true
    }
}

extension NodeOptions {
    /// Attaches a worker to a loop whose turns the caller drives, for measuring a loop without
    /// threads. There are no listener limits and no admin requests, and authenticators must respond
    /// synchronously.
    package func attachWorker(to loop: EventLoop) {
        let access = AuthDispatcher(
            authenticator: authenticator, authoriser: authoriser, workers: loops.workers)
        let seed = seed
        loop.attach(
            WorkerShell(
                loop: loop, listeners: listeners.map { WorkerShell.ListenerTraits($0, seed: seed) },
                access: access, options: self))
    }

    /// Creates a loop's handler: a worker, or consensus on the last loop.
    func makeHandler(
        _ loop: EventLoop, listeners: [WorkerShell.ListenerTraits], access: AuthDispatcher
    ) -> any LoopHandler {
        if let store, Int(loop.worker.rawValue) == loops.workers {
            let workers = ConsensusShell.Workers(
                probe: { [beats, readiness] in readiness?.isComplete == true ? beats?.probe() : nil
                },
                restart: restartProcess ?? { _ in })
            return ConsensusShell(
                loop: loop, node: node, store: store, options: consensus, large: load.large,
                meter: clusterLoopMeter,
                workers: workers, cluster: cluster, gossip: gossipPart)
        }
        return WorkerShell(loop: loop, listeners: listeners, access: access, options: self)
    }

    private var addresses: [WorkerAddress] {
        (0..<loops.workers).map { WorkerAddress(node: node, worker: WorkerIndex(UInt16($0))) }
    }

    /// The ranges of all stores with which a new node starts.
    package static func initialRanges(
        perStore counts: RangeCounts, node: NodeID, workers: Int, initialMembers: [NodeID] = [],
        votersMax: Int = 3
    ) -> [RangeDescriptor] {
        let ranges = StoreKind.allCases.flatMap {
            RangeMap.initialRanges(store: $0, count: counts[$0], node: node, workers: workers)
        }
        guard initialMembers.count > 1 else { return ranges }
        return RangeMap.spread(ranges, over: initialMembers, votersMax: votersMax)
    }

    /// The initial range states of a cluster that stores nothing on disk.
    private var bootstrapStates: [AppliedState]? {
        guard initialMembers.count > 1 else { return nil }
        return Self.initialRanges(
            perStore: rangeCounts, node: node, workers: loops.workers,
            initialMembers: initialMembers.keys.sorted(), votersMax: votersMax
        ).map { AppliedState($0) }
    }

    /// The stored state of each range, or its initial state in memory mode, with its home.
    private func startingStates(_ source: (any RangeSource)?) -> [AppliedState] {
        let states =
            source?.states ?? bootstrapStates
            ?? Self.initialRanges(perStore: rangeCounts, node: node, workers: loops.workers)
            .map { AppliedState($0) }
        return HomeAssignment.spread(states, on: node, workers: loops.workers)
    }

    /// Creates a worker with the replicas homed on it. Called on the worker's loop thread. `source`
    /// provides their state from disk, and `adminGateway` gives access to the state store, if there
    /// is one.
    package func makeWorker(
        port: any WorkerPort, index: WorkerIndex, now: Instant, _ wallTime: WallTime,
        source: (any RangeSource)? = nil, storePort: (any StateStorePort)? = nil
    ) -> Worker {
        let address = WorkerAddress(node: node, worker: index)
        let seed = workerSeed(index)
        let states = startingStates(source)
        let map = RangeMap(homes: states.map(\.descriptor))
        let sendBuffer = SendBuffer()
        let host = makeHost(address, map, sendBuffer, seed, storePort)
        host.clock = consensus.clock
        let usage = UsageLedger()
        host.makeMachine = { makeMachine(AppliedState($0), address, seed, usage) }
        for state in states where state.descriptor.leader == address {
            // No node can join an in-memory standalone node, so it needs `system` only for the
            // configuration, and that only changes through admin requests.
            let isAlone = !isClustered && !host.isReplicated
            if state.descriptor.id == .system, isAlone, adminGateway == nil {
                configurationStore.publish(StoredConfiguration(), isCurrent: true)
                continue
            }
            let machine =
                state.descriptor.id == .system && isAlone
                ? makeSystemMachine(loops: []) : makeMachine(state, address, seed, usage)
            if host.isReplicated {
                source?.load(state, into: machine)
                host.open(state, machine: machine)
            } else {
                host.add(map.descriptor(state.descriptor.id) ?? state.descriptor, machine: machine)
            }
        }
        var options = WorkerOptions(
            address: address, epoch: epoch, seed: seed, tenants: tenants, accounts: accounts,
            wantedEvents: wantedEvents, limits: limits, load: load)
        options.routePatches = routePatches.member(Int(index.rawValue))
        options.fanOut = fanOut
        options.direct = direct
        options.wakeUps = wakeUps
        options.balancer = balancer
        options.throttler = throttler
        options.platformEvents = platformEvents
        options.isClustered = isClustered
        options.initialMembers = initialMembers
        options.votersMax = votersMax
        options.copiesMax = copiesMax
        options.zone = zone
        options.role = role
        options.name = name
        options.versions = versions
        options.peerDirectory = peerDirectory
        options.configurationStore = configurationStore
        let client = RangeClient(address: address, epoch: epoch, map: map, seed: seed)
        // A front node does not know the `fsync` options of the stores.
        client.relaxedStores = role == .front ? Set(StoreKind.allCases) : consensus.relaxedStores
        return Worker(
            port: port,
            options: options,
            parts: WorkerParts(
                now: now, wallTime: wallTime, sendBuffer: sendBuffer, client: client, host: host,
                usage: usage))
    }

    /// Derives an independent random stream for each worker. Worker seeds must not differ by a
    /// multiple of the generator's step. Otherwise the streams would be shifted copies of each
    /// other and generate the same range IDs and client IDs.
    private func workerSeed(_ index: WorkerIndex) -> UInt64 {
        var source = SeededRandom(seed: seed ^ UInt64(index.rawValue) << 32)
        return source.next()
    }

    /// Smaller checkpoints would cost more in compactions than they save in memory.
    private static var layerBytesMin: Int { 4 << 20 }
    /// Each `retain` range has a cache of its own, and a node usually has a few such ranges.
    private static var cachingRanges: Int { 4 }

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
        sendBuffer.versions = VersionState(supporting: versions ?? .supported)
        // A node without disk or peers cannot be rolled back.
        if !host.isReplicated { sendBuffer.versions.activate(sendBuffer.versions.supported.newest) }
        host.epoch = epoch
        host.layerBytesMax = min(
            host.layerBytesMax,
            max(limits.current.cacheBytesMax / loops.workers, Self.layerBytesMin))
        host.isClustered = isClustered
        host.scheduleVerification(every: verifyInterval)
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
            makeDistMachine(descriptor, address.worker, seed, usage)
        case .inbox:
            InboxMachine(
                options: InboxMachine.Options(
                    home: address, hashSeed: seed, usage: usage,
                    marksKept: fanOut.deduplication.marksKept))
        case .retain:
            RetainMachine(
                usage: usage, cacheBytes: limits.current.cacheBytesMax / Self.cachingRanges)
        // Also needed on a node that is now standalone, because the range's log continues and is
        // still truncated.
        case .system:
            makeSystemMachine(loops: addresses + [WorkerAddress(node: node, worker: .consensus)])
        }
    }

    /// `loops` are sent the node registry.
    private func makeSystemMachine(loops: [WorkerAddress]) -> SystemMachine {
        SystemMachine(NodeRegistryMachine(loops: loops), node: node, epoch: epoch) {
            [configurationStore] in configurationStore.publish($0, isCurrent: $1)
        }
    }

    private func makeDistMachine(
        _ descriptor: RangeDescriptor, _ home: WorkerIndex, _ seed: UInt64, _ usage: UsageLedger
    ) -> DistMachine {
        var options = DistMachineOptions(
            stamp: DistRangeStamp(
                range: descriptor.id, boundaryVersion: descriptor.boundaryVersion),
            startKey: descriptor.bounds.start, workers: addresses,
            patches: routePatches.member(Int(home.rawValue)), seed: seed)
        options.pageVisits = matchVisits
        return DistMachine(options, charges: MemoryCharges(usage))
    }
}
