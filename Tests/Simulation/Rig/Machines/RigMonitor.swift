import Base
import Broker
import NodeAPI
import Policy

/// Does for the nodes of a rig what the shell does about once a second: it measures each node's
/// memory and disk, and gossips the result.
///
/// Owned by a `Rig` with `RigOptions.measuresDisks`. Bounded by the rig's nodes.
final class RigMonitor {
    /// What the loops of one process share.
    struct Process {
        let isFront: Bool
        let load: NodeLoad
        let peers = PeerDirectory()
        let accounts = TenantAccountTable()
        fileprivate var heardAt: [NodeID: Instant] = [:]
    }

    /// What is large with `Setting.largeEvery`.
    static let largeBytesMin = 8 << 10
    private static let memoryUnit = 256 << 10
    private static let interval = Duration.seconds(1)
    /// Gossip declares a node dead after about this long.
    private static let silenceMax = Duration.seconds(5)

    private(set) var processes: [Int: Process] = [:]
    private var due = Instant.zero
    /// The nodes whose measurement fell into a pause. Their timers fire as soon as they run again.
    private var overdue: [Int] = []
    /// The last step in which each node refused to store messages because of full disks.
    private var lackedSpaceAt: [Int: Instant] = [:]

    func hasLackedSpace(_ node: Int, since time: Instant) -> Bool {
        lackedSpaceAt[node].map { $0 >= time } == true
    }

    /// Forgets what the node's previous process knew.
    func start(_ node: Int, as id: NodeID, isFront: Bool, _ options: RigOptions) -> Process {
        let large =
            options.largeEvery == 0
            ? LargeMemory()
            : LargeMemory(bytesMin: Self.largeBytesMin, poolBytesMax: Self.largeBytesMin * 3 / 2)
        let process = Process(isFront: isFront, load: NodeLoad(large: large))
        process.peers[id] = PeerDirectory.Node()
        if isFront { process.load.relyOnPeerStorage() }
        processes[node] = process
        due = .zero
        return process
    }

    /// Called after each step.
    func act(_ rig: Rig) {
        for (node, process) in processes where process.load.isDiskFull {
            lackedSpaceAt[node] = rig.now
        }
        for node in overdue where !rig.paused.contains(node) && !rig.dead.contains(node) {
            measure(node, rig)
        }
        overdue.removeAll { !rig.paused.contains($0) }
        guard rig.now >= due else { return }
        due = rig.now + Self.interval
        overdue = rig.disks.indices.filter(rig.paused.contains)
        let running = rig.disks.indices.filter {
            !rig.dead.contains($0) && !rig.paused.contains($0)
        }
        for node in running { measure(node, rig) }
        for node in running {
            gossip(to: node, from: running.filter { rig.areLinked(node, $0) }, rig)
        }
    }

    /// A model of a process's memory: the packets that it has begun to read, and all else that it
    /// has charged to tenants. It is rounded, because some charges depend on the allocator.
    func memory(of node: Int, _ rig: Rig) -> Int {
        let charged = processes[node]?.accounts.all.values.reduce(0) {
            $0 + $1[.memory] - $1[.uploads]
        }
        let connections = rig.rigWorkers[rig.workers(of: node)].flatMap(\.port.connections)
        return connections.reduce(charged ?? 0) { $0 + $1.heldInput } / Self.memoryUnit
            * Self.memoryUnit
    }

    private func measure(_ node: Int, _ rig: Rig) {
        guard let process = processes[node] else { return }
        let workers = rig.workers(of: node)
        process.peers.follow(rig.host(of: node).nodeRegistry)
        if rig.options.limits.current.memory > 0 {
            rig.beginTurn(workers.lowerBound)
            rig.rigWorkers[workers.lowerBound].worker.recordMemoryUse(memory(of: node, rig))
        }
        guard !process.isFront else { return }
        let space = rig.disks[node].space
        process.load.recordDiskSpace(space)
        rig.beginTurn(workers.lowerBound)
        rig.rigWorkers[workers.lowerBound].worker.recordFreeDisk(free: space.available)
        for one in rig.rigWorkers[workers] {
            one.storePort?.isDiskFull = process.load.isOwnDiskFull
        }
    }

    private func gossip(to node: Int, from senders: [Int], _ rig: Rig) {
        guard var process = processes[node] else { return }
        for sender in senders {
            process.peers[rig.id(of: sender)] = metadata(of: sender, rig)
            process.heardAt[rig.id(of: sender)] = rig.now
        }
        for (id, heardAt) in process.heardAt where rig.now >= heardAt + Self.silenceMax {
            process.peers[id]?.isAlive = false
            if !rig.disks.contains(where: { $0.node == id }) { process.peers[id] = nil }
        }
        rig.rigWorkers[rig.workers(of: node).lowerBound].worker.reviewQuorumDisks()
        processes[node] = process
    }

    private func metadata(of node: Int, _ rig: Rig) -> PeerDirectory.Node {
        var own = PeerDirectory.Node()
        guard let process = processes[node], !process.isFront else { return own }
        own.isDiskFull = process.load.isOwnDiskFull
        own.storage = process.load.storage(rig.options.limits.current)
        return own
    }
}
