import Policy

/// The pushes of groups that wait because their tenant has no memory for a large message.
///
/// ```
///   one member:  [ large, record dropped ] [ small ] [ large, record dropped ] [ small ]
///                  read again when there is room
/// ```
/// A member keeps a message until its client has acknowledged it, and each member gets at least
/// one. The group's inbox still has the leased message, so it can wait on disk. To the group, that
/// looks like a slow link.
///
/// Owned by a `GroupHandler`, and bounded by the members' credit. Invariant: a member's first push
/// lacks its record.
struct DeferredLeases {
    /// A frame of kind `groupPush`.
    struct Push {
        let body: [UInt8]
        /// Nil if the frame has its record.
        let dropped: DroppedRecord?
    }

    /// Identifies the record of a push. `key` is its key in `SharedRecords`.
    struct DroppedRecord: Equatable {
        let sequence: UInt64
        let size: Int
        let key: UInt64
    }

    private struct Line {
        let member: GroupMembership
        let tenant: TenantSlot
        var pushes: [Push]
    }

    /// The member that has waited longest comes first.
    private var lines: [Line] = []
    /// A tenant reads one record at a time, because that one may fill its memory again.
    private var reading: Set<TenantSlot> = []
    /// Whether a review is scheduled.
    var hasReview = false

    var isEmpty: Bool { lines.isEmpty }

    func contains(_ tenant: TenantSlot) -> Bool { lines.contains { $0.tenant == tenant } }

    /// Returns false if the push has its record, and no earlier one waits.
    mutating func add(_ push: Push, for member: GroupMembership, of tenant: TenantSlot) -> Bool {
        if let index = lines.firstIndex(where: { $0.member === member }) {
            lines[index].pushes.append(push)
        } else {
            guard push.dropped != nil else { return false }
            lines.append(Line(member: member, tenant: tenant, pushes: [push]))
        }
        return true
    }

    mutating func removeAll(where hasEnded: (GroupMembership) -> Bool) {
        lines.removeAll { hasEnded($0.member) }
    }

    /// Returns a record to read, if a tenant has room and no read. `endRead` must follow.
    mutating func beginRead(hasRoom: (TenantSlot) -> Bool)
        -> (member: GroupMembership, tenant: TenantSlot, record: DroppedRecord)?
    {
        guard let line = lines.first(where: { !reading.contains($0.tenant) && hasRoom($0.tenant) }),
            let record = line.pushes.first?.dropped
        else { return nil }
        reading.insert(line.tenant)
        return (line.member, line.tenant, record)
    }

    mutating func endRead(of tenant: TenantSlot) { reading.remove(tenant) }

    /// Removes and returns the frames before the member's second dropped record, or none if its
    /// first was not read. Either way, the other members have their turn next.
    mutating func advance(_ member: GroupMembership, wasRead: Bool) -> [[UInt8]] {
        guard let index = lines.firstIndex(where: { $0.member === member }) else { return [] }
        var line = lines.remove(at: index)
        let count = wasRead ? 1 + line.pushes.dropFirst().prefix { $0.dropped == nil }.count : 0
        let bodies = line.pushes.prefix(count).map(\.body)
        line.pushes.removeFirst(count)
        if !line.pushes.isEmpty { lines.append(line) }
        return bodies
    }
}
