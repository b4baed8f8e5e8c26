import Base
import Raft

/// The messages of a recovery (`MessageKind.recovery`). Layout: Sources/FORMATS.md,
/// recovery.
package enum RecoveryMessage: Equatable, Sendable {
    /// A worker to its cluster loop and back, with a ticket.
    case request(UInt64, RecoveryRequest)
    case response(UInt64, RecoveryResponse)
    /// The coordinating cluster loop to the cluster loops of all survivors, and back.
    case poll(RecoveryPoll)
    case report(RecoveryReport)
    /// To the home worker of `system`: send the node registry and, if leader, expel these nodes.
    case expel(Set<NodeID>)
    /// A cluster loop to its workers and back, with the tick of the inquiry.
    case inquiry(tick: UInt64)
    case coverage(tick: UInt64, Coverage)
    /// To the first worker: create this range, empty.
    case create(RangeDescriptor)
    /// To the first worker. `begun`: ranges are being recovered. `recovered`: a range continues
    /// from the local replica; the last index is 0 if the range starts empty. `ended`: the node
    /// must start a new epoch.
    case begun
    case recovered(RangeID, lastIndex: UInt64)
    case ended
}

/// An operator's declaration that nodes are permanently lost.
package struct RecoveryRequest: Equatable, Sendable {
    package var lost: Set<NodeID>
    /// If false, the request is a dry run and changes nothing.
    package var acceptsDataLoss: Bool

    package init(lost: Set<NodeID>, acceptsDataLoss: Bool) {
        self.lost = lost
        self.acceptsDataLoss = acceptsDataLoss
    }
}

/// Whether a recovery is possible, and which ranges it affects.
package struct RecoveryResponse: Equatable, Sendable {
    /// The result of the survey. It applies to `nodes`.
    package enum Verdict: UInt8, Sendable, WireValue {
        case possible
        /// The nodes were declared lost but are alive.
        case heard
        /// The nodes were not declared lost but do not respond.
        case silent
        /// The nodes were declared lost, but no survivor knows them.
        case unknown
        /// Another request is being surveyed.
        case busy
        /// The request was sent to a front node.
        case front
    }

    package var verdict: Verdict
    package var nodes: Set<NodeID>
    package var ranges: [RangeID]
    package var lostSpans: [LostSpan] = []

    package init(_ verdict: Verdict, nodes: Set<NodeID> = [], ranges: [RangeID] = []) {
        self.verdict = verdict
        self.nodes = nodes
        self.ranges = ranges
    }
}

/// Asks a survivor to execute the orders and then send its report.
package struct RecoveryPoll: Equatable, Sendable {
    /// See `ConsensusMachine+Recovery`.
    enum Stage: UInt8, WireValue {
        case survey, repair, end
    }

    var round: UInt64
    var stage: Stage
    var lost: Set<NodeID>
    /// Whether orders were issued in this round or an earlier one.
    var hasForced = false
    var orders: [RecoveryOrder] = []
    /// Ranges whose replicas must be removed, and empty ranges that their voter must create.
    var superseded: [RangeID] = []
    var successors: [RangeDescriptor] = []
}

/// Orders a replica to force an entry in `term`, which is higher than its own term.
struct RecoveryOrder: Equatable {
    var bestReplica: ReplicaView
    var term: UInt64
}

/// A survivor's response to a poll.
package struct RecoveryReport: Equatable, Sendable {
    var round: UInt64
    /// The nodes in the survivor's node registry and Raft groups, and the nodes that have left.
    var known: Set<NodeID>
    var gone: Set<NodeID>
    /// The nodes declared lost that the survivor has heard from recently.
    var heard: Set<NodeID>
    /// True if the survivor's node registry shows the lost nodes as gone, or if it has no replica
    /// of `system`.
    var hasExpelled: Bool
    var views: [ReplicaView]
    var coverage: Coverage
}
