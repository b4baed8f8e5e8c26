import Base
import RangeAPI
import MQTT

/// The keys of an inbox range (Sources/FORMATS.md).
///
/// ```
///   session rows:  bucket u16 | 1 | tenant string | client id string | kind u8 | suffix
///   shared bodies: bucket u16 | 2 | stamp u64 | ordinal u16
/// ```
/// Strings use the `KeySchema` encoding, so no key of one session is a prefix of another session's
/// key. A range is split only between buckets, so the sessions and bodies of one bucket stay
/// together.
@usableFromInline
package enum InboxKeys {
    static let sessionArea: UInt8 = 1
    package static let bodyArea: UInt8 = 2

    /// The type of a session row. The raw values are part of the storage format.
    enum RowKind: UInt8 {
        case meta = 1
        case counters = 2
        /// Suffix: filter.
        case subscription = 3
        /// Suffix: sequence u64.
        case entry = 4
        /// Suffix: sequence u64. PUBREC was received or, in a group's inbox, a member has taken the
        /// entry.
        case inFlight = 5
        /// Suffix: outbox sequence u64.
        case outbox = 6
        /// Suffix: intent number u64.
        case intent = 7
        /// Suffix: packet id u16.
        case inbound = 8
        /// Suffix: identity u64, origin u64.
        case source = 9
        /// Suffix: number u64.
        case will = 10
        /// Suffix: the member's name.
        case member = 11
        /// Suffix: idempotency key.
        case idempotency = 12
        /// The limits and offsets of a stream's partition.
        case streamHead = 13
        /// Suffix: the segment's first offset u64.
        case streamSegment = 14
        /// Suffix: the segment's first offset u64, slot u8.
        case streamSlot = 15
        /// Suffix: offset u64.
        case streamMessage = 16
        /// Suffix: filter.
        case replay = 17
        /// A `DeclaredGroup`.
        case declaration = 18
        /// Suffix: due at u64, number u64. The will row with that number has the message.
        case delayed = 19
        case unfinishedReplays = 20
        case handOver = 21
        case formerGroups = 22
        /// Suffix: sequence u64. One of the `SetAsideEntries`.
        case setAside = 23
        /// See `SessionMount.longPrefix`.
        case mountPoint = 24
    }

    /// Returns the bucket of a session. Buckets distribute sessions over ranges.
    package static func bucket(tenant: [UInt8], clientID: [UInt8]) -> UInt16 {
        KeySchema.bucket(tenant: tenant, id: clientID)
    }

    /// Returns a hash of a session's name that is the same in every range and every release.
    package static func identity(tenant: [UInt8], clientID: [UInt8]) -> UInt64 {
        var writer = ByteWriter(capacity: tenant.count + clientID.count + 2)
        writer.append(lengthPrefixed16: tenant)
        writer.append(clientID)
        return BucketHash.hash(writer.bytes)
    }

    /// Returns the key that determines a session's range. This is the first key of the session's
    /// bucket, because ranges are split only between buckets.
    package static func routingKey(_ session: SessionName) -> [UInt8] {
        bucketStart(bucket(tenant: session.tenant, clientID: session.clientID))
    }

    /// Calls `body` with the routing key of a bucket. The key is valid only during the call.
    @inlinable
    package static func withRoutingKey<R>(_ bucket: UInt16, _ body: (RawSpan) -> R) -> R {
        withUnsafeBytes(of: bucket.bigEndian) { body(RawSpan(_unsafeBytes: $0)) }
    }

    /// Returns the key prefix shared by all rows of a session.
    package static func sessionPrefix(_ session: SessionName) -> [UInt8] {
        var writer = ByteWriter(capacity: session.tenant.count + session.clientID.count + 8)
        session.clientID.withUnsafeBytes {
            appendSession(
                &writer, bucket: bucket(tenant: session.tenant, clientID: session.clientID),
                tenant: session.tenant, clientID: $0)
        }
        return writer.array
    }

    static func appendSession(
        _ writer: inout ByteWriter, bucket: UInt16, tenant: [UInt8],
        clientID: UnsafeRawBufferPointer
    ) {
        writer.append(bigEndian: bucket)
        writer.append(sessionArea)
        writer.append(keyString: tenant)
        writer.append(keyString: clientID)
    }

    static func appendBody(_ writer: inout ByteWriter, bucket: UInt16, id: BodyID) {
        writer.append(bigEndian: bucket)
        writer.append(bodyArea)
        writer.append(bigEndian: id.stamp)
        writer.append(bigEndian: id.ordinal)
    }

    /// Returns the first key of a bucket, which is a valid split point.
    package static func bucketStart(_ bucket: UInt16) -> [UInt8] {
        [UInt8(bucket >> 8), UInt8(bucket & 0xFF)]
    }

    /// Returns the buckets whose routing keys are within `bounds`.
    package static func buckets(in bounds: KeyBounds) -> Range<Int> {
        func first(atOrAfter key: [UInt8]) -> Int {
            Int(key.first ?? 0) << 8 + Int(key.dropFirst().first ?? 0) + (key.count > 2 ? 1 : 0)
        }
        let start = first(atOrAfter: bounds.start)
        return start..<max(start, bounds.end.map(first) ?? BucketHeads.bucketCount)
    }

    /// Returns the pseudo client ID of a shared group's inbox. It starts with a zero byte, which a
    /// real client ID cannot contain [MQTT-1.5.4-2].
    package static func groupID(share: String, group: [UInt8], filter: [UInt8]) -> [UInt8] {
        group.withUnsafeBytes { group in
            filter.withUnsafeBytes { groupID(share: share, groupBytes: group, filterBytes: $0) }
        }
    }

    /// The same with a single allocation, for the path of a message.
    package static func groupID(
        share: String, groupBytes: UnsafeRawBufferPointer, filterBytes: UnsafeRawBufferPointer
    ) -> [UInt8] {
        var id: [UInt8] = []
        id.reserveCapacity(3 + share.utf8.count + groupBytes.count + filterBytes.count)
        id.append(0)
        id.append(contentsOf: share.utf8)
        id.append(UInt8(ascii: "/"))
        id.append(contentsOf: groupBytes)
        id.append(UInt8(ascii: "/"))
        id.append(contentsOf: filterBytes)
        return id
    }

    /// Whether an ID is that of a `$share` group. An `$oshare` group cannot be declared.
    static func isDeclarableGroup(_ id: [UInt8]) -> Bool {
        id.starts(with: QueueRole.group.clientID("$share/".utf8))
    }

    /// The `groupID` of a subscription to an `$oshare` group, and nil for any other.
    static func orderedGroupID(of filter: [UInt8]) -> [UInt8]? {
        filter.starts(with: "$oshare/".utf8) ? QueueRole.group.clientID(filter) : nil
    }

    /// Whether a `groupID` is that of an `$oshare` group.
    package static func isOrderedGroup(_ id: [UInt8]) -> Bool {
        id.count > 2 && id[2] == UInt8(ascii: "o")
    }

    /// Returns the pseudo client ID of a publisher without a session, such as the API or a group
    /// that redispatches a message.
    package static func publisherID(_ name: [UInt8]) -> [UInt8] {
        QueueRole.apiPublisher.clientID(name)
    }
}

/// Identifies a shared body within its bucket by the range time and log position of the command,
/// and the message's index in that command.
struct BodyID: Hashable {
    var stamp: UInt64
    var ordinal: UInt16

    /// Returns a number that is unique for every command. The high bits are the time in
    /// milliseconds, and the low bits come from the log index and the command's position in the
    /// entry. The time keeps the number unique when a session moves to a range with a shorter log.
    /// This assumes that an entry has at most 1,024 commands and that a range commits fewer than
    /// 1,024 entries per millisecond.
    static func stamp(_ time: WallTime, _ position: ApplyPosition) -> UInt64 {
        (time.milliseconds << 20) | ((position.index << 10 | UInt64(position.ordinal)) & 0xF_FFFF)
    }
}
