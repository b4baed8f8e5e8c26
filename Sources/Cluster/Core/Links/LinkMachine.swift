import Base

/// The state machine for one loop's links to all other nodes. It handles connections,
/// retransmission and deduplication.
///
/// ```
///   node A, loop 1                         node B, any loop       B, loop 2
///    send ─ LinkQueue ── connection ──────> accepted ── mail ──> LinkArrivals ─ deliver
///               ^                              |                    |
///               └── confirm ───────────────────┴──── mail ──────────┘
/// ```
/// A loop opens one connection to each node and sends blocks only on that connection. It receives
/// blocks on the connections that it accepts. The kernel chooses which loop accepts, so blocks for
/// other loops are forwarded by mail, and each loop deduplicates its own blocks. A reliable block
/// arrives exactly once and in order, as long as both processes keep running and neither removes
/// the other.
///
/// Owned by one loop and bounded by `LinkOptions`. Sockets, TLS, addresses and timers are left to
/// the port. In each turn, set `now` first and call `endTurn` last.
package final class LinkMachine<Port: LinkPort> {
    package let identity: LinkIdentity
    package private(set) var options: LinkOptions
    /// The port owns this machine or outlives it.
    unowned(unsafe) let port: Port
    /// The current time. Must be set before any other call.
    package var now: Instant
    var random: SeededRandom

    var peers = Slab<LinkPeer>()
    /// The indexes of all peers in insertion order, for iteration.
    var peerList: [Int32] = []
    private var peerOfNode: [NodeID: Int32] = [:]
    /// The index of the peer that was looked up last, as a cache.
    private var lastPeer: Int32 = -1

    var connections = Slab<LinkConnection>()
    var connectionList: [Int32] = []
    /// The peers with data to send. `owed` lists the senders with a pending acknowledgement, and
    /// `waiting` the connections paused by backpressure.
    private var dirty: [Int32] = []
    var owed: [(node: NodeID, stream: WorkerIndex)] = []
    /// The number of bytes received since the last acknowledgement.
    var owedBytes = 0
    var waiting: [Int32] = []
    var confirmDeadline = Instant.distantFuture
    /// The earliest timer deadline of any peer or connection.
    var deadline = Instant.distantFuture
    /// True if there may be a provisional peer, one for which the owner has not called `setPeer`.
    var hasProvisionalPeers = false
    var lastRejectionReportedAt: Instant?
    var access = LinkAccess()
    /// Whether the node registry has shown an active version that this node works with.
    private var isActiveSupported = false

    /// Events that are reported to the owner once the machine's state is consistent.
    var events: [LinkEvent] = []
    private var isReportingEvents = false
    private var lastStream: UInt64
    /// The total number of unacknowledged bytes for all peers.
    package internal(set) var unconfirmed = 0
    package internal(set) var counters = LinkCounters()
    var control = ByteWriter(capacity: 128)

    /// Stream IDs start at `firstStream`. If they are higher than in all earlier runs, links keep
    /// working even if the node epoch failed to increase.
    package init(
        _ identity: LinkIdentity, port: Port, options: LinkOptions, seed: UInt64, now: Instant,
        firstStream: UInt64 = 1
    ) {
        options.check()
        lastStream = firstStream - 1
        self.identity = identity
        self.port = port
        self.options = options
        self.now = now
        random = SeededRandom(seed: seed)
    }

    deinit {
        for index in peerList { peers.remove(index) }
    }

    /// Refuses peers from now on that cannot work with the cluster's active version.
    package func require(_ active: ClusterVersion) {
        options.versions.raiseOldest(to: active)
        if options.versions.contains(active) { isActiveSupported = true }
    }

    /// A peer's oldest version is the active one, as far as the peer knows. If that is below this
    /// node's, the peer may really work in it, unless this node has seen the cluster leave it.
    func canWork(with peer: VersionRange) -> Bool {
        options.versions.overlaps(peer)
            && (isActiveSupported || peer.oldest >= VersionRange.supported.oldest)
    }

    // MARK: Peers

    /// Adds a peer, whose address the port must know. Call again after the address changes, to
    /// reconnect.
    package func setPeer(_ node: NodeID) {
        guard node != identity.address.node else { return }
        guard let index = find(node) ?? addPeer(node) else {
            events.append(.unreachable(node, .refused(.limit)))
            return reportEvents()
        }
        let peer = peers[pointer: index]
        peer.pointee.isSet = true
        if peer.pointee.connection >= 0 {
            hangUp(peer.pointee.connection, .replaced)
        }
        resetBackoff(index)
    }

    package func incarnation(of node: NodeID) -> LivenessEpoch? {
        find(node).flatMap { peers[pointer: $0].pointee.incarnation }
    }

    func isReachable(_ node: NodeID) -> Bool {
        guard let index = find(node) else { return false }
        return peers[pointer: index].pointee.isReachable == true
    }

    /// The node that sends blocks on an accepted connection.
    package func sender(on slot: Int32) -> NodeID? {
        let connection = connections[pointer: slot].pointee
        return connection.phase == .open && !connection.isOutgoing ? connection.sender.node : nil
    }

    /// The outgoing connection to a node, while it is being opened.
    package func pendingConnection(to node: NodeID) -> LinkKey? {
        guard let index = find(node), peers[pointer: index].pointee.connection >= 0 else {
            return nil
        }
        let connection = connections[pointer: peers[pointer: index].pointee.connection].pointee
        return connection.phase == .open ? nil : connection.key
    }

    /// Records that the cluster has admitted a new epoch of the node. Blocks sent from now on are
    /// for that epoch. Blocks that an earlier epoch has not acknowledged are dropped.
    package func meet(_ node: NodeID, _ incarnation: LivenessEpoch) {
        guard let index = find(node) else { return }
        if let known = peers[pointer: index].pointee.incarnation, known >= incarnation { return }
        _ = meet(index, incarnation)
        resetBackoff(index)
        reportEvents()
    }

    /// Resets the peer's backoff, so that it is dialed at the end of this turn if it has no
    /// connection.
    private func resetBackoff(_ index: Int32) {
        let peer = peers[pointer: index]
        peer.pointee.failures = 0
        peer.pointee.retryAt = now
        due(now)
    }

    /// Removes a peer: drops its unacknowledged blocks, closes its links and ignores further input
    /// from it.
    package func removePeer(_ node: NodeID) {
        guard let index = find(node) else { return }
        for slot in connectionList {
            let connection = connections[pointer: slot]
            let isIts =
                connection.pointee.peer == index
                || !connection.pointee.isOutgoing && connection.pointee.sender.node == node
            if isIts { hangUp(slot, .replaced) }
        }
        peerOfNode[node] = nil
        if lastPeer == index { lastPeer = -1 }
        peerList.removeAll { $0 == index }
        dirty.removeAll { $0 == index }
        let peer = peers.remove(index)
        unconfirmed -= peer.queue.byteCount
        events.append(.ended(node, peer.incarnation))
        reportEvents()
    }

    /// Rejects a node's epochs up to `epoch` as `removed` from now on. Returns true if that has
    /// removed the peer, which it does unless a later epoch has been met.
    package func ban(_ node: NodeID, through epoch: LivenessEpoch) -> Bool {
        guard access.ban(node, through: epoch), incarnation(of: node) ?? epoch <= epoch else {
            return false
        }
        removePeer(node)
        return true
    }

    /// Sets the identities for the front nodes that ask with these tickets.
    package func offer(_ admissions: [UInt64: FrontAdmission]) { access.admissions = admissions }

    func find(_ node: NodeID) -> Int32? {
        if lastPeer >= 0, peers[pointer: lastPeer].pointee.node == node { return lastPeer }
        guard let index = peerOfNode[node] else { return nil }
        lastPeer = index
        return index
    }

    func addPeer(_ node: NodeID) -> Int32? {
        guard peerList.count < options.peersMax else { return nil }
        let index = peers.insert(LinkPeer(node, stream: nextStream()))
        peerOfNode[node] = index
        peerList.append(index)
        return index
    }

    /// Returns a new stream ID. One counter serves all peers, so a node that is removed and added
    /// again never sees an ID twice.
    func nextStream() -> UInt64 {
        lastStream += 1
        return lastStream
    }

    /// Requests a tick at `time` or earlier.
    func due(_ time: Instant) { deadline = min(deadline, time) }

    /// The latest time at which `endTurn` must next be called.
    package var nextDeadline: Instant { min(deadline, confirmDeadline) }

    /// Reports the queued events to the owner. The owner may re-enter the machine with any call, so
    /// call this last or look up all state again afterwards.
    func reportEvents() {
        if events.isEmpty || isReportingEvents { return }
        isReportingEvents = true
        var next = 0
        while next < events.count {
            port.report(events[next])
            next += 1
        }
        events.removeAll(keepingCapacity: true)
        isReportingEvents = false
    }

    // MARK: Sending

    /// Returns the number of unacknowledged bytes for a node, including frame headers.
    package func backlog(to node: NodeID) -> Int {
        find(node).map { peers[pointer: $0].pointee.queue.byteCount } ?? 0
    }

    /// Sends a block to a loop of another node. The bytes are copied. Reliable blocks are flushed
    /// in `endTurn`.
    package func send(
        _ block: UnsafeRawBufferPointer, to address: WorkerAddress, _ delivery: LinkDelivery
    ) -> LinkResult {
        guard let index = find(address.node) else { return .unknownPeer }
        let parts = LinkParts(block, bytesMax: options.partBytes)
        guard parts.isWithin(options.blockBytesMax) else { return .tooLarge }
        let result =
            switch delivery {
            case .reliable: enqueue(parts, to: address.worker, index)
            case .bestEffort: pass(parts, to: address.worker, index)
            }
        if result == .taken {
            counters.blocksOut += 1
            counters.bytesOut += UInt64(block.count)
        }
        return result
    }

    private func enqueue(
        _ parts: LinkParts, to worker: WorkerIndex, _ index: Int32
    ) -> LinkResult {
        let peer = peers[pointer: index]
        let size = parts.bytes.count + parts.count * LinkFrame.blockHeadSize
        let hasRoom = unconfirmed + size <= options.unconfirmedTotalMax
        let limit = hasRoom ? options.unconfirmedMax : options.unconfirmedShare
        let backlog = peer.pointee.queue.byteCount
        guard backlog <= limit / 2 || backlog + size <= limit else {
            counters.refused += 1
            return .full
        }
        parts.forEach { peer.pointee.queue.append($0, to: worker) }
        unconfirmed += size
        markDirty(index)
        return .taken
    }

    private func pass(
        _ parts: LinkParts, to worker: WorkerIndex, _ index: Int32
    ) -> LinkResult {
        let slot = peers[pointer: index].pointee.connection
        guard slot >= 0, connections[pointer: slot].pointee.phase == .open,
            port.takesOutput(connections[pointer: slot].pointee.key)
        else {
            counters.dropped += 1
            return .dropped
        }
        parts.forEach { part in
            control.removeAll()
            LinkFrame.append(.bestEffort, worker: worker, before: part, to: &control)
            say(slot)
            port.append(connections[pointer: slot].pointee.key, part)
        }
        return .taken
    }

    /// Sends the contents of `control` on a connection.
    func say(_ slot: Int32) {
        let connection = connections[pointer: slot]
        connection.pointee.lastSentAt = now
        port.append(connection.pointee.key, control.bytes)
    }

    func markDirty(_ index: Int32) {
        if peers[pointer: index].pointee.isDirty { return }
        peers[pointer: index].pointee.isDirty = true
        dirty.append(index)
    }

    /// Ends a turn: opens links that are due, and flushes queued blocks and acknowledgements.
    package func endTurn() {
        if now >= deadline { tick() }
        if !waiting.isEmpty { resumeWaiting() }
        if now >= confirmDeadline { confirmArrivals() }
        if !dirty.isEmpty {
            for index in dirty {
                peers[pointer: index].pointee.isDirty = false
                flush(index)
            }
            dirty.removeAll(keepingCapacity: true)
        }
        reportEvents()
    }

    private func flush(_ index: Int32) {
        let peer = peers[pointer: index]
        let slot = peer.pointee.connection
        guard slot >= 0, connections[pointer: slot].pointee.phase == .open else { return }
        let connection = connections[pointer: slot]
        while port.takesOutput(connection.pointee.key), let part = peer.pointee.queue.nextPart() {
            port.appendShared(connection.pointee.key, part.block, part.range)
            connection.pointee.lastSentAt = now
        }
    }

    /// Called when the connection accepts output again.
    package func outputDrained(_ slot: Int32) {
        let peer = connections[pointer: slot].pointee.peer
        if peer >= 0, connections[pointer: slot].pointee.phase == .open { markDirty(peer) }
    }
}
