import Base

/// The life cycle of link connections.
///
/// ```
///   outgoing:  retryAt -> dial -> opening -> greeting (hello sent) -> open (begin, resend)
///   accepted:                                greeting (hello read) -> open (welcome)
///   both:      silent, damaged, refused, broken -> ending; outgoing links retry with backoff
/// ```
extension LinkMachine {
    /// A link that was open for at least this long resets the reconnect backoff when it closes.
    private var steadyTime: Duration { .seconds(1) }
    /// If a tick is later than this, no link is timed out, because the peers' data may be waiting
    /// unread in the sockets.
    private var latenessMax: Duration { .milliseconds(500) }

    // MARK: Timers

    /// Opens links that are due, sends heartbeats on idle links, and closes links that timed out.
    func tick() {
        let isLate = now - deadline > latenessMax
        deadline = .distantFuture
        for slot in connectionList { check(slot, isLate: isLate) }
        for index in peerList { dialIfDue(index) }
        if hasProvisionalPeers { removeExpiredProvisionalPeers() }
    }

    private func check(_ slot: Int32, isLate: Bool) {
        let connection = connections[pointer: slot]
        switch connection.pointee.phase {
        case .opening, .ending: return
        case .handshake:
            if isLate { connection.pointee.deadline = now + options.handshakeTime }
            if now >= connection.pointee.deadline { return hangUp(slot, .silent) }
            due(connection.pointee.deadline)
        case .open:
            if isLate || connection.pointee.waitsFor != nil {
                connection.pointee.lastReceivedAt = now
            }
            let silenceEnd = connection.pointee.lastReceivedAt + options.silenceMax
            if now >= silenceEnd { return hangUp(slot, .silent) }
            // Send a heartbeat that is nearly due as well, so that the links share their wake-ups.
            let idleTime = now - connection.pointee.lastSentAt
            if 4 * idleTime.nanoseconds >= 3 * options.heartbeatInterval.nanoseconds { beat(slot) }
            due(min(silenceEnd, connection.pointee.lastSentAt + options.heartbeatInterval))
        }
    }

    private func beat(_ slot: Int32) {
        connections[pointer: slot].pointee.lastSentAt = now
        // If output is still queued, it serves as the heartbeat.
        guard port.takesOutput(connections[pointer: slot].pointee.key) else { return }
        control.removeAll()
        LinkFrame.append(.beat, to: &control)
        say(slot)
    }

    /// Dials a peer that has no connection, once its backoff has elapsed.
    private func dialIfDue(_ index: Int32) {
        let peer = peers[pointer: index]
        guard peer.pointee.isSet, peer.pointee.connection < 0 else { return }
        guard now >= peer.pointee.retryAt else { return due(peer.pointee.retryAt) }
        guard let key = port.dial(peer.pointee.node) else {
            return lost(index, .broken("cannot open a connection"), wasSteady: false)
        }
        peer.pointee.connection = add(LinkConnection(key: key, peer: index, phase: .opening))
    }

    /// Removes provisional peers for which the owner did not call `setPeer` in time.
    private func removeExpiredProvisionalPeers() {
        hasProvisionalPeers = false
        for node in peerList.map({ peers[pointer: $0].pointee.node }) {
            guard let index = find(node), !peers[pointer: index].pointee.isSet else { continue }
            let limit = peers[pointer: index].pointee.provisionalDeadline
            if now >= limit {
                removePeer(node)
            } else {
                hasProvisionalPeers = true
                due(limit)
            }
        }
    }

    // MARK: Connections

    private func add(_ connection: LinkConnection) -> Int32 {
        let slot = connections.insert(connection)
        connectionList.append(slot)
        port.setSlot(connection.key, slot)
        return slot
    }

    /// Handles a connection accepted by the links listener.
    package func accepted(_ key: LinkKey) {
        let handshake = connectionList.count {
            connections[pointer: $0].pointee.phase == .handshake
        }
        var connection = LinkConnection(key: key, peer: -1, phase: .handshake)
        connection.deadline = now + options.handshakeTime
        let slot = add(connection)
        port.setInputLimit(key, LinkFormat.handshakeMax)
        due(connection.deadline)
        guard handshake < options.pendingHandshakesMax, connectionList.count <= options.incomingMax
        else {
            turnAway(slot, nil, .limit)
            return reportEvents()
        }
    }

