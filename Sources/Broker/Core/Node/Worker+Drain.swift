import Base
import Policy

/// The slow end of a node that stops: every connection in good order, at the node's rate, and
/// clients that understand it on their way to another node.
///
/// A node that an operator has drained (`NodeRegistry.Node.isDrained`) does the same, and does not
/// end.
extension Worker {
    /// Ends every connection in good order, at the node's rate: SIGTERM.
    package func drain() {
        guard !isDraining else { return }
        isDraining = true
        drainCursor = 0
        findOtherServers()
        drainSome()
    }

    /// The roster has changed: an operator may have drained this node, or undone that.
    func followDrain() {
        otherServersHoldUntil = .zero
        let isWanted = host.isClustered && host.nodeRegistry[address.node]?.isDrained == true
        guard isWanted != isOutOfService else { return }
        isOutOfService = isWanted
        drainCursor = 0
        drainsAt = now
    }

    private func findOtherServers() {
        let drained = host.nodeRegistry.nodes.filter(\.value.isDrained).keys
        otherServers = options.peerDirectory.servers(besides: address.node, drained: Set(drained))
        // The list is behind a lock: it is not read for each client.
        otherServersHoldUntil = now + .seconds(1)
    }

    /// Where else a client is served; nil if it would not understand, or no node says where it is.
    private func serverReference(for session: UnsafeMutablePointer<Session>, turn: Int) -> String? {
        // A node that stops has left the gossip, and learns nothing new.
        if !isDraining, now >= otherServersHoldUntil { findOtherServers() }
        guard !otherServers.isEmpty, session.pointee.machine.version == .v5 else { return nil }
        return PeerDirectory.reference(otherServers, client: turn)
    }

    /// Answers a CONNECT while the node is out of service.
    func turnAway(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        let reason = "the node is drained"
        // Not by its index: refused clients use the same one, one after the other.
        let turn = Int(metrics.connectsShed & 0xFFFF)
        guard let reference = serverReference(for: session, turn: turn) else {
            return refuseEntry(.serverUnavailable, EventCause(reason), session, index)
        }
        metrics.connectsShed &+= 1
        writeConnack(
            session, .v5, .useAnotherServer, reason: reason, serverReference: Array(reference.utf8))
        end(
            session, index,
            .disconnect(.serverRedirected(isPermanent: false, serverReference: reference)))
    }

    /// A node that keeps running waits for a new connection's CONNECT, to answer it.
    private func mustGo(_ session: UnsafeMutablePointer<Session>) -> Bool {
        session.pointee.phase != .closing && (isDraining || session.pointee.phase != .awaitsConnect)
    }

    /// Ends as many connections as the rate allows now.
    func drainSome() {
        drainsAt = .distantFuture
        guard isDraining || isOutOfService else { return }
        while drainCursor < liveGenerations.count {
            let session = sessions[pointer: Int32(drainCursor)]
            if liveGenerations[drainCursor] != 0, mustGo(session) {
                guard nodeLoad.leavers.take(1, limits.drainRate, now: now) else {
                    drainsAt = now + .milliseconds(10)
                    return
                }
                sendAway(session, Int32(drainCursor))
            }
            drainCursor += 1
        }
    }

    /// A client is told where else it is served, if nodes say where that is [MQTT5 4.11].
    private func sendAway(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        session.pointee.cold?.isSentAway = true
        guard session.pointee.phase == .live,
            let reference = serverReference(for: session, turn: Int(index))
        else {
            return disconnect(session, index, .serverShuttingDown, .disconnect(.byServer))
        }
        let isForGood = host.nodeRegistry[address.node]?.isLeaving == true
        disconnect(
            session, index, isForGood ? .serverMoved : .useAnotherServer,
            .disconnect(
                .serverRedirected(isPermanent: isForGood, serverReference: reference)),
            serverReference: Array(reference.utf8))
    }

    /// What keeps a draining worker, in words for the log.
    package var drainObstacle: String {
        let ranges = client.debtors.prefix(4).map { "\($0.store) range \($0.number)" }
        let groups =
            groupReturns.isEmpty
            ? "" : ", and for room in the inboxes of \(groupReturns.count) shared groups"
        return "\(sessions.count) clients and \(operations.count) pending operations"
            + (ranges.isEmpty ? "" : ", including some on " + ranges.joined(separator: ", "))
            + groups
    }

    /// Draining, and every connection has ended, nothing is waited for, and what members of shared
    /// groups left unacknowledged is in the groups' inboxes.
    package var isDrained: Bool {
        isDraining && sessions.count == 0 && operations.count == 0 && groupReturns.isEmpty
    }
}
