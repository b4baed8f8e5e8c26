import Base
import Cluster
import EventLoops
import NodeAPI
import NodeSetup
import Policy

/// Applies changed cluster keys during a reload, unless they would cut this node off from a running
/// one. Used on the thread that reloads.
struct KeyRotation {
    /// How long to wait for gossip to bring the keys of a peer that was reloaded just before.
    private static let gossipTime = Duration.seconds(5)
    private static let pollInterval = Duration.milliseconds(50)

    let node: NodeID
    let keyring: ClusterKeyring?
    let peers: PeerDirectory
    let log: (EventLevel, String) -> Void

    /// Returns whether the keys have changed. After an error, the earlier keys stay in use.
    func reload(_ configuration: Configuration) throws(ClusterError) -> Bool {
        let fresh = try ClusterKeyFiles.read(configuration)
        guard let keyring, let fresh else {
            if (keyring == nil) != (fresh == nil) {
                log(.notice, "setting or removing cluster.keyFile requires a restart")
            }
            return false
        }
        guard fresh.ids != keyring.ids else { return false }
        let deadline = EventLoop.clock + Self.gossipTime
        while let obstacle = obstacle(from: keyring.ids, to: fresh.ids) {
            guard EventLoop.clock < deadline else { throw ClusterError(obstacle) }
            ThreadPause.wait(for: Self.pollInterval)
        }
        keyring.replace(with: fresh)
        let sent = KeyIDs(Array(fresh.ids.all.prefix(1)))
        log(.notice, "CLUSTER_KEYS the node sends with \(sent.text), and accepts \(fresh.ids.text)")
        return true
    }

    private func obstacle(from current: KeyIDs, to fresh: KeyIDs) -> String? {
        for (name, peer) in peers.running(besides: node) {
            switch fresh.conflict(with: KeyIDs(text: peer.keyIDs), current: current) {
            case nil: continue
            case .peerRefusesOwnKey:
                return "node \(name) does not accept the key in cluster.keyFile; first add that "
                    + "key to cluster.acceptedKeyFiles on every node, and reload each"
            case .peerKeyIsRefused:
                return "node \(name) still sends with a key that this node would refuse; keep "
                    + "that key in cluster.acceptedKeyFiles until every node has the new one in "
                    + "cluster.keyFile"
            }
        }
        return nil
    }
}
