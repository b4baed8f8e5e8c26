import Base
import RangeAPI

/// A page of entries for an owner (`MessageKind.inboxPush`), in sequence order.
///
/// ```
///  version u8 | connection token u64 | owner epoch u64 | entries u16 | entry ...
///  entry: sequence u64 | flags u8 | ids u8 | subscription id u32 ... | record32
/// ```
package struct PushMessage: Equatable, Sendable {
    /// One queued message, or the pending PUBREL of one.
    package struct Entry: Equatable, Sendable {
        /// 0 for an unlogged QoS 0 message, which is never acknowledged to the range.
        package var sequence: UInt64
        package var flags: PushFlags
        package var subscriptionIDs: [UInt32]
        /// Empty if only the PUBREL remains to be sent.
        package var record: [UInt8]

        package init(
            sequence: UInt64, flags: PushFlags, subscriptionIDs: [UInt32], record: [UInt8]
        ) {
            self.sequence = sequence
            self.flags = flags
            self.subscriptionIDs = subscriptionIDs
            self.record = record
        }

        /// The packet ID of a QoS 1 or 2 entry.
        package var packetID: UInt16 { PushMessage.packetID(ofSequence: sequence) }
    }

    package var connectionToken: UInt64
    package var ownerEpoch: OwnerEpoch
    package var entries: [Entry]

    /// The packet ID of a persistent session's outgoing entry. It depends only on the sequence
    /// number, so it is the same for every owner.
    package static func packetID(ofSequence sequence: UInt64) -> UInt16 {
        let cycle = InboxLimits.packetIDWindow + 1
        return 1 + UInt16(truncatingIfNeeded: (sequence &+ cycle - 1) % cycle)
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> PushMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let message = PushMessage(
            connectionToken: fields.u64(), ownerEpoch: OwnerEpoch(fields.u64()),
            entries: fields.list16 { Entry(&$0) })
        return fields.isComplete ? message : nil
    }

    /// Decodes a message that is shared by the queues of several sessions on one worker
    /// (`MessageKind.inboxPushShared`). Returns one push per session. All of them refer to the same
    /// record.
    ///
    /// ```
    ///  version u8 | record32 | owner ...
    ///  owner: connection token u64 | owner epoch u64 | sequence u64 | flags u8 | ids u8
    ///         subscription id u32 ...
    /// ```
    package static func decodeShared(_ bytes: UnsafeRawBufferPointer) -> [PushMessage]? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let record = fields.bytes32()
        var messages: [PushMessage] = []
        while fields.isValid, fields.remaining > 0 {
            messages.append(
                PushMessage(
                    connectionToken: fields.u64(), ownerEpoch: OwnerEpoch(fields.u64()),
                    entries: [Entry(&fields, record: record)]))
        }
        return fields.isValid ? messages : nil
    }
}

/// How a pushed entry is to be sent.
@usableFromInline
package struct PushFlags: Equatable, Sendable {
    @usableFromInline package var rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    package init(qos: UInt8, retain: Bool, isRedelivery: Bool, owesPubrel: Bool) {
        rawValue =
            (qos & 3) | (retain ? 4 : 0) | (isRedelivery ? 8 : 0) | (owesPubrel ? 16 : 0)
    }

    package var qos: UInt8 { rawValue & 3 }
    package var retain: Bool { rawValue & 4 != 0 }
    /// The message may have been sent before, so the DUP flag must be set.
    package var isRedelivery: Bool { rawValue & 8 != 0 }
    /// PUBREC was received: send PUBREL, not the message.
    package var owesPubrel: Bool { rawValue & 16 != 0 }
}

extension PushMessage.Entry {
    init(_ fields: inout FieldReader) {
        self.init(&fields, record: [])
        record = fields.bytes32()
    }

    /// Reads all fields except the record, which the caller supplies.
    init(_ fields: inout FieldReader, record: [UInt8]) {
        sequence = fields.u64()
        flags = PushFlags(rawValue: fields.u8())
        subscriptionIDs = []
        var ids = fields.u8()
        while ids > 0 {
            subscriptionIDs.append(fields.u32())
            ids -= 1
        }
        self.record = record
    }
}

