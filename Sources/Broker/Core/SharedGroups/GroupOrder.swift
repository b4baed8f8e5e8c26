import Base
import Dist
import KV

/// The state that a worker keeps so that each member of a `$share` group gets a publisher's
/// messages in order. Owned by one worker; bounded by the groups and members that it publishes to.
struct GroupOrder {
    /// Keyed by `Worker.diversionKey`; never iterated.
    var diversions: [UInt64: GroupDiversion] = [:]
    /// Members on other workers that have reported that they have no room.
    var busyMembers: Set<RemoteMember> = []
    /// The identities of the outboxes whose message to several groups has completed in this turn.
    var freedOutboxes: [UInt64] = []
}

/// A member of a shared group on another worker, identified by its route token.
struct RemoteMember: Hashable {
    var address: WorkerAddress
    var token: UInt64
}

extension RoutePlan {
    /// Whether one client could get messages of this plan through different `$share` groups.
    var hasSeveralUnorderedGroups: Bool {
        groups.count > 1 && groups.indices.count { !groups[$0].isOrdered } > 1
    }
}
