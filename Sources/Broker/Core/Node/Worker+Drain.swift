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
        draining.beginShutdown(redirectingTo: otherServers())
        drainSome()
    }

    /// Whether the process is shutting down.
    package var isDraining: Bool { draining.isStopping }

    /// The roster has changed: an operator may have drained this node, or undone that.
    func followDrain() {
        let isWanted = host.isClustered && host.nodeRegistry[address.node]?.isDrained == true
        draining.setOutOfService(isWanted, now: now)
    }

    private func otherServers() -> [String] {
        let drained = host.nodeRegistry.nodes.filter(\.value.isDrained).keys
        return options.peerDirectory.servers(besides: address.node, drained: Set(drained))
    }

    /// Where else a client is served; nil if it would not understand, or no node says where it is.
    private func serverReference(for session: UnsafeMutablePointer<Session>, turn: Int) -> String? {
        let reference = draining.serverReference(turn: turn, now: now, findServers: otherServers)
        return session.pointee.windows.version == .v5 ? reference : nil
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

    /// Ends as many connections as the rate allows now.
    func drainSome() {
        while let index = draining.nextSession(in: sessions, overload, now: now) {
            sendAway(sessions[pointer: index], index)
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
            ? "" : ", and for room in the inboxes of \(groupReturns.groupCount) shared groups"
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
