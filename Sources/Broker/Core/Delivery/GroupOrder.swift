import Base
import KV

/// What a worker remembers so that each member of a `$share` group gets a publisher's messages in
/// order. Owned by one worker; bounded by the groups and members that it publishes to.
struct GroupOrder {
    /// By `Worker.diversionKey`; never iterated.
    var diversions: [UInt64: GroupDiversion] = [:]
    /// Members on other workers that have said that they have no room.
    var busyMembers: Set<RemoteMember> = []
}

/// A member of a shared group on another worker, by the token of its route.
struct RemoteMember: Hashable {
    var place: Place
    var token: UInt64
}