    /// Handles the completion of a connection that `dial` started.
    package func connected(_ slot: Int32) {
        let connection = connections[pointer: slot]
        guard connection.pointee.phase == .opening else { return }
        connection.pointee.phase = .handshake
        connection.pointee.deadline = now + options.handshakeTime
        due(connection.pointee.deadline)
        port.setInputLimit(connection.pointee.key, LinkFormat.handshakeMax)
        control.removeAll()
        let node = peers[pointer: connection.pointee.peer].pointee.node
        var hello = LinkHello(identity, to: node, from: options.address)
        hello.versions = options.versions
        hello.front = options.front
        LinkFormat.encode(hello, into: &control)
        say(slot)
    }

    /// Handles a connection that closed or failed to open. Frees its slot.
    package func closed(_ slot: Int32, _ failure: LinkFailure) {
        let connection = connections.remove(slot)
        connectionList.removeAll { $0 == slot }
        waiting.removeAll { $0 == slot }
        if !connection.isMoving { counters.ended += 1 }
        guard connection.phase != .ending, connection.isOutgoing else { return }
        lost(connection.peer, failure, wasSteady: isSteady(connection))
        reportEvents()
    }

    /// Closes every connection, so that each is authenticated again. Reliable blocks are sent again
    /// on the new connections.
    package func closeAllConnections() {
        for slot in connectionList { hangUp(slot, .replaced) }
    }

    private func isSteady(_ connection: LinkConnection) -> Bool {
        connection.phase == .open && now - connection.openedAt >= steadyTime
    }

    /// Closes a connection. Any further input from it is ignored.
    func hangUp(_ slot: Int32, _ failure: LinkFailure, afterFlush: Bool = false) {
        let connection = connections[pointer: slot]
        guard connection.pointee.phase != .ending else { return }
        let wasSteady = isSteady(connection.pointee)
        connection.pointee.phase = .ending
        port.close(connection.pointee.key, afterFlush: afterFlush)
        if connection.pointee.isOutgoing {
            lost(connection.pointee.peer, failure, wasSteady: wasSteady)
        }
    }

    /// Handles the loss of the outgoing connection to a peer. Unacknowledged blocks are
    /// retransmitted on the next connection.
    private func lost(_ index: Int32, _ failure: LinkFailure, wasSteady: Bool) {
        let peer = peers[pointer: index]
        peer.pointee.connection = -1
        counters.resentBytes += UInt64(peer.pointee.queue.rewind())
        if wasSteady { peer.pointee.failures = 0 }
        peer.pointee.retryAt = now + pause(peer.pointee.failures, failure)
        peer.pointee.failures += 1
        due(peer.pointee.retryAt)
        // Report a wrong key or version even if the peer is already unreachable: a peer that starts
        // later first fails for another reason.
        let isNewCause = failure.needsOperator && !peer.pointee.hasAlertedOperator
        guard peer.pointee.isReachable != false || isNewCause else { return }
        if isNewCause { peer.pointee.hasAlertedOperator = true }
        peer.pointee.isReachable = false
        events.append(.unreachable(peer.pointee.node, failure))
    }

    private func pause(_ failures: Int, _ failure: LinkFailure) -> Duration {
        let limit =
            failure == .refused(.unknownNode) ? options.unknownRetryMax : options.retryMax
        let doubled = options.retryMin.nanoseconds << Int64(min(failures, 20))
        let most = min(doubled, limit.nanoseconds)
        return .nanoseconds(most / 2 + Int64(random.below(Int(most / 2) + 1)))
    }

    // MARK: Handshake

    /// Reads the hello on an accepted connection. Returns the number of bytes consumed.
    func readHello(_ slot: Int32, _ bytes: UnsafeRawBufferPointer) -> Int {
        switch LinkFormat.hello(bytes) {
        case .incomplete: return 0
        case .damaged:
            turnAway(slot, nil, .noHandshake)
            return bytes.count
        case .whole(let hello, let size):
            let verdict = validate(hello)
            // Raft messages should neither wake a worker nor wait for one.
            if verdict == .welcome, hello.identity.address.worker == .consensus,
                port.moveToClusterLoop(connections[pointer: slot].pointee.key)
            {
                connections[pointer: slot].pointee.isMoving = true
                return 0
            }
            respond(slot, verdict, admission: admit(hello, verdict))
            guard verdict == .welcome else {
                turnAway(slot, hello, verdict)
                return bytes.count
            }
            welcome(slot, hello.identity)
            if let address = hello.address {
                events.append(.isHandshakeDone(hello.identity.address.node, address))
            }
            return size
        }
    }

