import Base
import RangeAPI

/// Builds the names under which sessions join a shared group. Each name identifies one incarnation
/// of a session, so a late leave of an earlier incarnation does not affect a later one.
///
/// ```
///   transient:   00 | node u64 | worker u16 | epoch u64 | connection token u64
///   persistent:  01 | incarnation u64 | client id
/// ```
package enum GroupMemberName {
    package static func transient(
        _ address: WorkerAddress, _ epoch: LivenessEpoch, connectionToken: UInt64
    ) -> [UInt8] {
        var writer = ByteWriter(capacity: 32)
        writer.append(0)
        writer.append(address: address)
        writer.append(bigEndian: epoch.rawValue)
        writer.append(bigEndian: connectionToken)
        return writer.array
    }

    package static func stored(_ clientID: [UInt8], incarnation: UInt64) -> [UInt8] {
        var writer = ByteWriter(capacity: 16 + clientID.count)
        writer.append(1)
        writer.append(bigEndian: incarnation)
        writer.append(clientID)
        return writer.array
    }

    static func isStored(_ name: [UInt8]) -> Bool { name.first == 1 }

    /// The session of a persistent member; nil for any other name.
    package static func session(of name: [UInt8]) -> (clientID: [UInt8], incarnation: UInt64)? {
        let headBytes = 1 + MemoryLayout<UInt64>.size
        guard isStored(name), name.count >= headBytes else { return nil }
        return (Array(name[headBytes...]), name[1..<headBytes].reduce(0) { $0 << 8 | UInt64($1) })
    }
}

/// Adds a session to a shared group. The first member creates the group's inbox.
package struct GroupJoinCommand: Equatable, Sendable, WireRecord {
    /// The tenant and `InboxKeys.groupID`.
    package var group: SessionName
    /// Identifies one incarnation of the member; see `GroupMemberName`.
    package var member: [UInt8]
    package var limits: QueueLimits
    /// The join is refused if the group has another member. From `ClusterVersion.budgets` on.
    package var isSole = false

    package init(group: SessionName, member: [UInt8], limits: QueueLimits) {
        self.group = group
        self.member = member
        self.limits = limits
    }

    package static var blank: Self { Self(group: .blank, member: [], limits: .blank) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&group)
        wire.bytes16(&member)
        wire.field(&limits)
        wire.trailingMark(&isSole)
    }
}

/// Removes a member whose subscription or session has ended. Removing the last member deletes the
/// group's inbox.
package struct GroupLeaveCommand: Equatable, Sendable, WireRecord {
    package var group: SessionName
    package var member: [UInt8]
    /// Whether the group should wait for a member. From `ClusterVersion.retention` on, Apus has
    /// closed the connection of a declared group's member. From `keepsLeasesOfLeavers` on, a member
    /// whose window has left messages in an undeclared group's queue has unsubscribed.
    package var expectsMember: Bool
    /// From `keepsLeasesOfLeavers` on: the member has unsubscribed and finished every lease that
    /// reached it. Its other leases were never sent, so they cannot have made it fail.
    package var isConnected: Bool

    package init(
        group: SessionName, member: [UInt8], expectsMember: Bool = false, isConnected: Bool = false
    ) {
        self.group = group
        self.member = member
        self.expectsMember = expectsMember
        self.isConnected = isConnected
    }

    package static var blank: Self { Self(group: .blank, member: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&group)
        wire.bytes16(&member)
        guard wire.continues(if: expectsMember || isConnected) else { return }
        wire.lenientFlag(&expectsMember)
        wire.trailingMark(&isConnected)
        wire.require(expectsMember || isConnected)
    }
}

/// Durably assigns QoS 2 messages to a member before the member sends them. From then on no other
/// member gets these messages [MQTT-4.8.2-5], unless their transfer fails; see
/// `InboxMachine+Takes`.
package struct GroupTakeCommand: Equatable, Sendable {
    package var group: SessionName
    package var member: [UInt8]
    package var sequences: [UInt64]
    /// The member gets the messages only through its own queue. This and the next field exist from
    /// `ClusterVersion.settlesTransfers` on.
    package var isTransfer = false
    /// A member whose session has ended without getting the messages. Its take is replaced.
    package var formerTaker: [UInt8] = []

    var concernsTransfer: Bool { isTransfer || !formerTaker.isEmpty }

    package init(group: SessionName, member: [UInt8], sequences: [UInt64]) {
        self.group = group
        self.member = member
        self.sequences = sequences
    }

    func encode(into writer: inout ByteWriter) {
        group.encode(into: &writer)
        writer.append(lengthPrefixed16: member)
        writer.append(list16: sequences) { $0.append(bigEndian: $1) }
        guard concernsTransfer else { return }
        writer.append(UInt8(isTransfer ? 1 : 0))
        writer.append(lengthPrefixed16: formerTaker)
    }

    init(_ fields: inout FieldReader) {
        group = SessionName(&fields)
        member = fields.bytes16()
        sequences = fields.list16(countMax: InboxLimits.itemsPerCommandMax) { $0.u64() }
        guard fields.remaining > 0 else { return }
        let flags = fields.u8()
        isTransfer = flags == 1
        formerTaker = fields.bytes16()
        if flags > 1 || !concernsTransfer { fields.fail() }
    }
}

/// Proposed by the leader to record whether any member of a group is connected. Every replica needs
/// this state, because a queue with a connected subscriber accepts messages beyond its limits.
package struct GroupPresenceCommand: Equatable, Sendable, WireRecord {
    package var group: SessionName
    package var hasConnectedMember: Bool

    package init(group: SessionName, hasConnectedMember: Bool) {
        self.group = group
        self.hasConnectedMember = hasConnectedMember
    }

    package static var blank: Self { Self(group: .blank, hasConnectedMember: false) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&group)
        wire.lenientFlag(&hasConnectedMember)
    }
}
