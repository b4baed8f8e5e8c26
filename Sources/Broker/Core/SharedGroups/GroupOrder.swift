import Base
import Dist
import KV

/// What a worker remembers so that each member of a `$share` group gets a publisher's messages in
/// order. Owned by one worker; bounded by the groups and members that it publishes to.
struct GroupOrder {
    /// By `Worker.diversionKey`; never iterated.
    var diversions: [UInt64: GroupDiversion] = [:]
    /// Members on other workers that have said that they have no room.
    var busyMembers: Set<RemoteMember> = []
    /// Outboxes whose message for several groups has ended in this turn, by their identities.
    var freedOutboxes: [UInt64] = []
}

/// A member of a shared group on another worker, by the token of its route.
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
