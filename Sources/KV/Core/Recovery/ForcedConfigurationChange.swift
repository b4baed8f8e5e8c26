import Base
import Raft

/// The forced configuration change that recovers a range. One replica becomes the only voter, and
/// the other survivors become learners.
///
/// In the log it is a change with one `update`, of that replica, and this context:
/// ```
///  its node u64 | lost nodes: count u32, u64 each
/// ```
struct ForcedConfigurationChange {
    let replica: ReplicaID
    let node: NodeID
    let lost: Set<NodeID>

    var change: ConfigurationChange {
        let context = Wire.encode { $0.put(node, lost) }
        return ConfigurationChange([ReplicaChange(.update, replica)], context: context)
    }

    /// Applies the change. The result is the same on every replica, whatever its previous
    /// configuration.
    func apply(to group: RangeGroup) {
        let others = group.members.nodes.filter {
            $0.replica != replica && $0.node != node && !lost.contains($0.node)
        }
        let configuration = GroupConfiguration(voters: [replica], learners: others.map(\.replica))
        group.node.replaceConfiguration(by: configuration)
        group.members.follow(configuration, newcomers: [(replica, node)])
    }
}

extension ForcedConfigurationChange {
    /// Nil for an ordinary change.
    init?(_ change: ConfigurationChange) {
        guard let first = change.changes.first, first.kind == .update, first.replica != .none
        else { return nil }
        let found = Wire.decode(change.context) {
            ForcedConfigurationChange(replica: first.replica, node: $0.read(), lost: $0.read())
        }
        guard let found else { return nil }
        self = found
    }
}
