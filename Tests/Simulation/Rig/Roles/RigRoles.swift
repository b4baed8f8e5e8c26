import Base
import Broker
import KV

/// Does for the nodes of a rig what the shell does for roles: it asks for identities, restarts
/// front nodes that have been forgotten, and completes changes of role.
///
/// Owned by a `Rig`. A node that waits for an identity counts as dead.
package final class RigRoles {
    private static let interval = Duration.milliseconds(50)

    /// The `cluster.role` of each node. A change takes effect at the node's next start.
    package var configured: [NodeRole]
    /// The nodes whose next start joins under a new identity.
    private(set) var disposable: Set<Int>
    /// The ticket or new ID of each node that is waiting to be admitted.
    private var joining: [Int: UInt64] = [:]
    /// The running nodes that have proposed that they have left.
    private var handedOver: Set<Int> = []
    /// A node that will store data writes its new ID to its disk before it asks to join.
    private var storedIDs: [Int: UInt64] = [:]
    private var requests: UInt64 = 0
    private var due = Instant.zero
    /// How often a front node has started with the ID of an earlier one.
    private(set) var reuseCount = 0

    init(_ roles: [NodeRole]) {
        configured = roles
        disposable = Set(roles.indices.filter { roles[$0] == .front })
    }

    var fronts: [Int] { configured.indices.filter { configured[$0] == .front } }
    var storing: [Int] { configured.indices.filter { configured[$0].storesData } }

    /// The worker that a client reaches instead, if this one's node accepts no clients.
    func worker(forClientOf worker: Int, workers: Int) -> Int {
        guard !configured[worker / workers].servesClients else { return worker }
        let open = configured.indices.filter { configured[$0].servesClients }
        return open[worker / workers % open.count] * workers + worker % workers
    }

    func recordExit(of node: Int) {
        if let id = joining[node], configured[node].storesData { storedIDs[node] = id }
        joining[node] = nil
        handedOver.remove(node)
    }

    /// Returns false if the node starts from its disk instead.
    func beginJoin(of node: Int) -> Bool {
        guard disposable.contains(node) else { return false }
        requests += 1
        joining[node] = storedIDs.removeValue(forKey: node) ?? 100 * requests
        return true
    }

    /// Called after each step.
    func act(_ rig: Rig) {
        guard rig.now >= due else { return }
        due = rig.now + Self.interval
        for node in configured.indices where !rig.paused.contains(node) {
            if let ticket = joining[node] {
                join(node, ticket, rig)
            } else if !rig.dead.contains(node), isForgotten(node, rig) || hasLeft(node, rig) {
                disposable.insert(node)
                rig.kill(node, losesPower: false)
                rig.revive(node)
            }
        }
    }

    /// A node starts only when every worker would accept its links.
    private func join(_ node: Int, _ ticket: UInt64, _ rig: Rig) {
        guard configured[node] == .front else {
            guard rig.replace(node, as: NodeID(ticket)) else { return }
            joining[node] = nil
            disposable.remove(node)
            return
        }
        let others = configured.indices.filter { !rig.dead.contains($0) }
        let offers = others.flatMap(rig.workers).map {
            rig.rigWorkers[$0].worker.host.nodeRegistry.admissions[ticket]
        }
        if case let offer?? = offers.first, offers.allSatisfy({ $0 == offer }),
            !others.contains(where: { rig.id(of: $0) == offer.node })
        {
            joining[node] = nil
            if offer.epoch.rawValue > 1 { reuseCount += 1 }
            return rig.restart(node, emptyAs: offer)
        }
        let seeds = others.filter { rig.areLinked(node, $0) }.flatMap(rig.workers)
        guard let asked = seeds.randomElement(using: &rig.random) else { return }
        rig.beginTurn(asked)
        rig.rigWorkers[asked].worker.nodeRequestedJoin(
            .front(FrontRequest(ticket: ticket)), from: .ip(.v4Loopback, port: UInt16(node + 1)))
    }

    private func isForgotten(_ node: Int, _ rig: Rig) -> Bool {
        disposable.contains(node)
            && rig.workers(of: node).contains { rig.links[$0]?.isRemoved == true }
    }

    private func hasLeft(_ node: Int, _ rig: Rig) -> Bool {
        guard !disposable.contains(node) else { return false }
        let records = configured.indices.map { rig.host(of: $0).nodeRegistry[rig.id(of: node)] }
        // The operator empties the directory of a node that crashed just when it had left.
        if records.contains(where: { $0?.isRejoining == true && $0?.standing == .gone }) {
            return true
        }
        guard let own = records[node], own.isRejoining else { return false }
        let workers = rig.workers(of: node)
        if own.standing == .leaves, rig.rigWorkers[workers].allSatisfy(\.worker.hasHandedOver),
            handedOver.insert(node).inserted
        {
            rig.beginTurn(workers.lowerBound)
            rig.rigWorkers[workers.lowerBound].worker.proposeNodeLeft()
        }
        return own.standing == .left
    }
}
