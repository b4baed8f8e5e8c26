import Base

/// Decodes the result of an applied command. Encoding: version u8, status u8, then the body if the
/// status is `ok`.
///
/// The body's type depends on the command (`AttachResult` for `attach`, and so on). Commands that
/// return no data have an empty body.
package enum InboxResult {
    /// Returns nil if the bytes are malformed or have an unknown format version.
    package static func status(of bytes: [UInt8]) -> InboxStatus? {
        guard bytes.count >= 2, bytes[0] == InboxLimits.formatVersion else { return nil }
        return InboxStatus(rawValue: bytes[1])
    }

    /// Decodes the body of a result. Returns nil unless the status is `ok` and the body is well
    /// formed.
    static func decode<Body>(_ bytes: [UInt8], _ body: (inout FieldReader) -> Body) -> Body? {
        guard status(of: bytes) == .ok else { return nil }
        return bytes.withUnsafeBytes { raw in
            var fields = FieldReader(raw)
            _ = fields.u16()
            let value = body(&fields)
            return fields.isValid ? value : nil
        }
    }
}

extension ByteWriter {
    mutating func append(status: InboxStatus) {
        append(InboxLimits.formatVersion)
        append(status.rawValue)
    }
}

/// The state of a session when a connection attaches to it.
package struct AttachResult: Equatable, Sendable, InboxResponse {
    /// The Session Present flag of CONNACK.
    package var isSessionPresent = false
    /// Whether the session is persistent. If false, the range stores only the will and never pushes
    /// an entry.
    package var isStored = false
    /// The outbox holds the will of an earlier connection, which this one must not overtake.
    package var hasEarlierWill = false
    /// Whether `InboxQuery.replays` has anything to list.
    package var hasReplays = false
    /// CONNACK must wait for the first step of an earlier session's `HandOver`.
    package var isLeavingGroups = false
    /// The connection has cancelled the postponed will of an earlier one.
    package var hasCancelledWill = false
    package var incarnation: UInt64 = 0
    /// The sequence number that the next entry will get.
    package var nextSequence: UInt64 = 0
    /// Entries up to this sequence number are pushed with DUP.
    package var sentThrough: UInt64 = 0
    package var queuedMessages: UInt32 = 0
    package var queuedBytes: UInt64 = 0
    /// The number of subscriptions of the discarded incarnation. Their routes are removed through
    /// `intentReady`.
    package var discardedSubscriptions: UInt32 = 0
    /// QoS 2 packet ids recorded and not yet released by PUBREL.
    package var inboundPacketIDs: [UInt16] = []
    /// One for each of those IDs, or none. They follow the unfinished replays.
    package var fingerprints: [MessageFingerprint] = []
    /// Whether the session has more subscriptions than `subscriptions` holds. Query the rest page
    /// by page.
    package var hasMoreSubscriptions = false
    package var subscriptions: [StoredSubscription] = []
    package var unfinishedReplays: [UnfinishedReplay] = []
    /// Nil if a move asks nothing of the connection.
    package var move: MoveResult?

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        let flags = wire.flags()
        wire.flag(&isSessionPresent, flags[1])
        wire.flag(&isStored, flags[2])
        wire.flag(&hasMoreSubscriptions, flags[4])
        wire.flag(&hasEarlierWill, flags[8])
        wire.flag(&hasReplays, flags[16])
        wire.flag(&isLeavingGroups, flags[32])
        wire.flag(&hasCancelledWill, flags[64])
        wire.field(&incarnation)
        wire.field(&nextSequence)
        wire.field(&sentThrough)
        wire.field(&queuedMessages)
        wire.field(&queuedBytes)
        wire.field(&discardedSubscriptions)
        wire.field(&move, flags[128])
        wire.list(&inboundPacketIDs, .u16)
        wire.list(&subscriptions, .u16)
        guard wire.continues(if: !unfinishedReplays.isEmpty || !fingerprints.isEmpty) else {
            return
        }
        unfinishedReplays.code(&wire)
        guard wire.continues(if: !fingerprints.isEmpty) else { return }
        if wire.isReading { fingerprints = inboundPacketIDs.map { _ in .unknown } }
        for index in fingerprints.indices {
            var number = fingerprints[index].rawValue
            wire.field(&number)
            fingerprints[index] = MessageFingerprint(rawValue: number)
        }
    }
}

