/// What a node does in its cluster (`cluster.role`).
package enum NodeRole: String, CaseIterable, Sendable {
    /// Serves clients and holds replicas.
    case full
    /// Serves clients. Its only replica is a learner of `system`, which it fetches at every start.
    case front
    /// Holds replicas, and has no MQTT listener.
    case store

    package var servesClients: Bool { self != .store }
    package var storesData: Bool { self != .front }

    /// The number that stands for the role in messages and rows.
    package var code: UInt8 {
        switch self {
        case .full: 0
        case .front: 1
        case .store: 2
        }
    }

    package init(code: UInt8) throws(ByteShortage) {
        guard let role = Self.allCases.first(where: { $0.code == code }) else {
            throw ByteShortage()
        }
        self = role
    }
}
