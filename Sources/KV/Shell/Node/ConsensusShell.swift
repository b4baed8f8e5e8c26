import Base
import Cluster
import EventLoops

/// The cluster loop, which runs consensus for all ranges. It is a separate loop so that client load
/// cannot delay it.
///
/// Confined to its loop's turns. It passes mail between the home workers and `ConsensusMachine`,
/// passes batches between the machine and the log writer, and ticks the machine. It holds no
/// policy.
package final class ConsensusShell: LoopHandler, LinkOwner {
    /// How the cluster loop watches the workers of its node.
    package struct Workers: Sendable {
        /// Returns the turns of each worker, and wakes them. Nil while the node starts.
        let probe: @Sendable () -> [UInt64]?
        let restart: @Sendable (_ reason: String) -> Void

        package init(
            probe: @escaping @Sendable () -> [UInt64]?,
            restart: @escaping @Sendable (String) -> Void
        ) {
            self.probe = probe
            self.restart = restart
        }
    }

    /// The loop owns this shell as its handler, and so outlives it.
    private unowned(unsafe) let loop: EventLoop
    private let node: NodeID
    private let store: NodeStore
    private let logPort: LogSubmitter
    private let stage: SnapshotStageClient
    private let sendBuffer = SendBuffer()
    private let machine: ConsensusMachine
    private let cluster: ClusterLinks?
    /// The links to other nodes. Nil on a standalone node.
    private var links: LinkEndpoint?
    private var nodeRegistryLinks = NodeRegistryLinks()
    private let gossipPart: GossipPart?
    /// Gossip also runs on this loop.
    private var gossip: Gossip?
    /// The newest addresses that arrived while gossip could not listen.
    private var earlyAddresses: [MemberAddress] = []
    private var nextMetrics = Instant.zero
    /// `ConsensusMetrics.leaderCommits` at the end of the last turn.
    private var leaderCommits: UInt64 = 0
    private let meter: ThreadMeter
    private let workers: Workers

    package init(
        loop: EventLoop, node: NodeID, store: NodeStore, options: ConsensusOptions,
        large: LargeMemory? = nil, meter: ThreadMeter, workers: Workers,
        cluster: ClusterLinks? = nil,
        gossip: GossipPart? = nil
    ) {
        self.cluster = cluster
        gossipPart = gossip
        self.loop = loop
        self.node = node
        self.store = store
        self.meter = meter
        sendBuffer.large = large
        self.workers = workers
        logPort = LogSubmitter(store, loop: loop)
        stage = SnapshotStageClient(store, worker: loop.worker)
        machine = ConsensusMachine(
            address: WorkerAddress(node: node, worker: .consensus), sendBuffer: sendBuffer,
            logPort: logPort,
            snapshots: stage, recovery: store.recovery,
            awaited: Set(store.states.map(\.descriptor.id)), options: options)
    }

    package func started(_ loop: EventLoop) {
        links = cluster?.open(
            on: loop, owner: self, framing: LinkMailFraming(kind: MessageKind.linked.rawValue))
        if let gossipPart { beginGossip(gossipPart) }
        sendBuffer.buffers = store.buffers
        scheduleTick()
    }

    private func beginGossip(_ part: GossipPart) {
        do throws(GossipError) {
            gossip = try Gossip(on: loop, part.options, tell: part.tell)
        } catch {
            part.failed(error)
        }
    }

    /// The port may have been in use only briefly. Without gossip, the others doubt this node.
    private func retryGossip() {
        guard let part = gossipPart else { return }
        gossip = try? Gossip(on: loop, part.options, tell: part.tell)
        for address in earlyAddresses { gossip?.hear(of: address) }
    }

    package func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {
        guard worker != .outside else { return }
        let sender = WorkerAddress(node: node, worker: worker)
        guard let links else { return receive(bytes, from: sender) }
        links.takeMail(bytes) { receive($0, from: sender) }
    }

    private func receive(_ bytes: UnsafeRawBufferPointer, from sender: WorkerAddress) {
        let isWhole = SendBuffer.forEachFrame(in: bytes) { kind, body in
            if sender.node == node { follow(kind, body) }
            // This is sent when a link opens, and does not show that the link works.
            if kind == .gossipAddress { return receiveGossipAddress(body) }
            if kind == .raft, body.byteCount > Self.controlBytesMax, mustDrop(append: body) {
                return
            }
            // The transfer of a large entry then fails, and the leader repeats its append.
            if kind == .largePart, body.byteCount > 0,
                mustDrop(append: body.extracting(1..<body.byteCount))
            {
                return
            }
            machine.receive(kind, body, from: sender)
        }
        invariant(
            isWhole || sender.node != node, "damaged mail from loop \(sender.worker.rawValue)")
    }

    /// While a worker has this much mail waiting, appends are dropped. The leader repeats them.
    private static let mailBacklogMax = 64 << 20
    /// A Raft message without entries is smaller than this.
    private static let controlBytesMax = 256

    /// Whether a worker or the disk has no room for an append. The node needs `system` to start.
    private func mustDrop(append body: RawSpan) -> Bool {
        if loop.largestMailBacklog > Self.mailBacklogMax { return true }
        guard store.disk.isExhausted else { return false }
        var reader = ByteReader(body)
        return (try? reader.readRangeID(body))?.store != .system
    }

    /// Updates the links when cluster membership or a node's address changes.
    private func follow(_ kind: MessageKind, _ body: RawSpan) {
        guard let links else { return }
        if kind == .nodeRegistry, let nodeRegistry = try? NodeRegistry(body) {
            nodeRegistryLinks.follow(nodeRegistry, links, besides: node)
            sendBuffer.versions.activate(nodeRegistry.activeVersion)
            // A new front node waits to be told about this node's disk.
            if !nodeRegistry.fronts.isEmpty { gossip?.refreshMetadata() }
        } else if kind == .nodeMoved, let moved = try? MovedNode(body) {
            nodeRegistryLinks.follow(moved, links)
        }
    }

    package func linkReceived(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
        receive(block, from: address)
    }

    /// Sends the gossip address to a node that became reachable. Other link events are ignored,
    /// because consensus retries lost messages itself.
    package func linkEvent(_ event: LinkEvent) {
        guard case .reachable(let other, _) = event else { return }
        machine.sendHealth(to: other)
        guard let gossip else { return }
        // Front nodes that start together would find each other first, and then stop searching.
        if cluster?.options.front != nil, nodeRegistryLinks.nodeRegistry.isFront(other) { return }
        sendBuffer.send(.gossipAddress, to: WorkerAddress(node: other, worker: .consensus)) {
            gossip.advertised.encode(into: &$0)
        }
    }

    private func receiveGossipAddress(_ body: RawSpan) {
        guard let address = try? MemberAddress(body) else { return }
        if let gossip { return gossip.hear(of: address) }
        earlyAddresses = earlyAddresses.suffix(MembershipLimits.seedsMax - 1) + [address]
    }

    package func fired(_ token: UInt64) {
        if token == LinkEndpoint.timerToken {
            links?.fired()
            return
        }
        if gossip?.fired(token) == true { return }
        store.followLog()
        machine.recordDiskSpace(isFull: store.isDiskFull, freeBytes: store.disk.freeBytes)
        store.memory.countLateDowntime(isClustered: cluster != nil)
        machine.tick(now: loop.now, wallTime: loop.wallTime)
        if let conflict = machine.health.copies.conflict, !machine.options.isFront {
            store.retire(after: conflict)
        }
        if let links { machine.noteStalledPeers(links.awaitsHandshake) }
        if let log = store.excessLog {
            // The copies must also fit into a fraction of the free space.
            let bytes = min(log.byteCount, Int(clamping: store.disk.freeBytes / 2))
            machine.moveTails(of: log.pinningRanges, logBytes: bytes)
        }
        if loop.now >= nextMetrics {
            publishMetrics()
            if gossip == nil { retryGossip() }
            if cluster != nil { watchWorkers() }
        }
        scheduleTick()
    }

    private func watchWorkers() {
        guard let turns = workers.probe(), let stuck = machine.reviewWorkers(turns: turns) else {
            return
        }
        workers.restart("loop \(stuck) is stuck, and the other nodes can take over")
    }

    private func publishMetrics() {
        nextMetrics = loop.now + .seconds(1)
        meter.update(loop)
        store.memory.review(machine.health.copies.witness, isClustered: cluster != nil)
        store.record(machine.health.copies)
        store.updateMetrics(
            machine.metrics, health: machine.health.status, lag: machine.replicationLag,
            links: links?.counters)
    }

    private func scheduleTick() {
        _ = loop.schedule(at: loop.now.nextMultiple(of: machine.options.tick), token: 0)
    }

    package func turnEnding() {
        logPort.deliver(to: machine)
        stage.deliver(to: machine)
        machine.endTurn(now: loop.now)
        loop.requestTurn(by: machine.nextDeadline)
        logPort.endTurn()
        // No client waits for a follower to apply its entries, so its worker may go on pausing.
        let commitsBefore = exchange(&leaderCommits, with: machine.metrics.leaderCommits)
        if links == nil || leaderCommits != commitsBefore { loop.markMailUrgent() }
        for block in sendBuffer.blocks where !block.bytes.isEmpty {
            if block.address.node == node {
                loop.appendMail(block.bytes.bytes, to: block.address.worker)
            } else {
                _ = links?.send(block.bytes.bytes, to: block.address, .bestEffort)
            }
            block.empty()
        }
        links?.endTurn()
        gossip?.turnEnding()
    }

    /// Starts a graceful shutdown. Other nodes take over leadership and stop redirecting clients
    /// here. The loop keeps running, because the workers need it; they stop it once they have
    /// finished.
    package func draining() {
        machine.beginShutdown()
        gossip?.leave()
    }

    // MARK: Connections (links and gossip only; this loop has no clients)

    package func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
    ) {
        if gossip?.accepted(connection, listener: listener, peer: peer) == true { return }
        links?.accepted(connection)
    }
    package func connected(_ connection: ConnectionID) {
        if gossip?.connected(connection) == true { return }
        links?.connected(connection)
    }
    package func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
        if gossip?.connectFailed(connection) == true { return }
        links?.connectFailed(connection, failure)
    }
    package func received(
        _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        if let count = gossip?.received(connection, bytes) { return count }
        let count = links?.received(connection, bytes) ?? bytes.count
        if count < bytes.count, let node = links?.sender(on: connection) {
            machine.hearBytes(from: node)
        }
        return count
    }
    package func closed(_ connection: ConnectionID, reason: CloseReason) {
        if gossip?.closed(connection) == true { return }
        links?.closed(connection, reason)
    }
    package func datagram(
        _ bytes: UnsafeMutableRawBufferPointer, from peer: PeerAddress, socket: Int
    ) { _ = gossip?.datagram(bytes, from: peer, socket: socket) }
    package func outputDrained(_ connection: ConnectionID) { links?.outputDrained(connection) }
}
