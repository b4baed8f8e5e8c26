/// A fault that replica verification has found. The leader of the range reports it.
public enum VerificationEvent: Equatable, Sendable {
    /// The replica on `node` differs from the majority at a log index, and is being rebuilt.
    case diverged(range: String, node: UInt64, logIndex: Int)
    /// The state store of `node` failed its checksums while the range was read.
    case damaged(range: String, node: UInt64)
    /// The replicas on `nodes` differ or are damaged, and cannot be rebuilt safely.
    case unresolved(range: String, nodes: [UInt64])

    var kind: EventKind {
        switch self {
        case .diverged: .replicaDiverged
        case .damaged: .replicaDamaged
        case .unresolved: .rangeUnresolved
        }
    }

    var fields: [EventField] { EventValue.fields(ofCase: self) + [("detail", .text(detail))] }

    private var detail: String {
        switch self {
        case .diverged: "differs from the majority, and is being rebuilt"
        case .damaged: "the node's files are damaged; check its disk"
        case .unresolved:
            "no sound majority can rebuild these replicas, so nothing was changed; "
                + "run 'apus ctl cluster verify'"
        }
    }
}
