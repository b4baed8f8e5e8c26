import Base
import RangeAPI

/// Inserts messages into persistent sessions and group inboxes of one tenant. This struct is used
/// by tests and to divide a command after a range split. The data path writes the same bytes with
/// `InsertEncoder`.
package struct InsertCommand: Equatable, Sendable {
    /// One message and its receivers.
    package struct Message: Equatable, Sendable {
        package var record: [UInt8]
        /// Remaining message expiry; nil if it never expires.
        package var expirySeconds: UInt32?
        /// The outbox that the message comes from, if any.
        package var source: OutboxSource?
        package var terms: InsertTerms?
        package var receivers: [Receiver]

        package init(
            record: [UInt8], expirySeconds: UInt32? = nil, source: OutboxSource? = nil,
            terms: InsertTerms? = nil, receivers: [Receiver]
        ) {
            self.record = record
            self.expirySeconds = expirySeconds
            self.source = source
            self.terms = terms
            self.receivers = receivers
        }
    }

    /// One receiving session, as identified by its route.
    package struct Receiver: Equatable, Sendable {
        package var clientID: [UInt8]
        package var incarnation: UInt64
        package var options: DeliveryOptions
        package var subscriptionIDs: [UInt32]

        package init(
            clientID: [UInt8], incarnation: UInt64, options: DeliveryOptions,
            subscriptionIDs: [UInt32] = []
        ) {
            self.clientID = clientID
            self.incarnation = incarnation
            self.options = options
            self.subscriptionIDs = subscriptionIDs
        }
    }

    package var tenant: [UInt8]
    package var messages: [Message]

    package init(tenant: [UInt8], messages: [Message]) {
        self.tenant = tenant
        self.messages = messages
    }

    func encode(into writer: inout ByteWriter) {
        var body = InsertEncoder(body: ())
        body.begin(tenant: tenant)
        for message in messages {
            message.record.withUnsafeBytes {
                body.beginMessage(
                    record: $0, expirySeconds: message.expirySeconds, source: message.source,
                    terms: message.terms)
            }
            for receiver in message.receivers {
                receiver.clientID.withUnsafeBytes {
                    body.addReceiver(
                        clientID: $0, incarnation: receiver.incarnation, options: receiver.options,
                        subscriptionIDs: receiver.subscriptionIDs)
                }
            }
        }
        body.finish()
        writer.append(body.bytes)
    }

    init(_ fields: inout FieldReader) {
        tenant = fields.bytes16()
        messages = fields.list16 { fields in
            var message = Message(record: [], receivers: [])
            let head = InsertMessageHead(&fields)
            message.record = [UInt8](head.record)
            message.expirySeconds = head.expirySeconds
            message.source = head.source
            message.terms = head.terms
            var left = head.receiverCount
            while fields.isValid, left > 0 {
                let receiver = InsertReceiver(&fields)
                message.receivers.append(
                    Receiver(
                        clientID: [UInt8](receiver.clientID), incarnation: receiver.incarnation,
                        options: receiver.options,
                        subscriptionIDs: receiver.copySubscriptionIDs()))
                left -= 1
            }
            return message
        }
    }
}

extension InsertCommand {
    /// The part of an insert that belongs to one of the ranges that result from a split.
    package struct Share {
        package var part: Int
        /// The indices of this part's receivers in the original command.
        package var receivers: [Int]
        package var key: [UInt8]
        package var command: [UInt8]
    }

    /// Divides an encoded single-message insert among `parts`. Returns nil if all receivers are in
    /// one part, or if `command` is not such an insert.
    package static func shares(of command: RawSpan, in parts: [KeyBounds]) -> [Share]? {
        command.withUnsafeBytes { bytes in
            var fields = FieldReader(bytes)
            guard fields.u8() == InboxLimits.formatVersion,
                fields.u8() == InboxCommand.Kind.insert.rawValue
            else { return nil }
            let whole = InsertCommand(&fields)
            guard fields.isComplete, whole.messages.count == 1, let message = whole.messages.first
            else { return nil }
            let keys = message.receivers.map {
                InboxKeys.routingKey(SessionName(tenant: whole.tenant, clientID: $0.clientID))
            }
            var shares: [Share] = []
            for (part, bounds) in parts.enumerated() {
                let mine = keys.indices.filter { bounds.contains(keys[$0]) }
                guard let first = mine.first else { continue }
                var share = message
                share.receivers = mine.map { message.receivers[$0] }
                shares.append(
                    Share(
                        part: part, receivers: mine, key: keys[first],
                        command: InboxCommand.insert(
                            InsertCommand(tenant: whole.tenant, messages: [share])
                        ).encoded))
            }
            return shares.count > 1 ? shares : nil
        }
    }
}

