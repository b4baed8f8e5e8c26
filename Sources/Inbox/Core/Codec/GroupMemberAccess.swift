import Base

/// What the access rules let a member of a shared group read. A member appends it to its
/// `GroupCreditMessage` once it has been denied a message.
///
/// ```
///  level u8 | revision u32 | list of refused sequence u64
/// ```
package struct GroupMemberAccess: Equatable, Sendable {
    /// How much of the group's filter the member may read, in descending order.
    package enum Level: UInt8, Sendable {
        /// The member has not been denied a message under the current rules.
        case full = 0
        /// It may subscribe to the filter, but has been denied a message.
        case partial = 1
        /// The rules would refuse its subscription.
        case revoked = 2
    }

    package var level: Level
    /// Changes with the member's rules. The group then offers it the refused messages again.
    package var revision: UInt32
    /// Leased messages that the member may not read. Repeating one has no effect.
    package var refused: [UInt64]

    package init(level: Level = .full, revision: UInt32 = 0, refused: [UInt64] = []) {
        self.level = level
        self.revision = revision
        self.refused = refused
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(level.rawValue)
        writer.append(bigEndian: revision)
        writer.append(list16: refused) { $0.append(bigEndian: $1) }
    }

    init(_ fields: inout FieldReader) {
        let known = Level(rawValue: fields.u8())
        if known == nil { fields.fail() }
        level = known ?? .full
        revision = fields.u32()
        refused = fields.list16(countMax: InboxLimits.itemsPerCommandMax) { $0.u64() }
    }
}
