import Base
import Policy

/// Whether this node is in service, and where its clients should go if it is not.
extension WorkerServices {
    /// Whether the process is shutting down.
    var isDraining: Bool { draining.isStopping }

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

    func otherServers() -> [String] {
        let drained = host.nodeRegistry.nodes.filter(\.value.isDrained).keys
        return options.peerDirectory.servers(
            besides: address.node, drained: Set(drained).union(host.clusterView.outside))
    }

    /// Returns the Server Reference for redirecting a client. Returns nil if the client does not
    /// use MQTT 5.0 or no other node advertises an address.
    func serverReference(for session: SessionHandle, turn: Int) -> String? {
        let reference = draining.serverReference(turn: turn, now: now, findServers: otherServers)
        return session.pointee.windows.version == .v5 ? reference : nil
    }

    /// Rejects or redirects a CONNECT while the node is out of service.
    func turnAway(_ session: SessionHandle) {
        let reason = "the node is drained"
        // Do not rotate by session index: successive rejected clients reuse the same index.
        let turn = Int(metrics[.connectsShed] & 0xFFFF)
        guard let reference = serverReference(for: session, turn: turn) else {
            return rejectAtAdmission(.serverUnavailable, EventCause(reason), session)
        }
        metrics[.connectsShed] &+= 1
        writeConnack(
            session, .v5, .useAnotherServer, reason: reason, serverReference: Array(reference.utf8))
        closeConnection(
            session,
            .disconnect(.serverRedirected(isPermanent: false, serverReference: reference)))
    }
}