/// The result of a detach.
package struct DetachResult: Equatable, Sendable {
    /// The session ended with its connection.
    package var hasEnded: Bool
    package var will: WillOutcome

    package init(hasEnded: Bool, will: WillOutcome) {
        self.hasEnded = hasEnded
        self.will = will
    }

    package static func decode(_ bytes: [UInt8]) -> DetachResult? {
        InboxResult.decode(bytes) {
            DetachResult(hasEnded: $0.flag(), will: WillOutcome(rawValue: $0.u8()) ?? .none)
        }
    }
}

/// One result for each filter of a subscribe or unsubscribe.
package struct SubscriptionResult: Equatable, Sendable {
    /// The outcome for one filter.
    package enum Outcome: UInt8, Sendable {
        /// Subscribe: the filter was added. Unsubscribe: the filter was removed.
        case changed = 0
        /// Subscribe: the subscription already existed and now has the given options.
        case replaced = 1
        /// Subscribe: the session has reached its subscription limit.
        case quotaExceeded = 2
        /// Unsubscribe: there was no such subscription.
        case absent = 3
        /// An earlier change of this filter is not yet applied in dist. Nothing was changed, and
        /// the caller should retry soon.
        case busy = 4
    }

    /// One filter's outcome, and the intent to complete once dist has applied the change. `intent`
    /// is 0 if no route change is needed.
    package struct Item: Equatable, Sendable {
        package var outcome: Outcome
        package var intent: UInt64
        package init(outcome: Outcome, intent: UInt64) {
            self.outcome = outcome
            self.intent = intent
        }
    }

    /// The session's incarnation, which its routes must carry.
    package var incarnation: UInt64
    package var items: [Item]

    package init(incarnation: UInt64, items: [Item]) {
        self.incarnation = incarnation
        self.items = items
    }

    package static func decode(_ bytes: [UInt8]) -> SubscriptionResult? {
        InboxResult.decode(bytes) { fields in
            SubscriptionResult(
                incarnation: fields.u64(),
                items: fields.list16 { fields in
                    let outcome = Outcome(rawValue: fields.u8())
                    if outcome == nil { fields.fail() }
                    return Item(outcome: outcome ?? .absent, intent: fields.u64())
                })
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: incarnation)
        writer.append(list16: items) {
            $0.append($1.outcome.rawValue)
            $0.append(bigEndian: $1.intent)
        }
    }
}

/// Reports for each intent whether it was still open, and whether the session is now subscribed to
/// its filter.
///
/// An intent that is no longer open was completed by another worker in the meantime. If the route
/// change that this worker made contradicts `isWanted`, the worker reverses it, using the
/// incarnation in this result.
package struct CompleteIntentsResult: Equatable, Sendable {
    /// One intent.
    package struct Item: Equatable, Sendable {
        package var wasOpen: Bool
        package var isWanted: Bool
        package init(wasOpen: Bool, isWanted: Bool) {
            self.wasOpen = wasOpen
            self.isWanted = isWanted
        }
    }

    package var incarnation: UInt64
    package var items: [Item]

    package static func decode(_ bytes: [UInt8]) -> CompleteIntentsResult? {
        InboxResult.decode(bytes) {
            CompleteIntentsResult(
                incarnation: $0.u64(),
                items: $0.list16 {
                    let flags = $0.u8()
                    return Item(wasOpen: flags & 1 != 0, isWanted: flags & 2 != 0)
                })
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: incarnation)
        writer.append(list16: items) {
            $0.append(($1.wasOpen ? 1 : 0) | ($1.isWanted ? 2 : 0))
        }
    }
}