    private func validate(_ hello: LinkHello) -> LinkVerdict {
        let sender = hello.identity.address
        guard canWork(with: hello.versions) else { return .version }
        guard hello.identity.cluster == identity.cluster else {
            let isJoiner = hello.identity.cluster == .none && hello.front == nil
            return isJoiner && !port.admitsJoiners() ? .limit : .foreignCluster
        }
        guard hello.target == identity.address.node else { return .wrongNode }
        guard sender.node != identity.address.node else { return .duplicateID }
        guard !access.isBanned(sender.node, hello.identity.incarnation) else { return .removed }
        guard sender.worker == .consensus || Int(sender.worker.rawValue) < options.loopsMax
        else { return .limit }
        guard let index = find(sender.node), peers[pointer: index].pointee.isSet else {
            return .unknownNode
        }
        if isCopy(hello, of: peers[pointer: index]) { return .duplicateID }
        return isOver(peers[pointer: index], hello.identity.incarnation) ? .outdated : .welcome
    }

    /// Returns true if the node is currently connected at another address, which means that its
    /// data directory was copied. Two processes that acknowledge entries under one ID would form a
    /// false quorum. A node that has moved is accepted once the link to its old address has closed.
    private func isCopy(_ hello: LinkHello, of peer: UnsafeMutablePointer<LinkPeer>) -> Bool {
        let slot = peer.pointee.connection
        return slot >= 0 && connections[pointer: slot].pointee.phase == .open
            && peer.pointee.address != hello.address
    }

    /// Returns the identity that a front node asks for, or else passes its request on.
    private func admit(_ hello: LinkHello, _ verdict: LinkVerdict) -> FrontAdmission? {
        guard verdict == .foreignCluster, hello.identity.cluster == .none,
            let request = hello.front, let address = hello.address
        else { return nil }
        if let admission = access.admissions[request.ticket] { return admission }
        events.append(.admissionRequested(request, address))
        return nil
    }

    private func respond(_ slot: Int32, _ verdict: LinkVerdict, admission: FrontAdmission?) {
        control.removeAll()
        var welcome = LinkWelcome(identity, verdict, at: options.address)
        welcome.versions = options.versions
        welcome.admission = admission
        LinkFormat.encode(welcome, into: &control)
        say(slot)
    }

    private func turnAway(_ slot: Int32, _ hello: LinkHello?, _ verdict: LinkVerdict) {
        hangUp(slot, .refused(verdict), afterFlush: hello != nil)
        counters.turnedAway += 1
        // The owner would admit an unknown node as one that stores data.
        if let hello, hello.front != nil, verdict == .unknownNode || hello.identity.cluster == .none
        {
            return
        }
        if let told = lastRejectionReportedAt, now - told < .seconds(1) { return }
        lastRejectionReportedAt = now
        events.append(.turnedAway(hello, verdict))
    }

    private func welcome(_ slot: Int32, _ sender: LinkIdentity) {
        // The same remote loop has opened a newer connection, so close the older one.
        for other in connectionList where other != slot {
            let connection = connections[pointer: other].pointee
            if !connection.isOutgoing, connection.phase == .open,
                connection.sender == sender.address
            {
                hangUp(other, .replaced)
            }
        }
        enterOpen(slot, sender)
        guard let index = find(sender.address.node) else { return }
        _ = meet(index, sender.incarnation)
        // A peer that connects to this node is probably reachable, so cut a long backoff short.
        let soon = now + options.retryMin
        if peers[pointer: index].pointee.connection < 0,
            peers[pointer: index].pointee.retryAt > soon
        {
            peers[pointer: index].pointee.retryAt = soon
            due(soon)
        }
    }

    private func enterOpen(_ slot: Int32, _ sender: LinkIdentity) {
        let connection = connections[pointer: slot]
        connection.pointee.phase = .open
        connection.pointee.sender = sender.address
        connection.pointee.incarnation = sender.incarnation
        connection.pointee.openedAt = now
        connection.pointee.lastReceivedAt = now
        due(now + options.heartbeatInterval)
        port.setInputLimit(
            connection.pointee.key, options.blockBytesMax + LinkFrame.blockHeadSize)
    }

