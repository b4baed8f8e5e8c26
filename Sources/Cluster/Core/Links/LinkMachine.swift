import Base

/// The links of one loop to all other nodes: who is connected, what must be sent again, what has
/// arrived already.
///
/// ```
///  node A, loop 1                              node B, any loop          B, loop 2
///   send ─ LinkQueue ── our connection ──────────> accepted ── mail ──> LinkArrivals ─ deliver
///              ^                                        |                    |
///              └── confirm ─────────────────────────────┴──── mail ──────────┘
/// ```
/// A loop opens one connection to each node and sends on it alone; what it accepts it reads. The
/// kernel chooses the loop that accepts, so blocks for others are handed on, and each loop judges
/// by itself what is new. A lasting block arrives exactly once and in the order of sending while
/// both processes live and neither removes the other. Owned by one loop. Bounds: `LinkOptions`.
/// Leaves sockets, TLS, addresses and timers to its port; calls come between `now` being set and
/// `endTurn`.
package final class LinkMachine<Port: LinkPort> {
    package let identity: LinkIdentity
    package let options: LinkOptions
    /// Owns this machine, or lives as long.
    unowned(unsafe) let port: Port
    /// Set before every other call.
    package var now: Instant
    var random: SeededRandom

    var peers = Slab<LinkPeer>()
    /// Peers in the order in which they came: what is walked.
    var peerList: [Int32] = []
    private var peerOfNode: [NodeID: Int32] = [:]
    /// The peer asked for last.
    private var lastPeer: Int32 = -1

    var connections = Slab<LinkConnection>()
    var connectionList: [Int32] = []
    /// Peers with something to send; lanes that owe a confirmation; connections that wait.
    private var dirty: [Int32] = []
    var owed: [(node: NodeID, stream: WorkerIndex)] = []
    /// Bytes that arrived since the last confirmation.
    var owedBytes = 0
    var waiting: [Int32] = []
    var confirmDeadline = Instant.distantFuture
    /// The earliest time at which a peer or a connection wants something.
    var deadline = Instant.distantFuture
    /// Whether a peer may be there that the owner has not named.
    var hasUnset = false
    var turnedAwayTold: Instant?
    /// Nodes that are never let in again. As many as the owner knows.
    var removed: Set<NodeID> = []

    /// What the owner is to be told once nothing here is half done.
    var events: [LinkEvent] = []
    private var isTelling = false
    private var lastStream: UInt64
    /// Unconfirmed bytes for all peers.
    package internal(set) var unconfirmed = 0
    package internal(set) var counters = LinkCounters()
    var control = ByteWriter(capacity: 128)

    /// Streams are numbered from `firstStream` on. Numbers that are higher than in all lives before
    /// keep links going even if the incarnation has not risen as it should have.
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

    // MARK: Peers

    /// The node is to be reached, at an address that the port knows. Again: at another address.
    package func setPeer(_ node: NodeID) {
        guard node != identity.address.node else { return }
        guard let index = find(node) ?? addPeer(node) else {
            events.append(.unreachable(node, .refused(.limit)))
            return tell()
        }
        let peer = peers[pointer: index]
        peer.pointee.isSet = true
        if peer.pointee.connection >= 0 {
            hangUp(peer.pointee.connection, .replaced)
        }
        openAnew(index)
    }

    func isReachable(_ node: NodeID) -> Bool {
        guard let index = find(node) else { return false }
        return peers[pointer: index].pointee.isReachable == true
    }

    /// The cluster has taken in a life of the node: what is sent from now on is for that one. If an
    /// earlier one was known, what it has not confirmed is dropped.
    package func meet(_ node: NodeID, _ incarnation: LivenessEpoch) {
        guard let index = find(node) else { return }
        if let known = peers[pointer: index].pointee.incarnation, known >= incarnation { return }
        _ = meet(index, incarnation)
        openAnew(index)
        tell()
    }

    /// A peer without a connection gets one at the end of the turn, however often that has failed.
    private func openAnew(_ index: Int32) {
        let peer = peers[pointer: index]
        peer.pointee.failures = 0
        peer.pointee.retryAt = now
        due(now)
    }

    /// Drops what the node has not confirmed, closes its links and hears it no more.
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
        tell()
    }

    /// Removes a peer for good: whoever comes under its id is told so.
    package func ban(_ node: NodeID) {
        guard removed.insert(node).inserted else { return }
        removePeer(node)
    }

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

    /// Rises over all peers, so that a node that is removed and set again gets no number twice.
    func nextStream() -> UInt64 {
        lastStream += 1
        return lastStream
    }

    /// A peer or a connection wants something then.
    func due(_ time: Instant) { deadline = min(deadline, time) }

    /// When `endTurn` wants to be called at the latest.
    package var nextDeadline: Instant { min(deadline, confirmDeadline) }

    /// Tells the owner what has happened, who may answer by any call: so this comes last, or before
    /// everything is looked up anew.
    func tell() {
        if events.isEmpty || isTelling { return }
        isTelling = true
        var next = 0
        while next < events.count {
            port.report(events[next])
            next += 1
        }
        events.removeAll(keepingCapacity: true)
        isTelling = false
    }

    // MARK: Sending

    /// Bytes for a node that it has not confirmed, as they travel.
    package func backlog(to node: NodeID) -> Int {
        find(node).map { peers[pointer: $0].pointee.queue.byteCount } ?? 0
    }

    /// Sends a block to a loop of another node; the bytes are copied. Lasting ones leave in
    /// `endTurn`.
    package func send(
        _ block: UnsafeRawBufferPointer, to address: WorkerAddress, _ delivery: LinkDelivery
    ) -> LinkResult {
        guard let index = find(address.node) else { return .unknownPeer }
        let parts = LinkParts(block, bytesMax: options.partBytes)
        guard parts.isWithin(options.blockBytesMax) else { return .tooLarge }
        let result =
            switch delivery {
            case .lasting: enqueue(parts, to: address.worker, index)
            case .passing: pass(parts, to: address.worker, index)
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
            LinkFrame.append(.passing, worker: worker, before: part, to: &control)
            say(slot)
            port.append(connections[pointer: slot].pointee.key, part)
        }
        return .taken
    }

    /// Sends what `control` holds.
    func say(_ slot: Int32) {
        let connection = connections[pointer: slot]
        connection.pointee.saidAt = now
        port.append(connection.pointee.key, control.bytes)
    }

    func markDirty(_ index: Int32) {
        if peers[pointer: index].pointee.isDirty { return }
        peers[pointer: index].pointee.isDirty = true
        dirty.append(index)
    }

    /// The end of a turn: opens links that are due, hands over what is to be sent and confirmed.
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
        tell()
    }

    private func flush(_ index: Int32) {
        let peer = peers[pointer: index]
        let slot = peer.pointee.connection
        guard slot >= 0, connections[pointer: slot].pointee.phase == .open else { return }
        let connection = connections[pointer: slot]
        while port.takesOutput(connection.pointee.key), let part = peer.pointee.queue.nextPart() {
            port.appendShared(connection.pointee.key, part.block, part.range)
            connection.pointee.saidAt = now
        }
    }

    /// The connection takes output again.
    package func outputDrained(_ slot: Int32) {
        let peer = connections[pointer: slot].pointee.peer
        if peer >= 0, connections[pointer: slot].pointee.phase == .open { markDirty(peer) }
    }
}
