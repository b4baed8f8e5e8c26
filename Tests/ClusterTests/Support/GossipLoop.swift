import Base
import Cluster
import EventLoops

/// The handler of a loop that only runs gossip.
final class GossipLoop: LoopHandler {
    let gossip: Gossip
    private unowned(unsafe) let loop: EventLoop
    private var isDraining = false

    init(_ gossip: Gossip, on loop: EventLoop) {
        self.gossip = gossip
        // The loop owns this handler and therefore outlives it.
        self.loop = loop
    }

    func started(_ loop: EventLoop) {}
    func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
    ) { _ = gossip.accepted(connection, listener: listener, peer: peer) }
    func connected(_ connection: ConnectionID) { _ = gossip.connected(connection) }
    func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
        _ = gossip.connectFailed(connection)
    }
    func received(
        _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
    ) -> Int { gossip.received(connection, bytes) ?? bytes.count }
    func closed(_ connection: ConnectionID, reason: CloseReason) {
        _ = gossip.closed(connection)
    }
    func outputDrained(_ connection: ConnectionID) {}
    func fired(_ token: UInt64) { _ = gossip.fired(token) }
    func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {}
    func datagram(
        _ bytes: UnsafeMutableRawBufferPointer, from peer: PeerAddress, socket: Int
    ) { _ = gossip.datagram(bytes, from: peer, socket: socket) }
    func turnEnding() {
        gossip.turnEnding()
        if isDraining, !gossip.isGossiping { loop.stop() }
    }
    func draining() {
        isDraining = true
        gossip.leave()
    }
}
