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
    private let ownStops = Guarded(StoppedTenants())

    package init() {}

    /// Gossip remembers a removed node as dead for a day, but it must not count as a member.
    package func follow(_ update: NodeRegistry) { nodeRegistry.withLock { $0 = update } }

    private func members(where isWanted: (NodeRole) -> Bool) -> [NodeID: Node] {
        let registry = nodeRegistry.withLock { $0 }
        return nodes.withLock { $0 }.filter { node, _ in
            registry[node].map { $0.standing != .gone && !$0.isJoining && isWanted($0.role) }
                ?? true
        }
    }

    /// The space that the other stores have for queues; nil until one has reported it. With
    /// `sparesFullest`, the smallest values of three or more are ignored, as in `haveFullDisks`.
    package func storage(sparesFullest: Bool) -> Storage? {
        let all = members(where: \.storesData).values.filter(\.isAlive).compactMap(\.storage)
        guard !all.isEmpty else { return nil }
        let rank = sparesFullest && all.count >= 3 ? 1 : 0
        return Storage(
            budget: all.map(\.budget).sorted()[rank], free: all.map(\.free).sorted()[rank])
    }

    package subscript(_ node: NodeID) -> Node? {
        get { nodes.withLock { $0[node] } }
        set { nodes.withLock { $0[node] = newValue } }
    }

    /// Whether a live node has reported a full disk, and a second node is also full or is down. A
    /// single full disk is ignored, because other replicas remain if that node stops. In a cluster
    /// of two, one full disk is enough. Front nodes do not count.
    package var haveFullDisks: Bool {
        let nodes = members(where: \.storesData)
        let full = nodes.values.count { $0.isAlive && $0.isDiskFull }
        let dead = nodes.values.count { !$0.isAlive }
        return full > 0 && full + dead >= (nodes.count < 3 ? 1 : 2)
    }

    /// Whether the others could store everything if this node's disk were full: `haveFullDisks` as
    /// they would see it.
    package var canSpareOwnDisk: Bool {
        let nodes = members(where: \.storesData)
        return nodes.count >= 3 && nodes.values.allSatisfy { $0.isAlive && !$0.isDiskFull }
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