/// How a message is delivered to one receiver. Takes one byte on the wire and in the store.
@usableFromInline
package struct DeliveryOptions: Equatable, Sendable {
    @usableFromInline package var rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// - Parameters:
    ///   - qos: The granted QoS, 0 to 2.
    ///   - queuesQoS0: Whether a QoS 0 message is queued for an offline session.
    ///   - sparesOthers: Whether a full queue refuses the message regardless of its policy.
    package init(
        qos: UInt8, retain: Bool = false, queuesQoS0: Bool = false, sparesOthers: Bool = false
    ) {
        rawValue =
            (qos & 3) | (retain ? 4 : 0) | (queuesQoS0 ? 8 : 0) | (sparesOthers ? 16 : 0)
    }

    package var qos: UInt8 { rawValue & 3 }
    package var retain: Bool { rawValue & 4 != 0 }
    package var queuesQoS0: Bool { rawValue & 8 != 0 }
    package var sparesOthers: Bool { rawValue & 16 != 0 }
    /// Set by the range's leader, from `ClusterVersion.definitions`; see `ReadVerdict`.
    var isWithheld: Bool { rawValue & 0x60 != 0 }
    var isFiltered: Bool { rawValue & ReadVerdict.filtered.rawValue != 0 }
    var isKeptWhileRoom: Bool { rawValue & ReadVerdict.keptWhileRoom != 0 }
    /// The bits that are stored with an entry: `qos`, which is 0, 1 or 2, and `retain`.
    var stored: UInt8 { rawValue & 7 }
    var isValid: Bool { rawValue & 3 != 3 && (isWithheld || !isKeptWhileRoom) }
}