/// One outcome for each receiver of an insert, in command order. The outcomes are read in place, so
/// the value is valid only as long as the result's bytes are.
package struct InsertResult {
    /// One `InsertOutcome` per byte.
    private var raw: UnsafeRawBufferPointer
    /// The receivers whose oldest entries were dropped to make room, as receiver index and entry
    /// count.
    package private(set) var droppedOldest: [Dropped] = []

    /// Dropped entries of one receiver.
    package struct Dropped: Equatable, Sendable {
        package var receiver: UInt32
        package var count: UInt32
        package init(receiver: UInt32, count: UInt32) {
            self.receiver = receiver
            self.count = count
        }
    }

    /// Layout: receivers u32, one outcome byte per receiver, drops u32, then (receiver u32, count
    /// u32) per drop. Returns nil unless the command succeeded.
    package init?(_ bytes: RawSpan) {
        var fields = bytes.withUnsafeBytes { FieldReader($0) }
        guard fields.u8() == InboxLimits.formatVersion, fields.u8() == InboxStatus.ok.rawValue
        else { return nil }
        raw = fields.slice32()
        for byte in raw where InsertOutcome(rawValue: byte) == nil { return nil }
        var left = fields.u32()
        while fields.isValid, left > 0 {
            droppedOldest.append(Dropped(receiver: fields.u32(), count: fields.u32()))
            left -= 1
        }
        guard fields.isValid else { return nil }
    }

    /// The number of receivers.
    package var count: Int { raw.count }

    package var isAllStored: Bool { raw.allSatisfy { $0 == InsertOutcome.stored.rawValue } }

    /// The result that a command with only this receiver would have had.
    package func result(of receiver: Int) -> InsertResult {
        var single = self
        single.raw = UnsafeRawBufferPointer(rebasing: raw[receiver...receiver])
        single.droppedOldest = droppedOldest.filter { $0.receiver == receiver }
            .map { Dropped(receiver: 0, count: $0.count) }
        return single
    }

    package subscript(receiver: Int) -> InsertOutcome {
        InsertOutcome(rawValue: raw[receiver]) ?? .rejected
    }
}

/// One status for each item of a batch (acknowledge, outboxDone, pubrelReceived, groupTake).
package struct BatchResult: Equatable, Sendable {
    package var statuses: [InboxStatus]

    package static func decode(_ bytes: [UInt8]) -> BatchResult? {
        InboxResult.decode(bytes) { fields in
            BatchResult(
                statuses: fields.list16 { fields in
                    let status = InboxStatus(rawValue: fields.u8())
                    if status == nil { fields.fail() }
                    return status ?? .malformed
                })
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(list16: statuses) { $0.append($1.rawValue) }
    }
}

/// One status and outbox sequence number for each item of `outboxPut`, or for the single item of
/// `outboxPublish`.
package struct OutboxPutResult: Equatable, Sendable {
    /// If the status is `duplicate`, the packet ID was already recorded and `sequence` is that of
    /// the original publish.
    package struct Item: Equatable, Sendable {
        package var status: InboxStatus
        package var sequence: UInt64
        package init(status: InboxStatus, sequence: UInt64) {
            self.status = status
            self.sequence = sequence
        }
    }

    package var items: [Item]

    package static func decode(_ bytes: [UInt8]) -> OutboxPutResult? {
        InboxResult.decode(bytes) { fields in
            OutboxPutResult(
                items: fields.list16 { fields in
                    let status = InboxStatus(rawValue: fields.u8())
                    if status == nil { fields.fail() }
                    return Item(status: status ?? .malformed, sequence: fields.u64())
                })
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(list16: items) {
            $0.append($1.status.rawValue)
            $0.append(bigEndian: $1.sequence)
        }
    }
}

/// A result that is a single number: the incarnation of a joined group, or the members that remain
/// after `groupLeave`. A group that collects messages without members reports at least 1.
package struct NumberResult: Equatable, Sendable {
    package var number: UInt64

    package static func decode(_ bytes: [UInt8]) -> NumberResult? {
        InboxResult.decode(bytes) { NumberResult(number: $0.u64()) }
    }
}
