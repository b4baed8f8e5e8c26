import Base
import Inbox
import Policy

/// Graceful shutdown of a node. Closes every connection in an orderly way at the node's drain rate,
/// and redirects clients that support redirection to another node.
///
/// A node that an operator has drained (`NodeRegistry.Node.isDrained`) does the same but keeps
/// running. So does a node that cannot serve.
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

    /// Called when the node registry or the cluster view changes: this node may have been drained,
    /// partitioned or fenced, or may have returned to service.
    func updateDrainState() {
        let isWanted = host.isClustered && host.nodeRegistry[address.node]?.isDrained == true
        draining.setOutOfService(isWanted, now: now)
        let view = host.clusterView
        // A restart would not be admitted yet. Until then the majority may need this node's votes,
        // and its clients need a reason code.
        let delaysRestart = host.isOver && view.outside.contains(address.node) && !isDraining
        if host.isOver, !delaysRestart { port.nodeWasFenced() }
        draining.setService(view, isFenced: delaysRestart, now: now)
        draining.reviewQuorums(view, client.map, now: now)
    }

    private func otherServers() -> [String] {
        let drained = host.nodeRegistry.nodes.filter(\.value.isDrained).keys
        return options.peerDirectory.servers(
            besides: address.node, drained: Set(drained).union(host.clusterView.outside))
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
        let isMajorityStopping = draining.mustPostponeWill(
            of: session, key: InboxKeys.routingKey(sessionName(session)))
        guard draining.closesAll || isMajorityStopping else { return }
        if draining.isActive || isMajorityStopping {
            sessions.wills[session]?.pointee.recordDrain()
        } else {
            sessions.wills[session]?.pointee.recordOutage()
        }
        let outage = isMajorityStopping ? DrainController.majorityStops : draining.outageCause
        let cause = draining.isActive ? nil : outage
        guard session.pointee.phase == .live, !isMajorityStopping,
            let reference = serverReference(for: session, turn: Int(session.index))
        else {
            return disconnect(
                session, .serverShuttingDown, .disconnect(.byServer), reason: cause?.text,
                because: cause)
        }
        let isForGood = host.nodeRegistry[address.node]?.isLeaving == true
        disconnect(
            session, isForGood ? .serverMoved : .useAnotherServer,
            .disconnect(
                .serverRedirected(isPermanent: isForGood, serverReference: reference)),
            reason: cause?.text, serverReference: Array(reference.utf8), because: cause)
    }

    /// Describes, for the log, what a draining worker is still waiting for.
    package var pendingDrainWork: String {
        if host.clusterView.isNeeded { return "the replicas on other nodes to catch up" }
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
    /// The other nodes must also be able to do without this one.
    package var isDrained: Bool {
        guard isDraining, sessions.count == 0, !host.clusterView.isNeeded else { return false }
        return operations.count == 0 && groupReturns.isEmpty && fanOuts.stored.isEmpty
            && departures.isEmpty
            || isPendingWorkFutile
    }

    /// Whether the pending operations cannot commit, as on the last node of a cluster that is
    /// stopped. The fence of this epoch completes them, as it does after a crash.
    private var isPendingWorkFutile: Bool {
        if draining.service != .serving { return true }
        guard host.hasUnreachablePeers else { return false }
        let ranges = client.rangesWithPendingCommands.compactMap { client.map.descriptor($0) }
        return !ranges.isEmpty && ranges.allSatisfy(host.clusterView.lacksQuorum)
    }
}