/// Flow control credit that an owner grants to the range's leader (`MessageKind.inboxCredit`).
///
/// Credit is expressed as totals since the cursor was set, so duplicated or lost messages are
/// harmless. The leader keeps pushing while the messages and bytes that it has pushed since then
/// are below both totals.
package struct CreditMessage: Equatable, Sendable {
    package var session: SessionName
    package var ownerEpoch: OwnerEpoch
    /// If `restarts` is set, the highest sequence number that the owner has. Pushing resumes after
    /// it.
    package var cursor: UInt64
    /// Restarts pushing after `cursor` and resets the totals. Set in the first credit of a
    /// connection and in the first credit sent to a new leader. Cursor 0 requests every in-flight
    /// or queued entry.
    package var restarts: Bool
    package var messagesTotal: UInt64
    package var bytesTotal: UInt64

    package init(
        session: SessionName, ownerEpoch: OwnerEpoch, cursor: UInt64, restarts: Bool,
        messagesTotal: UInt64, bytesTotal: UInt64
    ) {
        self.session = session
        self.ownerEpoch = ownerEpoch
        self.cursor = cursor
        self.restarts = restarts
        self.messagesTotal = messagesTotal
        self.bytesTotal = bytesTotal
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(InboxLimits.formatVersion)
        session.encode(into: &writer)
        writer.append(bigEndian: ownerEpoch.rawValue)
        writer.append(bigEndian: cursor)
        writer.append(restarts ? 1 : 0)
        writer.append(bigEndian: messagesTotal)
        writer.append(bigEndian: bytesTotal)
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> CreditMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let message = CreditMessage(
            session: SessionName(&fields), ownerEpoch: OwnerEpoch(fields.u64()),
            cursor: fields.u64(), restarts: fields.flag(), messagesTotal: fields.u64(),
            bytesTotal: fields.u64())
        return fields.isComplete ? message : nil
    }
}

/// Tells an owner to close its connection, for example because another connection claims the client
/// ID or an administrator terminated the session (`MessageKind.ownerEvict`). The owner responds
/// with `OwnerReleasedMessage`.
package struct OwnerEvictMessage: Equatable, Sendable {
    /// The reason for the eviction.
    package enum Reason: UInt8, Sendable {
        case takenOver = 0
        case terminated = 1
        /// The subscriber delayed an acknowledgement for too long. No response is expected.
        case slowConsumer = 2
        /// The subscriber's queue refused a QoS 1 or 2 message. No response is expected.
        case queueFull = 3
        /// Like those two, if the limit was the tenant's space.
        case overBudget = 4
    }

    package var session: SessionName
    package var ownerEpoch: OwnerEpoch
    package var connectionToken: UInt64
    package var reason: Reason

    package init(
        session: SessionName, ownerEpoch: OwnerEpoch, connectionToken: UInt64, reason: Reason
    ) {
        self.session = session
        self.ownerEpoch = ownerEpoch
        self.connectionToken = connectionToken
        self.reason = reason
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> OwnerEvictMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let session = SessionName(&fields)
        let epoch = OwnerEpoch(fields.u64())
        let token = fields.u64()
        guard let reason = Reason(rawValue: fields.u8()), fields.isComplete else { return nil }
        return OwnerEvictMessage(
            session: session, ownerEpoch: epoch, connectionToken: token, reason: reason)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(InboxLimits.formatVersion)
        session.encode(into: &writer)
        writer.append(bigEndian: ownerEpoch.rawValue)
        writer.append(bigEndian: connectionToken)
        writer.append(reason.rawValue)
    }
}

/// Reports that the connection has closed and the client ID is free (`MessageKind.ownerReleased`).
package struct OwnerReleasedMessage: Equatable, Sendable {
    package var session: SessionName
    package var ownerEpoch: OwnerEpoch

    package init(session: SessionName, ownerEpoch: OwnerEpoch) {
        self.session = session
        self.ownerEpoch = ownerEpoch
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(InboxLimits.formatVersion)
        session.encode(into: &writer)
        writer.append(bigEndian: ownerEpoch.rawValue)
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> OwnerReleasedMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let message = OwnerReleasedMessage(
            session: SessionName(&fields), ownerEpoch: OwnerEpoch(fields.u64()))
        return fields.isComplete ? message : nil
    }
}

/// Tells a new leader that a connection owns its client ID (`MessageKind.ownerAnnounce`).
package struct OwnerAnnounceMessage: Equatable, Sendable {
    package var session: SessionName
    package var principal: [UInt8]
    package var ownerEpoch: OwnerEpoch
    package var connectionToken: UInt64

    package init(
        session: SessionName, principal: [UInt8], ownerEpoch: OwnerEpoch, connectionToken: UInt64
    ) {
        self.session = session
        self.principal = principal
        self.ownerEpoch = ownerEpoch
        self.connectionToken = connectionToken
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(InboxLimits.formatVersion)
        session.encode(into: &writer)
        writer.append(lengthPrefixed16: principal)
        writer.append(bigEndian: ownerEpoch.rawValue)
        writer.append(bigEndian: connectionToken)
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> OwnerAnnounceMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let message = OwnerAnnounceMessage(
            session: SessionName(&fields), principal: fields.bytes16(),
            ownerEpoch: OwnerEpoch(fields.u64()), connectionToken: fields.u64())
        return fields.isComplete ? message : nil
    }
}

