import Base
import KV

/// The metadata that the cluster's nodes, including this one, report about themselves. It is shown
/// to operators and used to redirect the clients of a node that is stopping.
///
/// Protected by a lock, because the cluster loop writes it as gossip arrives, and workers read it
/// for admin requests and when a drain begins. It is advisory: authoritative state is in the node
/// registry.
package final class PeerDirectory: Sendable {
    /// What a node that stores data tells the others about the space for queues.
    package struct Storage: Equatable, Sendable {
        /// The budget for queued messages, and the free disk space above the reserve, in bytes.
        package let budget: Int
        package let free: Int

        package init(budget: Int, free: Int) {
            self.budget = max(budget, 1)
            self.free = max(free, 0)
        }
    }

    /// The metadata of one node.
    package struct Node: Equatable, Sendable {
        /// The release that the node runs; empty if it has not reported one.
        package var version = ""
        /// The address at which clients reach this specific node; empty if it is not to be given to
        /// clients.
        package var clientAddress = ""
        package var clients: UInt32 = 0
        /// The IDs of the node's cluster keys, as it gossips them. Empty if it reports none.
        package var keyIDs = ""
        /// Whether the node responds, as far as the other nodes know.
        package var isAlive = true
        /// Whether the node's disk is full, so that it cannot store more as a replica for other
        /// nodes either.
        package var isDiskFull = false
        package var stoppedTenants = StoppedTenants()
        /// Reported by the nodes that store data; by 0.6.0 only once there was a front node.
        package var storage: Storage?
        /// The last epoch in which the node announced an orderly shutdown.
        package var announcedStop: LivenessEpoch?

        package init(version: String = "", clientAddress: String = "") {
            self.version = version
            self.clientAddress = clientAddress
        }
    }

    /// The maximum number of addresses given to one client: the first choice and its fallbacks.
    private static let referencesMax = 3

    private let nodes = Guarded<[NodeID: Node]>([:])
    private let nodeRegistry = Guarded(NodeRegistry())
    /// This node, and the distinct voter sets of the ranges that hold messages.
    private let placement = Guarded<(own: NodeID?, voters: Set<[NodeID]>)>((nil, []))
    private let ownStops = Guarded(StoppedTenants())

    package init() {}

    /// Gossip remembers a removed node as dead for a day, but it must not count as a member.
    package func follow(_ update: NodeRegistry) { nodeRegistry.withLock { $0 = update } }

    /// Records the voters of the ranges that hold messages, as the node `own` knows them.
    package func follow(voters: [[NodeID]], on own: NodeID) {
        let distinct = Set(voters.filter { !$0.isEmpty }.map { $0.sorted() })
        placement.withLock { $0 = (own, distinct) }
    }

    /// The voters of each range, with `own` for this node. Until the ranges are known, all nodes
    /// that store data count as the voters of one.
    private func voterSets(own: Node) -> [[Node]] {
        let (ownID, known) = placement.withLock { $0 }
        let (registry, stores) = (nodeRegistry.withLock { $0 }, members(where: \.storesData))
        func state(of id: NodeID) -> Node {
            if id == ownID { return own }
            var unheard = Node()
            unheard.isAlive = registry[id]?.isOver == false
            return stores[id] ?? unheard
        }
        return (known.isEmpty ? [Array(stores.keys)] : Array(known)).map { $0.map(state) }
    }

    private func members(where isWanted: (NodeRole) -> Bool) -> [NodeID: Node] {
        let registry = nodeRegistry.withLock { $0 }
        return nodes.withLock { $0 }.filter { node, _ in
            registry[node].map { $0.standing != .gone && !$0.isJoining && isWanted($0.role) }
                ?? true
        }
    }

    /// The space for queues that every range has on a majority of its voters, without this node.
    /// Nil until another voter has reported its space.
    package var storage: Storage? {
        let ranges = voterSets(own: Node()).compactMap { voters -> Storage? in
            let all = voters.filter(\.isAlive).compactMap(\.storage)
            guard !all.isEmpty else { return nil }
            let rank = max(all.count - (voters.count / 2 + 1), 0)
            return Storage(
                budget: all.map(\.budget).sorted()[rank], free: all.map(\.free).sorted()[rank])
        }
        guard let budget = ranges.map(\.budget).min(), let free = ranges.map(\.free).min() else {
            return nil
        }
        return Storage(budget: budget, free: free)
    }

    package subscript(_ node: NodeID) -> Node? {
        get { nodes.withLock { $0[node] } }
        set { nodes.withLock { $0[node] = newValue } }
    }

    /// Whether some range has a voter with a full disk, and no majority of live voters with room.
    package func needsFullDisk(isOwnFull: Bool) -> Bool {
        var own = Node()
        own.isDiskFull = isOwnFull
        return voterSets(own: own).contains { voters in
            let live = voters.filter(\.isAlive)
            let withRoom = live.count { !$0.isDiskFull }
            return withRoom < live.count && 2 * withRoom <= voters.count
        }
    }

    /// What this node tells the others.
    package var ownStoppedTenants: StoppedTenants {
        get { ownStops.withLock { $0 } }
        set { ownStops.withLock { $0 = newValue } }
    }

    /// What the others tell this node.
    package var stoppedTenants: StoppedTenants {
        members(where: \.storesData).values.filter(\.isAlive).reduce(into: StoppedTenants()) {
            $0.formUnion($1.stoppedTenants)
        }
    }

    /// The other members that respond, each with its name for a message.
    package func running(besides node: NodeID) -> [(name: String, node: Node)] {
        let registry = nodeRegistry.withLock { $0 }
        let others = members { _ in true }.filter { $0.key != node && $0.value.isAlive }
        return others.sorted { $0.key < $1.key }.map { id, peer in
            let name = registry[id]?.name ?? ""
            return (
                name.isEmpty ? "\(id.rawValue)" : "\(id.rawValue) (\(name.escapedForLog))", peer
            )
        }
    }

    /// The client addresses to which a stopping node redirects its clients, least loaded first.
    package func servers(besides node: NodeID, drained: Set<NodeID> = []) -> [String] {
        let others = members(where: \.servesClients).filter {
            $0.key != node && $0.value.isAlive && !$0.value.clientAddress.isEmpty
                && !drained.contains($0.key)
        }
        return others.sorted { ($0.value.clients, $0.key) < ($1.value.clients, $1.key) }
            .map(\.value.clientAddress)
    }

    /// The Server Reference for client number `client`. Each client's list starts with the next
    /// server in turn [MQTT5 4.11].
    package static func reference(_ servers: [String], client: Int) -> String {
        (0..<min(servers.count, referencesMax)).map { servers[(client + $0) % servers.count] }
            .joined(separator: " ")
    }
}
