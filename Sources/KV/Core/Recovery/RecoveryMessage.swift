import Base
import Raft

/// What is said in a recovery (`MessageKind.recovery`). Layout: Docs/FORMATS.md, recovery.
package enum RecoveryMessage: Equatable, Sendable {
    /// A worker to its cluster loop and back, with a ticket.
    case request(UInt64, RecoveryRequest)
    case response(UInt64, RecoveryResponse)
    /// That cluster loop to those of all survivors, and back.
    case poll(RecoveryPoll)
    case report(RecoveryReport)
    /// To the home of `system`: it tells its roster, and expels these nodes if it leads.
    case expel(Set<NodeID>)
    /// A cluster loop to its workers and back, with the tick of the question.
    case inquiry(tick: UInt64)
    case coverage(tick: UInt64, Coverage)
    /// To the first worker: it begins this range, empty.
    case create(RangeDescriptor)
    /// To the first worker: ranges are being recovered; one goes on from the replica here; the node
    /// is to begin a new life. The last index of a range that begins empty is 0.
    case begun
    case recovered(RangeID, lastIndex: UInt64)
    case ended
}

/// An operator says that nodes are lost for good.
package struct RecoveryRequest: Equatable, Sendable {
    package var lost: Set<NodeID>
    /// Without it nothing is changed.
    package var acceptsDataLoss: Bool

    package init(lost: Set<NodeID>, acceptsDataLoss: Bool) {
        self.lost = lost
        self.acceptsDataLoss = acceptsDataLoss
    }
}

/// Whether a recovery can be made, and of which ranges.
package struct RecoveryResponse: Equatable, Sendable {
    /// What is to be said of `nodes`.
    package enum Verdict: UInt8, Sendable {
        case possible
        /// They were named, and live.
        case heard
        /// They were not named, and do not answer.
        case silent
        /// They were named, and nobody knows them.
        case unknown
        /// Another request is being looked at.
        case busy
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

/// Asks a survivor for its report, after it has carried out the orders.
package struct RecoveryPoll: Equatable, Sendable {
    /// See `ConsensusMachine+Recovery`.
    enum Stage: UInt8 {
        case survey, repair, end
    }

    var round: UInt64
    var stage: Stage
    var lost: Set<NodeID>
    /// There were orders, in this round or before.
    var hasForced = false
    var orders: [RecoveryOrder] = []
    /// Ranges whose replicas are to end, and empty ones that their voter is to begin.
    var superseded: [RangeID] = []
    var successors: [RangeDescriptor] = []
}

/// A replica is to impose an entry in this term, which is above its own.
struct RecoveryOrder: Equatable {
    var transferee: ReplicaView
    var term: UInt64
}

/// What a survivor knows.
package struct RecoveryReport: Equatable, Sendable {
    var round: UInt64
    /// Nodes of its roster and of its groups, and those that have gone.
    var known: Set<NodeID>
    var gone: Set<NodeID>
    /// Those of the lost that it has heard lately.
    var heard: Set<NodeID>
    /// Its roster says that the lost have gone, or it has no replica of `system`.
    var hasExpelled: Bool
    var views: [ReplicaView]
    var coverage: Coverage
}
