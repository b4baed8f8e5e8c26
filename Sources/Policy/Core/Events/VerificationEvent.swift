/// A fault that replica verification has found. The leader of the range reports it.
public enum VerificationEvent: Equatable, Sendable {
    /// The replica on `node` differs from the majority at a log index, and is being rebuilt.
    case diverged(range: String, node: UInt64, logIndex: Int)
    /// The state store of `node` failed its checksums while the range was read.
    case damaged(range: String, node: UInt64)
    /// The replicas on `nodes` differ or are damaged, and cannot be rebuilt safely.
    case unresolved(range: String, nodes: [UInt64])

    var described: EventDescription {
        switch self {
        case .diverged(let range, let node, let logIndex):
            (
                .replicaDiverged,
                [
                    ("range", .text(range)), ("node", .number(Int(clamping: node))),
                    ("logIndex", .number(logIndex)),
                    ("detail", .text("differs from the majority, and is being rebuilt")),
                ]
            )
        case .damaged(let range, let node):
            (
                .replicaDamaged,
                [
                    ("range", .text(range)), ("node", .number(Int(clamping: node))),
                    ("detail", .text("the node's files are damaged; check its disk")),
                ]
            )
        case .unresolved(let range, let nodes):
            (
                .rangeUnresolved,
                [
                    ("range", .text(range)), ("nodes", .list(nodes.map { String($0) })),
                    ("detail", .text(Self.unresolvedDetail)),
                ]
            )
        }
    }

    private static let unresolvedDetail =
        "no sound majority can rebuild these replicas, so nothing was changed; "
        + "run 'apus ctl cluster verify'"
}
