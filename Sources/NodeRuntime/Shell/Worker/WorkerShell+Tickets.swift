import Base
import EventLoops
import KV

/// Exchanges the secrets of TLS session tickets with the other nodes, so that a client can resume
/// its TLS session on any of them.
///
/// The first loop sends all secrets that it knows when a link opens, and its own after each
/// rotation. They travel only over links, which are encrypted if the cluster has a key.
extension WorkerShell {
    /// Rotates the secrets when that is due. Called on the first loop, about once a second.
    func renewTicketSecrets() {
        guard options.ticketSecrets?.renew(now: loop.now) == true, let links else { return }
        for node in worker.host.nodeRegistry.nodes.keys
        where node != options.node && links.isReachable(node) {
            sendTicketSecrets(to: node, includingOthers: false)
        }
    }

    func sendTicketSecrets(to node: NodeID, includingOthers: Bool) {
        guard loop.worker == WorkerIndex(0), let secrets = options.ticketSecrets else { return }
        let now = loop.now
        worker.sendBuffer.send(.ticketSecrets, to: WorkerAddress(node: node, worker: loop.worker)) {
            secrets.encode(includingOthers: includingOthers, now: now, into: &$0)
        }
    }

    func ticketSecretsReceived(_ encoded: RawSpan) {
        options.ticketSecrets?.learn(encoded, now: loop.now)
    }
}
