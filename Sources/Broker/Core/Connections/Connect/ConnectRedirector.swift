import Base
import KV
import NodeAPI

/// Decides whether this node has so many more clients than the others that it redirects new ones
/// (`cluster.redirectAbovePercent`).
///
/// Owned by one worker. It caches the other nodes' numbers, which come from the gossip.
struct ConnectRedirector {
    /// A smaller excess is chance.
    private static let excessMin = 10
    /// The gossip lags by about this much, so it is compared with an own number of the same age.
    /// Otherwise every node would think itself the fullest while clients connect to all of them.
    private static let gossipAge = Duration.seconds(6)
    private static let cacheTime = Duration.milliseconds(500)

    private var targets = RedirectTargets()
    /// This node's clients at the last CONNECT of each `cacheTime`, oldest first. Only the first
    /// can be much older than `gossipAge`.
    private var samples: [(endsAt: Instant, clients: Int)] = []

    /// Returns the Server Reference for a new client, or nil if it may stay.
    mutating func reference(
        _ options: WorkerOptions, _ host: RangeHost, percent: Int, turn: UInt64, now: Instant
    ) -> String? {
        let clients = options.load.clients
        if let last = samples.indices.last, now < samples[last].endsAt {
            samples[last].clients = clients
            return targets.reference(turn: turn)
        }
        samples.append((now + Self.cacheTime, clients))
        while samples.count > 1, samples[1].endsAt + Self.gossipAge <= now { samples.removeFirst() }
        let own = min(clients, samples[0].clients)
        targets = RedirectTargets()
        let others = host.nodeRegistry.alive.filter {
            $0 != options.address.node && host.nodeRegistry[$0]?.acceptsClients == true
                && !host.clusterView.isImpaired($0)
        }.compactMap { options.peerDirectory[$0] }.filter { $0.isAlive && !$0.isDiskFull }
        let mean = others.reduce(own) { $0 + Int($1.clients) } / (others.count + 1)
        guard own - mean > max(Self.excessMin, mean * percent / 100) else { return nil }
        for other in others { targets.add(other.clientAddress, room: mean - Int(other.clients)) }
        return targets.reference(turn: turn)
    }
}
