import Base
import Policy

/// Graceful shutdown of a node. Closes every connection in an orderly way at the node's drain rate,
/// and redirects clients that support redirection to another node.
///
/// A node that an operator has drained (`NodeRegistry.Node.isDrained`) does the same but keeps
/// running.
extension Worker {
    /// Starts closing every connection in an orderly way, at the node's drain rate. Called on
    /// SIGTERM.
    package func drain() {
        guard !isDraining else { return }
        draining.beginShutdown(redirectingTo: otherServers())
        drainSome()
    }

    /// Whether the process is shutting down.
    package var isDraining: Bool { draining.isStopping }

    /// Called when the node registry changes: an operator may have drained this node or returned it
    /// to service.
    func updateDrainState() {
        let isWanted = host.isClustered && host.nodeRegistry[address.node]?.isDrained == true
        draining.setOutOfService(isWanted, now: now)
    }

    private func otherServers() -> [String] {
        let drained = host.nodeRegistry.nodes.filter(\.value.isDrained).keys
        return options.peerDirectory.servers(besides: address.node, drained: Set(drained))
    }

    /// Returns the Server Reference for redirecting a client. Returns nil if the client does not
    /// use MQTT 5.0 or no other node advertises an address.
    private func serverReference(for session: SessionHandle, turn: Int) -> String? {
        let reference = draining.serverReference(turn: turn, now: now, findServers: otherServers)
        return session.pointee.windows.version == .v5 ? reference : nil
    }

    /// Rejects or redirects a CONNECT while the node is out of service.
    func turnAway(_ session: SessionHandle) {
        let reason = "the node is drained"
        // Do not rotate by session index: successive rejected clients reuse the same index.
        let turn = Int(metrics.connectsShed & 0xFFFF)
        guard let reference = serverReference(for: session, turn: turn) else {
            return rejectAtAdmission(.serverUnavailable, EventCause(reason), session)
        }
        metrics.connectsShed &+= 1
        writeConnack(
            session, .v5, .useAnotherServer, reason: reason, serverReference: Array(reference.utf8))
        closeConnection(
            session,
            .disconnect(.serverRedirected(isPermanent: false, serverReference: reference)))
    }

    /// Closes as many connections as the drain rate currently allows.
    func drainSome() {
        while let index = draining.nextSession(in: sessions, overload, now: now) {
            disconnectForDrain(sessions[index])
        }
    }

    /// Disconnects a client, with a Server Reference if other nodes advertise their addresses
    /// [MQTT5 4.11].
    private func disconnectForDrain(_ session: SessionHandle) {
        session.pointee.cold?.will.recordDrain()
        guard session.pointee.phase == .live,
            let reference = serverReference(for: session, turn: Int(session.index))
        else {
            return disconnect(session, .serverShuttingDown, .disconnect(.byServer))
        }
        let isForGood = host.nodeRegistry[address.node]?.isLeaving == true
        disconnect(
            session, isForGood ? .serverMoved : .useAnotherServer,
            .disconnect(
                .serverRedirected(isPermanent: isForGood, serverReference: reference)),
            serverReference: Array(reference.utf8))
    }

    /// Describes, for the log, what a draining worker is still waiting for.
    package var pendingDrainWork: String {
        let ranges = client.rangesWithPendingCommands.prefix(4).map {
            "\($0.store) range \($0.number)"
        }
        let groups =
            groupReturns.isEmpty
            ? "" : ", and for room in the inboxes of \(groupReturns.groupCount) shared groups"
        return "\(sessions.count) clients and \(operations.count) pending operations"
            + (ranges.isEmpty ? "" : ", including some on " + ranges.joined(separator: ", "))
            + groups
    }

    /// Whether draining is complete: every connection has closed, no operation is pending, and the
    /// messages that members of shared groups left unacknowledged are back in the groups' inboxes.
    package var isDrained: Bool {
        isDraining && sessions.count == 0 && operations.count == 0 && groupReturns.isEmpty
            && fanOuts.stored.isEmpty
    }
}
