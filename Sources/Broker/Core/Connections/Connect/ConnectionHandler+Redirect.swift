import Base
import KV
import MQTT
import Policy

/// Sends new clients to other nodes; see `ConnectRedirector`.
extension ConnectionHandler {
    /// Workers start at different turns, or all would send their first client to the same node.
    func nextReferenceTurn() -> UInt64 {
        referenceTurn &+= 1
        return referenceTurn &+ services.options.seed
    }

    /// Sends an authenticated MQTT 5 client to an emptier node. Returns false if it may stay.
    func redirects(_ packet: ConnectPacket, _ session: SessionHandle) -> Bool {
        guard packet.version == .v5, host.isClustered else { return false }
        let turn = nextReferenceTurn()
        let reference = redirector.reference(
            services.options, host, percent: services.limits.redirectAbovePercent,
            turn: turn,
            now: services.now)
        let client =
            packet.clientID.isEmpty
            ? BucketHash.hash(Array((session.pointee.peerAddress?.description ?? "").utf8))
            : session.pointee.publisherHash
        guard let reference, nodeLoad.redirected.add(client, now: services.now) else {
            return false
        }
        let cause = EventCause("other nodes have fewer clients", "cluster.redirectAbovePercent")
        services.writeConnack(
            session, .v5, .useAnotherServer, reason: cause.text,
            serverReference: Array(reference.utf8))
        closeConnection(
            session, .disconnect(.serverRedirected(isPermanent: false, serverReference: reference)),
            because: cause)
        return true
    }
}