/// Requests the fan-out of an outbox message (`MessageKind.outboxReady`). The recipient matches,
/// stores and delivers the message with `source`, in arrival order per source, and then proposes
/// `outboxDone`.
package struct OutboxReadyMessage: Equatable, Sendable {
    package var publisher: SessionName
    package var source: OutboxSource
    /// The message is a will, so its expiry interval and publication time start now.
    package var isWill: Bool
    /// A later entry of the outbox is done, so this one has been retained already.
    package var isOvertaken = false
    package var willCause = WillCause.unknown
    package var record: [UInt8]
    package init(publisher: SessionName, source: OutboxSource, isWill: Bool, record: [UInt8]) {
        self.publisher = publisher
        self.source = source
        self.isWill = isWill
        self.record = record
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> OutboxReadyMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let publisher = SessionName(&fields)
        let source = OutboxSource(&fields)
        let flags = fields.u8()
        if flags > 3 { fields.fail() }
        var message = OutboxReadyMessage(
            publisher: publisher, source: source, isWill: flags & 1 != 0, record: fields.bytes32())
        message.isOvertaken = flags & 2 != 0
        message.willCause = .decode(&fields)

        return fields.isComplete ? message : nil
    }
}

/// Route changes to apply in dist, in this order (`MessageKind.intentReady`). The recipient then
/// proposes `completeIntents`.
package struct IntentReadyMessage: Equatable, Sendable {
    /// One route change.
    package struct Intent: Equatable, Sendable {
        package var number: UInt64
        /// True to add the route, false to remove the route of this incarnation.
        package var isAddition: Bool
        package var incarnation: UInt64
        package var subscription: StoredSubscription

        package init(
            number: UInt64, isAddition: Bool, incarnation: UInt64, subscription: StoredSubscription
        ) {
            self.number = number
            self.isAddition = isAddition
            self.incarnation = incarnation
            self.subscription = subscription
        }
    }

    package var session: SessionName
    package var intents: [Intent]

    package init(session: SessionName, intents: [Intent]) {
        self.session = session
        self.intents = intents
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> IntentReadyMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let message = IntentReadyMessage(
            session: SessionName(&fields),
            intents: fields.list16 {
                Intent(
                    number: $0.u64(), isAddition: $0.flag(), incarnation: $0.u64(),
                    subscription: StoredSubscription(&$0))
            })
        return fields.isComplete ? message : nil
    }
}

/// Reports dropped messages, for metrics and events (`MessageKind.inboxDropped`). The end of a
/// session is reported even if its queue was empty.
package struct InboxDroppedMessage: Equatable, Sendable {
    package var session: SessionName
    package var reason: InboxDropReason
    package var count: UInt32
    /// The principal that the session belongs to.
    package var principal: [UInt8]
    /// The connection that has ended. Only the reason `nodeLost` has one.
    package var ownerEpoch: OwnerEpoch?
    /// The topic of the oldest of the messages that have expired. Empty if it is not known.
    package var topic: [UInt8] = []

    func encode(into writer: inout ByteWriter) {
        writer.append(InboxLimits.formatVersion)
        session.encode(into: &writer)
        writer.append(reason.rawValue)
        writer.append(bigEndian: count)
        writer.append(lengthPrefixed16: principal)
        if let ownerEpoch { writer.append(bigEndian: ownerEpoch.rawValue) }
        if !topic.isEmpty { writer.append(lengthPrefixed16: topic) }
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> InboxDroppedMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let session = SessionName(&fields)
        guard let reason = InboxDropReason(rawValue: fields.u8()) else { return nil }
        let count = fields.u32()
        let principal = fields.bytes16()
        let epoch = reason == .nodeLost ? OwnerEpoch(fields.u64()) : nil
        let topic = fields.remaining > 0 ? fields.bytes16() : []
        guard fields.isComplete else { return nil }
        return InboxDroppedMessage(
            session: session, reason: reason, count: count, principal: principal, ownerEpoch: epoch,
            topic: topic)
    }
}