    /// Reads the response to this node's hello.
    func readWelcome(_ slot: Int32, _ bytes: UnsafeRawBufferPointer) -> Int {
        switch LinkFormat.welcome(bytes) {
        case .incomplete: return 0
        case .damaged: hangUp(slot, .damaged)
        case .whole(let welcome, let size):
            let index = connections[pointer: slot].pointee.peer
            let verdict = validate(welcome, of: index)
            if verdict == .welcome {
                peers[pointer: index].pointee.address = welcome.address
                begin(slot, index, welcome.identity)
                return size
            }
            if verdict == .version {
                hangUp(slot, .incompatible(own: options.versions, peer: welcome.versions))
                return bytes.count
            }
            let node = peers[pointer: index].pointee.node
            // Report only rejections by the peer, not this node's own rejection of the peer's
            // welcome.
            let isNew =
                verdict == welcome.verdict && peers[pointer: index].pointee.refusal != verdict
            if isNew { peers[pointer: index].pointee.refusal = verdict }
            hangUp(slot, .refused(verdict))
            if options.front != nil, identity.cluster == .none {
                events.append(.admissionResponded(node, welcome))
            } else if isNew {
                events.append(.refusedBy(node, verdict, welcome.identity))
            }
        }
        return bytes.count
    }

    private func validate(_ welcome: LinkWelcome, of index: Int32) -> LinkVerdict {
        let peer = peers[pointer: index]
        // This comes first, so that a new node does not ask to join a cluster that it cannot serve.
        guard canWork(with: welcome.versions) else { return .version }
        guard welcome.verdict == .welcome else { return welcome.verdict }
        guard welcome.identity.cluster == identity.cluster else { return .foreignCluster }
        guard welcome.identity.address.node == peer.pointee.node else { return .wrongNode }
        return isOver(peer, welcome.identity.incarnation) ? .outdated : .welcome
    }

    private func begin(_ slot: Int32, _ index: Int32, _ sender: LinkIdentity) {
        enterOpen(slot, sender)
        guard meet(index, sender.incarnation) else { return }
        let peer = peers[pointer: index]
        control.removeAll()
        LinkFrame.append(.begin, number: peer.pointee.queue.stream, to: &control)
        say(slot)
        counters.opened += 1
        peer.pointee.refusal = nil
        peer.pointee.isReachable = true
        peer.pointee.hasAlertedOperator = false
        markDirty(index)
        events.append(.reachable(sender.address.node, sender.incarnation))
    }

    // MARK: Node epochs

    /// Returns whether `life` is older than the latest known epoch of the peer. Always false during
    /// bootstrap, when a node may start from scratch and count its epochs from 1 again.
    private func isOver(_ peer: UnsafeMutablePointer<LinkPeer>, _ life: LivenessEpoch) -> Bool {
        guard !options.isBootstrapping, let known = peer.pointee.incarnation else { return false }
        return life < known
    }

    /// Records the epoch of a peer that sent something. If the epoch is new, drops the blocks that
    /// the old epoch had not acknowledged and notifies the owner. Returns false if the epoch is
    /// outdated.
    func meet(_ index: Int32, _ incarnation: LivenessEpoch) -> Bool {
        let peer = peers[pointer: index]
        guard let known = peer.pointee.incarnation else {
            peer.pointee.incarnation = incarnation
            return true
        }
        guard incarnation != known else { return true }
        guard !isOver(peer, incarnation) else { return false }
        peer.pointee.incarnation = incarnation
        peer.pointee.arrivals = LinkArrivals()
        dropUnconfirmed(index)
        for slot in connectionList {
            let connection = connections[pointer: slot].pointee
            if connection.phase == .open, connection.sender.node == peer.pointee.node,
                connection.incarnation != incarnation
            {
                hangUp(slot, .replaced)
            }
        }
        events.append(.ended(peer.pointee.node, known))
        return true
    }

    func dropUnconfirmed(_ index: Int32) {
        unconfirmed -= peers[pointer: index].pointee.queue.byteCount
        peers[pointer: index].pointee.queue.drop(beginning: nextStream())
    }
}
