import Base

/// The response to `InboxQuery.groupState`: a group's backlog, and the messages that hold it up.
package struct GroupState: Equatable, Sendable {
    /// Why a message has not left the queue. The raw values are part of the wire format.
    package enum Trouble: UInt8, Sendable {
        /// Connections have ended without acknowledging it.
        case returned = 0
        /// A member has acknowledged it with a failure code.
        case rejected = 1
        /// A connected member holds it for a long time.
        case unacknowledged = 2
    }

    /// One queued message, and its trouble.
    package struct Message: Equatable, Sendable {
        package let sequence: UInt64
        package let trouble: Trouble
        package let deliveries: Int
        /// For `unacknowledged`, the least time for which it has been its member's oldest message.
        package let seconds: Int

        package init(_ sequence: UInt64, _ trouble: Trouble, deliveries: Int, seconds: Int = 0) {
            self.sequence = sequence
            self.trouble = trouble
            self.deliveries = deliveries
            self.seconds = seconds
        }

        func encode(into writer: inout ByteWriter) {
            writer.append(bigEndian: sequence)
            writer.append(trouble.rawValue)
            writer.append(bigEndian: UInt32(clamping: deliveries))
            writer.append(bigEndian: UInt32(clamping: seconds))
        }

        init(_ fields: inout FieldReader) {
            sequence = fields.u64()
            let known = Trouble(rawValue: fields.u8())
            if known == nil { fields.fail() }
            trouble = known ?? .returned
            deliveries = Int(fields.u32())
            seconds = Int(fields.u32())
        }
    }

    /// Bounds the response. The others are listed once these have left the queue.
    static var failedMax: Int { 256 }

    package var incarnation: UInt64 = 0
    package var messages: UInt32 = 0
    package var bytes: UInt64 = 0
    /// The number of messages that have left the queue since it was created.
    package var consumed: UInt64 = 0
    package var members: UInt32 = 0
    package var onlineMembers: UInt32 = 0
    package var leased: UInt32 = 0
    /// The message that holds the group up, if there is one.
    package var blocker: Message?
    /// The messages that must become dead letters, oldest first.
    package var failed: [Message] = []
    /// The client ID of the member that holds an `unacknowledged` blocker. It is known, and
    /// encoded, from `ClusterVersion.retention` on.
    package var hungMember: [UInt8] = []

    package init() {}

    /// A group that does not exist has the empty state.
    package static func decode(_ bytes: [UInt8]) -> GroupState? {
        InboxResult.decode(bytes) { fields in
            var state = GroupState()
            state.incarnation = fields.u64()
            state.messages = fields.u32()
            state.bytes = fields.u64()
            state.consumed = fields.u64()
            state.members = fields.u32()
            state.onlineMembers = fields.u32()
            state.leased = fields.u32()
            if fields.flag() { state.blocker = Message(&fields) }
            state.failed = fields.list16 { Message(&$0) }
            if fields.remaining > 0 { state.hungMember = fields.bytes16() }
            return state
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: incarnation)
        writer.append(bigEndian: messages)
        writer.append(bigEndian: bytes)
        writer.append(bigEndian: consumed)
        for count in [members, onlineMembers, leased] { writer.append(bigEndian: count) }
        writer.append(blocker == nil ? 0 : 1)
        blocker?.encode(into: &writer)
        writer.append(list16: failed) { $1.encode(into: &$0) }
        if !hungMember.isEmpty { writer.append(lengthPrefixed16: hungMember) }
    }
}