/// Reports that a member of a shared group is online and how many messages it accepts
/// (`MessageKind.groupCredit`).
package struct GroupCreditMessage: Equatable, Sendable {
    /// The largest credit. One message can refuse that many leases.
    package static let creditMax = InboxLimits.itemsPerCommandMax

    package var group: SessionName
    /// The name under which the member joined. Ignored if `credit` is 0.
    package var member: [UInt8]
    package var connectionToken: UInt64
    /// The number of unacknowledged messages that the member may hold. 0 means that the connection
    /// has closed: its QoS 1 leases, and the QoS 2 leases that it has not taken, go to other
    /// members.
    package var credit: UInt32
    /// The owner epoch of the connection. It is needed because a message from an earlier connection
    /// of the same member may arrive later.
    package var ownerEpoch: OwnerEpoch
    /// Nil, and not encoded, unless the member has been denied a message.
    package var access: GroupMemberAccess?
    /// Set only for a member of an ordered group.
    package var tag = MemberTag.none
    /// The leases that the member has. Sent to a new leader.
    package var held: [UInt64] = []
    /// Sent while the member has leases. It is only reported.
    package var clientID: [UInt8] = []

    package init(
        group: SessionName, member: [UInt8], connectionToken: UInt64, credit: UInt32,
        ownerEpoch: OwnerEpoch = .none
    ) {
        self.ownerEpoch = ownerEpoch
        self.group = group
        self.member = member
        self.connectionToken = connectionToken
        self.credit = credit
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(InboxLimits.formatVersion)
        group.encode(into: &writer)
        writer.append(lengthPrefixed16: member)
        writer.append(bigEndian: connectionToken)
        writer.append(bigEndian: credit)
        writer.append(bigEndian: ownerEpoch.rawValue)
        let hasList = !held.isEmpty || !clientID.isEmpty
        (access ?? (hasList ? GroupMemberAccess() : nil))?.encode(into: &writer)
        if tag != .none || hasList { writer.append(bigEndian: tag.rawValue) }
        if hasList { writer.append(list16: held) { $0.append(bigEndian: $1) } }
        if !clientID.isEmpty { writer.append(lengthPrefixed16: clientID) }
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> GroupCreditMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        var message = GroupCreditMessage(
            group: SessionName(&fields), member: fields.bytes16(), connectionToken: fields.u64(),
            credit: fields.u32(), ownerEpoch: OwnerEpoch(fields.u64()))
        if fields.remaining > 4 { message.access = GroupMemberAccess(&fields) }
        if fields.remaining > 0 { message.tag = MemberTag(rawValue: fields.u32()) }
        if fields.remaining > 0 { message.held = fields.list16 { $0.u64() } }
        if fields.remaining > 0 { message.clientID = fields.bytes16() }
        return fields.isComplete ? message : nil
    }
}

/// Messages of a group's inbox that are leased to a member (`MessageKind.groupPush`). The member
/// must take a QoS 2 message with `groupTake` before sending it. Acknowledgements go to the group's
/// inbox in an `acknowledge` command.
package struct GroupPushMessage: Equatable, Sendable {
    package var group: SessionName
    /// The incarnation of the group's inbox that the sequence numbers belong to.
    package var incarnation: UInt64
    package var connectionToken: UInt64
    package var entries: [PushMessage.Entry]
    /// The term of the leader.
    package var term: UInt64?
    /// Another member has taken the entries, and may have them in its queue; see
    /// `InboxMachine+Takes`. From `ClusterVersion.settlesTransfers` on.
    package var formerTaker: [UInt8]?

    /// Sends a push. `writeEntries` appends the number of entries, and the entries.
    @inline(__always)
    static func send(
        tenant: [UInt8], groupID: UnsafeRawBufferPointer, incarnation: UInt64,
        to address: WorkerAddress, token: UInt64, term: UInt64?, formerTaker: [UInt8]?,
        _ sendBuffer: SendBuffer, _ writeEntries: (inout ByteWriter) -> Void
    ) {
        sendBuffer.send(.groupPush, to: address) { writer in
            writer.append(InboxLimits.formatVersion)
            writer.append(lengthPrefixed16: tenant)
            writer.append(lengthPrefixed16: RawSpan(_unsafeBytes: groupID))
            writer.append(bigEndian: incarnation)
            writer.append(bigEndian: token)
            writeEntries(&writer)
            guard let term else { return }
            writer.append(bigEndian: term)
            if let formerTaker { writer.append(lengthPrefixed16: formerTaker) }
        }
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer) -> GroupPushMessage? {
        var fields = FieldReader(bytes)
        guard fields.u8() == InboxLimits.formatVersion else { return nil }
        let message = GroupPushMessage(
            group: SessionName(&fields), incarnation: fields.u64(),
            connectionToken: fields.u64(), entries: fields.list16 { PushMessage.Entry(&$0) },
            term: fields.remaining > 0 ? fields.u64() : nil,
            formerTaker: fields.remaining > 0 ? fields.bytes16() : nil)
        return fields.isComplete ? message : nil
    }
}
