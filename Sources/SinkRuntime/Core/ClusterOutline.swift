import Base
import KV
import NodeAPI

/// The facts about a cluster whose change wakes the quiet sinks. The nodes decide who owns a
/// partition, and a new leader knows nothing of a reader's credit.
struct ClusterOutline: Equatable {
    private struct Node: Equatable {
        let id: NodeID
        let epoch: LivenessEpoch
        let state: AdminNode.State
        let isDrained, isReachable: Bool
    }

    private struct Leader: Equatable {
        let boundaryVersion, term: UInt64
        let address: WorkerAddress?
    }

    private let nodes: [Node]
    private let leaders: [Leader]

    init(_ status: ClusterStatus) {
        nodes = status.nodes.filter(\.role.storesData).map {
            Node(
                id: $0.node, epoch: $0.epoch, state: $0.state, isDrained: $0.isDrained,
                isReachable: $0.isReachable)
        }
        leaders = status.map[.inbox].map {
            Leader(boundaryVersion: $0.boundaryVersion, term: $0.leaderTerm, address: $0.leader)
        }
    }
}
