import Base
import RangeAPI

/// Classifies the rows of the whole inbox store, which it must be given in key order.
///
/// It keeps only the current record, so its memory is constant.
package struct InboxRowReader {
    /// What a row means for a backup.
    package enum Row: Equatable {
        /// Bookkeeping of the old ranges and connections, or a row that awaits its deletion.
        case obsolete
        /// The meta row, which starts a new `record`.
        case meta
        case subscription(StoredSubscription)
        /// A queued message, with the position of its record or of its reference to a shared body.
        case message(SharedBody?, contentOffset: Int)
        case body(SharedBody)
        /// A member of a group. Its name ends the key.
        case member([UInt8])
        /// An entry that a member of a group has taken. The member's name ends the value.
        case taken(sequence: UInt64, by: [UInt8])
        /// The mark with which a queue recognizes the repeated messages of an `OutboxSource`.
        case mark(identity: UInt64, origin: UInt64)
        case intent(IntentCarrier)
        /// A message of a stream's partition that has been neither trimmed nor purged.
        case streamMessage
        /// The index row of a delayed message that is not due yet.
        case delayedMessage
        case other
    }

    /// The bucket in which a shared body is stored, and its ID.
    package struct SharedBody: Hashable {
        var bucket: UInt16
        var id: BodyID
    }

    /// The session, group or residue to which the latest rows belong.
    package struct Record {
        package let name: SessionName
        let bucket: UInt16
        let kind: Session.Kind
        package let incarnation: UInt64
        let limits: QueueLimits
        /// The node to which the client was connected.
        let node: NodeID?

        package var isPersistentSession: Bool { kind == .stored }
    }

    package private(set) var record: Record?
    /// The entries of the current record that belong to a discarded queue.
    private var discarded: Range<UInt64> = 0..<0
    /// The bucket of the latest split marker; see `InboxMachine+Split`.
    private var marker: UInt16 = 0
    /// The oldest readable offset, if the current record is a stream's partition.
    private var firstOffset: UInt64 = 0

    package init() {}

    /// Returns nil if the row is malformed or of an unknown kind.
    package mutating func read(key: [UInt8], value: [UInt8]) -> Row? {
        key.withUnsafeBytes { key in
            value.withUnsafeBytes { value in
                var (key, value) = (FieldReader(key), FieldReader(value))
                guard value.u8() == InboxLimits.formatVersion else { return nil }
                let row = read(&key, &value)
                return key.isValid && value.isValid ? row : nil
            }
        }
    }

    private mutating func read(_ key: inout FieldReader, _ value: inout FieldReader) -> Row? {
        let (bucket, area) = (key.u16(), key.u8())
        if area == InboxMachine.markerArea { marker = bucket }
        if area == InboxMachine.markerArea || area == InboxMachine.fenceArea { return .obsolete }
        if area == InboxKeys.bodyArea {
            let id = BodyID(stamp: key.u64(), ordinal: key.u16())
            return .body(SharedBody(bucket: bucket, id: id))
        }
        let name = SessionName(tenant: key.keyString(), clientID: key.keyString())
        guard area == InboxKeys.sessionArea, let kind = InboxKeys.RowKind(rawValue: key.u8())
        else { return nil }
        // The machine ignores the rows of a record that has no meta row.
        guard kind == .meta || name == record?.name else { return .obsolete }
        switch kind {
        case .meta: return readMeta(name, bucket, &value)
        // A suffix marks the summary of a `PagedBlock`.
        case .counters: return key.remaining > 0 ? .other : readCounters(&value)
        case .subscription:
            let filter = [UInt8](key.slice(key.remaining))
            return .subscription(
                StoredSubscription(filter: filter, options: value.u8(), subscriptionID: value.u32())
            )
        case .entry: return discarded.contains(key.u64()) ? .obsolete : readEntry(&value)
        case .inFlight:
            _ = value.u8()
            guard value.remaining > 0 else { return .other }
            return .taken(sequence: key.u64(), by: [UInt8](value.slice(value.remaining)))
        case .source: return .mark(identity: key.u64(), origin: key.u64())
        case .member: return .member([UInt8](key.slice(key.remaining)))
        case .intent:
            _ = (value.flag(), value.u64(), StoredSubscription(&value))
            return .intent(IntentCarrier(&value))
        // The client has probably released this packet ID since the backup. Its next message with
        // the same ID would be acknowledged as a duplicate and lost.
        case .inbound: return .obsolete
        // Their positions refer to the old ranges.
        case .unfinishedReplays: return .obsolete
        // Its entries are discarded.
        case .handOver: return .obsolete
        case .streamHead: return readStreamHead(&value)
        case .streamMessage:
            // The time of appending comes first.
            _ = value.u64()
            let isErased = ErasedTopic.decodeRow(value.slice(value.remaining)) != nil
            return key.u64() >= firstOffset && !isErased ? .streamMessage : .other
        case .delayed: return .delayedMessage
        case .outbox, .will, .idempotency, .streamSegment, .streamSlot, .replay, .declaration,
            .formerGroups, .setAside, .mountPoint:
            return .other
        }
    }

    private mutating func readMeta(
        _ name: SessionName, _ bucket: UInt16, _ value: inout FieldReader
    ) -> Row? {
        guard let kind = Session.Kind(stored: value.u8()) else { return nil }
        let (flags, incarnation) = (value.u8(), value.u64())
        // The owner epoch, the principal, and the expiry interval and time.
        _ = (value.u64(), value.slice16(), value.u32(), value.u64())
        record = Record(
            name: name, bucket: bucket, kind: kind, incarnation: incarnation,
            limits: QueueLimits(&value), node: flags & 1 != 0 ? value.address().node : nil)
        discarded = 0..<0
        return .meta
    }

    private mutating func readCounters(_ value: inout FieldReader) -> Row {
        _ = value.slice(5 * 8)
        guard value.remaining > 0 else { return .other }
        _ = value.slice(2 * 8)
        let (first, end) = (value.u64(), value.u64())
        if first < end { discarded = first..<end }
        return .other
    }

    private mutating func readStreamHead(_ value: inout FieldReader) -> Row {
        // The generation and the limits of age and size come first.
        _ = value.slice(3 * 8)
        firstOffset = value.u64()
        return .other
    }

    private func readEntry(_ value: inout FieldReader) -> Row {
        guard PagedGaps.length(flags: value.u8(), expiresAt: value.u64()) == nil else {
            return .other
        }
        // The subscription identifiers.
        _ = value.slice(Int(value.u8()) * 4)
        guard value.flag() else { return .message(nil, contentOffset: value.offset) }
        let offset = value.offset
        let bucket = max(value.u16(), marker)
        let id = BodyID(stamp: value.u64(), ordinal: value.u16())
        return .message(SharedBody(bucket: bucket, id: id), contentOffset: offset)
    }
}