/// Encodes an insert command (or the body of `MessageKind.inboxUnlogged`) incrementally, as
/// receivers are found.
///
/// ```
///   version u8 | kind u8 | tenant16 | messages u16 | message ...
///   message:  flags u8 (1 expiry, 2 source, 4 terms) | expirySeconds u32
///             | source 24 bytes, if flagged | terms 18 bytes, if flagged
///             | record32 | receivers u32 | receiver ...
///   receiver: client id 16 | incarnation u64 | options u8 | ids u8 | subscription id u32 ...
/// ```
/// The caller must start a new command on reaching `InboxLimits.receiversPerCommandMax`.
package struct InsertEncoder: ~Copyable {
    private var writer = ByteWriter(capacity: 512)
    private var messageCountAt = 0
    private var receiverCountAt = 0
    /// The fields before the record of the last message that was begun.
    private var head = 0..<0
    private var messages: UInt16 = 0
    private var receiversOfMessage: UInt32 = 0
    /// Receivers written so far.
    package private(set) var receiverCount = 0

    /// Starts a command for receivers of one tenant.
    package init(tenant: [UInt8]) { restart(tenant: tenant) }

    /// Starts a new command, reusing the buffer.
    package mutating func restart(tenant: [UInt8]) {
        writer.removeAll()
        messages = 0
        receiversOfMessage = 0
        receiverCountAt = 0
        receiverCount = 0
        writer.append(InboxLimits.formatVersion)
        writer.append(InboxCommand.Kind.insert.rawValue)
        begin(tenant: tenant)
    }

    /// Creates an encoder that writes only the fields after version and kind.
    init(body: Void) {}

    package var bytes: UnsafeRawBufferPointer { writer.bytes }
    package var array: [UInt8] { writer.array }
    package var messageCount: Int { Int(messages) }

    mutating func begin(tenant: [UInt8]) {
        writer.append(lengthPrefixed16: tenant)
        messageCountAt = writer.count
        writer.append(bigEndian: UInt16(0))
    }

    /// Starts the next message; its receivers follow.
    package mutating func beginMessage(
        record: UnsafeRawBufferPointer, expirySeconds: UInt32? = nil, source: OutboxSource? = nil,
        terms: InsertTerms? = nil
    ) {
        beginMessage(expirySeconds: expirySeconds, source: source, terms: terms) {
            $0.append(record)
        }
    }

    /// Starts the next message, with a record that `write` appends.
    package mutating func beginMessage(
        expirySeconds: UInt32?, source: OutboxSource?, terms: InsertTerms?,
        _ write: (inout ByteWriter) -> Void
    ) {
        closeMessage()
        messages += 1
        let headStart = writer.count
        writer.append(
            (expirySeconds == nil ? 0 : 1) | (source == nil ? 0 : 2) | (terms == nil ? 0 : 4))
        writer.append(bigEndian: expirySeconds ?? 0)
        source?.encode(into: &writer)
        terms?.encode(into: &writer)
        let start = writer.count
        head = headStart..<start
        writer.append(bigEndian: UInt32(0))
        write(&writer)
        writer.patch(bigEndian: UInt32(writer.count - start - 4), at: start)
        receiverCountAt = writer.count
        writer.append(bigEndian: UInt32(0))
    }

    /// Leaves out the record of the message that was just begun with an empty one. Returns the
    /// offset in `bytes` at which its `count` bytes must be inserted.
    package mutating func omitRecord(count: Int) -> Int {
        writer.patch(bigEndian: UInt32(count), at: head.upperBound)
        return receiverCountAt
    }

    package mutating func addReceiver(
        clientID: UnsafeRawBufferPointer, incarnation: UInt64, options: DeliveryOptions,
        subscriptionIDs: [UInt32] = []
    ) {
        writer.append(bytes16: clientID)
        writer.append(bigEndian: incarnation)
        writer.append(options.rawValue)
        // Matching subscription IDs beyond the first 255 are dropped. Such a packet does not
        // justify a wider count field in every receiver.
        let count = min(subscriptionIDs.count, 255)
        writer.append(UInt8(truncatingIfNeeded: count))
        for position in 0..<count { writer.append(bigEndian: subscriptionIDs[position]) }
        receiversOfMessage += 1
        receiverCount += 1
    }

    /// Adds `count` messages that have the terms and receivers of the last one. `write` appends the
    /// next record.
    package mutating func repeatMessage(count: Int, _ write: (inout ByteWriter) -> Void) {
        writer.patch(bigEndian: receiversOfMessage, at: receiverCountAt)
        let tail = receiverCountAt..<writer.count
        for _ in 0..<count {
            appendAgain(head.lowerBound..<head.upperBound + 4)
            let start = writer.count
            write(&writer)
            writer.patch(bigEndian: UInt32(writer.count - start), at: start - 4)
            appendAgain(tail)
        }
        receiverCountAt = writer.count - tail.count
        messages += UInt16(count)
        receiverCount += count * Int(receiversOfMessage)
    }

    @inline(__always)
    private mutating func appendAgain(_ range: Range<Int>) {
        // The bytes must not move while they are copied.
        writer.reserve(range.count)
        writer.append(UnsafeRawBufferPointer(rebasing: writer.bytes[range]))
    }

    private mutating func closeMessage() {
        if receiverCountAt > 0 {
            writer.patch(bigEndian: receiversOfMessage, at: receiverCountAt)
        }
        receiversOfMessage = 0
    }

    /// Adds this finished command's messages to an earlier command of the same tenant, which starts
    /// at `offset` and ends with `bytes`. That command then has `total` messages.
    package func append(to bytes: inout ByteWriter, commandAt offset: Int, total: Int) {
        bytes.patch(bigEndian: UInt16(total), at: offset + messageCountAt)
        bytes.append(UnsafeRawBufferPointer(rebasing: writer.bytes[(messageCountAt + 2)...]))
    }

    /// Completes the command by writing the message and receiver counts.
    package mutating func finish() {
        closeMessage()
        writer.patch(bigEndian: messages, at: messageCountAt)
    }
}

/// The header of a message in an insert command, read in place.
struct InsertMessageHead {
    var expirySeconds: UInt32?
    var source: OutboxSource?
    var terms: InsertTerms?
    /// The offset of the record's length in the command.
    var recordOffset: Int
    var record: UnsafeRawBufferPointer
    var receiverCount: Int

    init(_ fields: inout FieldReader) {
        let flags = fields.u8()
        let seconds = fields.u32()
        expirySeconds = flags & 1 != 0 ? seconds : nil
        source = flags & 2 != 0 ? OutboxSource(&fields) : nil
        terms = flags & 4 != 0 ? InsertTerms(&fields) : nil
        recordOffset = fields.offset
        record = fields.slice32()
        receiverCount = Int(fields.u32())
    }
}

/// A receiver in an insert command, read in place.
struct InsertReceiver {
    var clientID: UnsafeRawBufferPointer
    var incarnation: UInt64
    var options: DeliveryOptions
    /// Big-endian ids of four bytes each.
    var subscriptionIDs: UnsafeRawBufferPointer

