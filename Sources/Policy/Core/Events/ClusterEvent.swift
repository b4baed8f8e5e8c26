/// A change of the cluster's members or of its quorum, as seen by the node that reports it.
public enum ClusterEvent: Equatable, Sendable {
    /// A node of the cluster.
    public struct Member: Equatable, Sendable {
        public var id: UInt64
        /// Empty if the node has not registered its name.
        public var name: String
        /// The address at which other nodes reach it.
        public var address: String

        public init(id: UInt64, name: String, address: String) {
            self.id = id
            self.name = name
            self.address = address
        }

        /// The name and the address, for a list of nodes.
        var summary: String { "\(name.isEmpty ? String(id) : name) (\(address))" }

        fileprivate var fields: [EventField] {
            [
                ("name", .text(name)), ("address", .text(address)),
                ("node", .number(Int(clamping: id))),
            ]
        }
    }

    /// How a node that announced no stop was found to be down.
    public enum Failure: Sendable {
        /// It stopped responding, and the cluster declared it dead.
        case silent
        /// It started again before the cluster declared it dead.
        case restarted
        /// It was already absent when the reporting node started.
        case absent

        fileprivate var text: String {
            switch self {
            case .silent: "stopped responding without a shutdown: it crashed, hangs or is cut off"
            case .restarted: "restarted without a shutdown"
            case .absent: "has not responded since this node started"
            }
        }
    }

    case joined(Member)
    /// The node has announced an orderly shutdown. No `down` follows.
    case stopping(Member)
    case down(Member, Failure)
    case back(Member)
    case drained(Member)
    case undrained(Member)
    case leaving(Member)
    case left(Member)
    case evicted(Member)
    /// `ranges` of `total` ranges have no majority that the reporting node can reach.
    case quorumLost(ranges: Int, total: Int, unreachable: [Member])
    case quorumRegained(seconds: Int)
    /// Both nodes run, but `to` does not hear `from`. The `excluded` nodes serve no clients.
    case linkBroken(from: Member, to: Member, excluded: [Member])
    case linkRestored(from: Member, to: Member)
    /// A rebalance has started or ended. `atRisk` clients may have missed messages.
    case rebalance(state: String, disconnected: Int, atRisk: Int, detail: String)

    var kind: EventKind {
        switch self {
        case .joined: .nodeJoined
        case .stopping: .nodeStopping
        case .down: .nodeDown
        case .back: .nodeBack
        case .drained: .nodeDrained
        case .undrained: .nodeUndrained
        case .leaving: .nodeLeaving
        case .left: .nodeLeft
        case .evicted: .nodeEvicted
        case .quorumLost: .quorumLost
        case .quorumRegained: .quorumRegained
        case .linkBroken: .linkBroken
        case .linkRestored: .linkRestored
        case .rebalance: .rebalance
        }
    }

    var fields: [EventField] {
        switch self {
        case .joined(let node), .back(let node), .drained(let node), .undrained(let node),
            .leaving(let node), .left(let node), .evicted(let node):
            node.fields
        case .stopping(let node): node.fields + [("detail", .text("announced an orderly shutdown"))]
        case .down(let node, let failure): node.fields + [("detail", .text(failure.text))]
        case .quorumLost(let ranges, let total, let unreachable):
            [
                ("ranges", .number(ranges)), ("totalRanges", .number(total)),
                ("unreachable", .list(unreachable.map(\.summary))),
                ("detail", .text(unreachable.isEmpty ? Self.stalled : Self.outnumbered)),
            ]
        case .quorumRegained, .linkBroken, .linkRestored, .rebalance:
            EventValue.fields(ofCase: self)
        }
    }

    private static let outnumbered =
        "too few voters respond; start or reconnect the unreachable nodes"
    private static let stalled =
        "no leader responds although all nodes are reachable; check their disks and load"
}
