import Base
import Broker
import WebSocket

/// Identifies the client behind a WebSocket upgrade, given the proxies and origins that the
/// listener trusts.
extension UpgradeOptions {
    /// Whether a peer is a trusted proxy. A Unix socket (nil) counts as loopback.
    func trusts(_ peer: IPAddress?) -> Bool {
        trustedProxies.contains { $0.contains(peer ?? .v4Loopback) }
    }

    /// The client of a request that came from `peer`.
    package func client(of request: UpgradeRequest, from peer: PeerName) -> PeerName {
        var client = peer
        let forwarding = request.forwarding
        if request.hasForeignOrigin {
            client.notLocalReason =
                "the WebSocket was opened from another origin; list it in "
                + "listeners.\(peer.listener).origins to trust it"
        }
        guard forwarding.isForwarded else { return client }
        guard trusts(peer.address) else {
            client.notLocalReason =
                "the request came through a proxy that is not in "
                + "listeners.\(peer.listener).trustedNetworks"
            return client
        }
        if let address = forwarding.client(trusting: trustedProxies) {
            (client.address, client.port, client.isRelayed) = (address, 0, true)
        }
        if !forwarding.isAllLoopback || peer.address?.isLoopback == false {
            client.notLocalReason = "the request came through a proxy"
        }
        return client
    }
}