    @inline(__always)
    init(_ fields: inout FieldReader) {
        clientID = fields.slice16()
        incarnation = fields.u64()
        options = DeliveryOptions(rawValue: fields.u8())
        subscriptionIDs = fields.slice(Int(fields.u8()) * 4)
        if !options.isValid { fields.fail() }
    }

    func copySubscriptionIDs() -> [UInt32] {
        var reader = FieldReader(subscriptionIDs)
        return (0..<subscriptionIDs.count / 4).map { _ in reader.u32() }
    }
}

/// The stage that the client's acknowledgement of an entry has reached.
package enum AcknowledgementKind: UInt8, Sendable, CaseIterable {
    /// PUBACK, PUBCOMP or a PUBREC with a reason code of 0x80 or above was received, or a QoS 0
    /// message was sent. The entry is removed.
    case acknowledged = 0
    /// PUBREC was received, so a PUBREL is now pending.
    case pubrecReceived = 1
    /// Group inboxes only: a member returns the entry so that it is sent to another member.
    case released = 2
    /// Group inboxes only: a member has sent PUBACK with a failure code. The entry stays until it
    /// is a dead letter. From `ClusterVersion.definitions` on.
    case rejected = 3
    /// Group inboxes only: the member's connection ends, and had no other message in flight. The
    /// lease ends with the member. From `ClusterVersion.definitions` on.
    case failedAlone = 4
    /// Sessions only: the message is outside the connection's mount point, and stays in the queue.
    /// From `ClusterVersion.movesMountPoints` on.
    case setAside = 5
    /// Sessions only: the client has sent PUBREC for a message that an earlier connection has sent
    /// under another mount point, and has got its PUBREL. From the same version on.
    case receivedEarlier = 6
}

/// Acknowledgements of entries of several sessions of one tenant.
package struct AcknowledgeCommand: Equatable, Sendable {
    /// One entry's acknowledgement.
    package struct Entry: Equatable, Sendable {
        package var sequence: UInt64
        package var kind: AcknowledgementKind
        package init(sequence: UInt64, kind: AcknowledgementKind) {
            self.sequence = sequence
            self.kind = kind
        }
    }

    /// One session's acknowledgements.
    package struct Item: Equatable, Sendable {
        package var clientID: [UInt8]
        /// A group's inbox has no owner. For it, this is `.none` or holds `memberToken`.
        package var ownerEpoch: OwnerEpoch
        package var entries: [Entry]
        package init(clientID: [UInt8], ownerEpoch: OwnerEpoch, entries: [Entry]) {
            self.clientID = clientID
            self.ownerEpoch = ownerEpoch
            self.entries = entries
        }

        package init(group: [UInt8], memberToken: UInt64?, entries: [Entry]) {
            self.init(clientID: group, ownerEpoch: OwnerEpoch(memberToken ?? 0), entries: entries)
        }

        /// The connection token of the member that sends this, from `ClusterVersion.definitions`.
        var memberToken: UInt64? { ownerEpoch == .none ? nil : ownerEpoch.rawValue }
    }

    package var tenant: [UInt8]
    package var items: [Item]

    package init(tenant: [UInt8], items: [Item]) {
        self.tenant = tenant
        self.items = items
    }

    var concernsMove: Bool {
        items.contains {
            $0.entries.contains { $0.kind == .setAside || $0.kind == .receivedEarlier }
        }
    }

    var reportsFailure: Bool {
        items.contains { $0.entries.contains { $0.kind == .rejected || $0.kind == .failedAlone } }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: tenant)
        writer.append(list16: items) { writer, item in
            writer.append(lengthPrefixed16: item.clientID)
            writer.append(bigEndian: item.ownerEpoch.rawValue)
            writer.append(list16: item.entries) {
                $0.append(bigEndian: $1.sequence)
                $0.append($1.kind.rawValue)
            }
        }
    }

    init(_ fields: inout FieldReader) {
        tenant = fields.bytes16()
        items = fields.list16(countMax: InboxLimits.itemsPerCommandMax) { fields in
            Item(
                clientID: fields.bytes16(), ownerEpoch: OwnerEpoch(fields.u64()),
                entries: fields.list16 { fields in
                    let sequence = fields.u64()
                    guard let kind = AcknowledgementKind(rawValue: fields.u8()) else {
                        fields.fail()
                        return Entry(sequence: 0, kind: .acknowledged)
                    }
                    return Entry(sequence: sequence, kind: kind)
                })
        }
    }
}
