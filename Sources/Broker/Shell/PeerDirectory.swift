import Base
import KV

/// What the nodes of the cluster say of themselves, this one included: shown to operators, and
/// where clients go whose node ends.
///
/// Written by the cluster loop as gossip brings it, read by workers when somebody asks or a drain
/// begins; hence a lock. What must be true is in the roster, not here.
package final class PeerDirectory: Sendable {
    /// What one node says of itself.
    package struct Node: Equatable, Sendable {
        /// The release that runs there; empty if it has not said.
        package var version = ""
        /// Where clients reach it and no other; empty if they are not to know.
        package var clientAddress = ""
        package var clients: UInt32 = 0
        /// It answers, as far as the others know.
        package var isAlive = true
        /// Its disk has no room to spare: it cannot store more for others either.
        package var isDiskFull = false

        package init(version: String = "", clientAddress: String = "") {
            self.version = version
            self.clientAddress = clientAddress
        }
    }

    /// Addresses that one client is told: the first, and others if that fails.
    private static let referencesMax = 3

    private let nodes = Guarded<[NodeID: Node]>([:])

    package init() {}

    package subscript(_ node: NodeID) -> Node? {
        get { nodes.withLock { $0[node] } }
        set { nodes.withLock { $0[node] = newValue } }
    }

    /// Whether a node that lives has said that its disk is full, and another has too or is down. Of
    /// one alone the others take no notice: if it ends there are replicas elsewhere, but not in a
    /// cluster of two.
    package var haveFullDisks: Bool {
        nodes.withLock { nodes in
            let full = nodes.values.count { $0.isAlive && $0.isDiskFull }
            let dead = nodes.values.count { !$0.isAlive }
            return full > 0 && full + dead >= (nodes.count < 3 ? 1 : 2)
        }
    }

    /// Where clients of a node go that ends, those with fewest clients first.
    package func servers(besides node: NodeID, drained: Set<NodeID> = []) -> [String] {
        let others = nodes.withLock { $0 }.filter {
            $0.key != node && $0.value.isAlive && !$0.value.clientAddress.isEmpty
                && !drained.contains($0.key)
        }
        return others.sorted { ($0.value.clients, $0.key) < ($1.value.clients, $1.key) }
            .map(\.value.clientAddress)
    }

    /// What the client of that number is told: each begins with the next server [MQTT5 4.11].
    package static func reference(_ servers: [String], client: Int) -> String {
        (0..<min(servers.count, referencesMax)).map { servers[(client + $0) % servers.count] }
            .joined(separator: " ")
    }
}
