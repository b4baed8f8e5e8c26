import Base

/// The internal encoding of a message, from ingress to its last delivery. A message is encoded
/// once, and then passes unchanged through mailbox, link, log and store.
///
/// Version 1 is big-endian. The header has 40 bytes, 48 with the retain flag, or 56 with an offset:
/// ```
///    0 version            u8 = 1
///    1 headerSize         u8 >= 40; readers skip unknown fields after byte 48
///    2 flags              u8: 0-1 QoS, 2 retain, 3 has expiry, 4 retained will,
///                         5 replayed copy; others 0, ignored when read
///    3 reserved           u8 = 0
///    4 expirySeconds      u32, from publishedAt; 0xFFFFFFFF without expiry
///    8 publishedAt        u64, milliseconds of message time: see `NodeClock`
///   16 publisherHash      u64, BucketHash of tenant, 0x00, client ID
///   24 tenantLength       u16
///   26 clientLength       u16
///   28 topicLength        u16, without the prefix
///   30 reserved           u16 = 0
///   32 propertiesLength   u32
///   36 payloadLength      u32
///   40 retainVersion      u64, the topic's version once committed; 0 before that, and in
///                         the stored retained copy
///   48 wallOffset         i64, milliseconds from publishedAt to the wall time of the publish
///   headerSize: tenant | client ID | topic length u16, topic | properties | payload
/// ```
/// The topic has a length prefix, as in a PUBLISH. The properties are those that are forwarded to
/// subscribers, in their MQTT 5 encoding. DUP and the packet ID belong to a delivery and are not in
/// the record.
@usableFromInline
package enum MessageRecord {
    @usableFromInline
    package static var version: UInt8 { 1 }
    @usableFromInline
    package static var headerSize: Int { 40 }
    /// The header size of a message with the retain flag.
    @usableFromInline
    package static var retainedHeaderSize: Int { 48 }
    /// The value of `expirySeconds` that means never.
    @inlinable
    package static var noExpiry: UInt32 { 0xFFFF_FFFF }

    /// Returns the retain version that this message gave its topic, or 0 if it is unknown or none
    /// was assigned. It is 0 for a replayed copy too.
    package static func retainVersion(of record: UnsafeRawBufferPointer) -> UInt64 {
        versionField(of: record, ifFlags: 4)
    }

    /// Returns the version that `markAsCopy` has stored, or 0 for any other record.
    package static func copiedVersion(of record: UnsafeRawBufferPointer) -> UInt64 {
        versionField(of: record, ifFlags: 4 | 32)
    }

    /// Marks a retained message that is replayed into a queue. The record must not be shared yet.
    package static func markAsCopy(of version: UInt64, _ record: UnsafeMutableRawBufferPointer) {
        record[2] |= 32
        setRetainVersion(version, in: record)
    }

    /// Needs only the header. False for an empty record.
    package static func isAboveQoS0(_ record: UnsafeRawBufferPointer) -> Bool {
        record.count > 2 && record[2] & 3 != 0
    }

    /// False for an empty record.
    @inlinable
    package static func hasRetainFlag(_ record: UnsafeRawBufferPointer) -> Bool {
        record.count > 2 && record[2] & 4 != 0
    }

    @inline(__always)
    private static func versionField(of record: UnsafeRawBufferPointer, ifFlags flags: UInt8)
        -> UInt64
    {
        guard record.count >= retainedHeaderSize, record[1] >= UInt8(retainedHeaderSize),
            record[2] & (4 | 32) == flags
        else { return 0 }
        return UInt64(bigEndian: record.loadUnaligned(fromByteOffset: 40, as: UInt64.self))
    }

    /// Stores the retain version. The record must have the retain flag, and must not be shared with
    /// any reader yet.
    package static func setRetainVersion(
        _ version: UInt64, in record: UnsafeMutableRawBufferPointer
    ) {
        guard record.count >= retainedHeaderSize, record[1] >= UInt8(retainedHeaderSize) else {
            return
        }
        record.storeBytes(of: version.bigEndian, toByteOffset: 40, as: UInt64.self)
    }

    /// Marks a will that is about to be retained. The record must not be shared yet.
    package static func markAsWill(_ record: UnsafeMutableRawBufferPointer) { record[2] |= 16 }

    /// Reads from the header who published a message, and when. Nil if there is no whole header.
    package static func origin(
        of record: RawSpan
    ) -> (publisherHash: UInt64, publishedAt: WallTime, isWill: Bool)? {
        guard record.byteCount >= headerSize else { return nil }
        let time = record.unsafeLoadUnaligned(fromByteOffset: 8, as: UInt64.self)
        let publisher = record.unsafeLoadUnaligned(fromByteOffset: 16, as: UInt64.self)
        return (
            UInt64(bigEndian: publisher), WallTime(milliseconds: UInt64(bigEndian: time)),
            record.unsafeLoad(fromByteOffset: 2, as: UInt8.self) & 16 != 0
        )
    }

    /// Appends a valid record whose fields are all empty.
    package static func appendPlaceholder(into writer: inout ByteWriter) {
        writer.append(version)
        writer.append(UInt8(headerSize))
        // The rest of the header, and the length of the topic.
        writer.append([UInt8](repeating: 0, count: headerSize))
    }

    /// Identifies the publisher's session, for No Local and for ordered shared subscriptions.
    @usableFromInline
    package static func publisherHash(tenant: [UInt8], clientID: [UInt8]) -> UInt64 {
        let count = tenant.count + 1 + clientID.count
        return withUnsafeTemporaryAllocation(byteCount: count, alignment: 1) { joined in
            tenant.withUnsafeBytes { joined.copyMemory(from: $0) }
            joined[tenant.count] = 0
            let rest = UnsafeMutableRawBufferPointer(rebasing: joined[(tenant.count + 1)...])
            clientID.withUnsafeBytes { rest.copyMemory(from: $0) }
            return BucketHash.hash(UnsafeRawBufferPointer(rebasing: joined[..<count]))
        }
    }
}

/// The scalar fields of a message record.
@usableFromInline
package struct MessageRecordFields: Equatable, Sendable {
    @usableFromInline
    package var qos: QoS
    @usableFromInline
    package var retain: Bool
    /// Seconds from `publishedAt`; nil if the message does not expire.
    @usableFromInline
    package var expirySeconds: UInt32?
    @usableFromInline
    package var publishedAt: WallTime
    @usableFromInline
    package var publisherHash: UInt64
    /// The milliseconds from `publishedAt` to `wallTime`.
    @usableFromInline
    package var wallOffset: Int64

    /// The time of the publish, as it is shown outside the broker.
    package var wallTime: WallTime { publishedAt.shifted(byMilliseconds: wallOffset) }

    @inlinable
    package init(
        qos: QoS, retain: Bool, expirySeconds: UInt32?, publishedAt: WallTime,
        publisherHash: UInt64, wallOffset: Int64 = 0
    ) {
        self.wallOffset = wallOffset
        self.qos = qos
        self.retain = retain
        self.expirySeconds = expirySeconds
        self.publishedAt = publishedAt
        self.publisherHash = publisherHash
    }
}

/// The encoder of one record. It computes the exact size first, then writes directly into reserved
/// memory.
@usableFromInline
package struct MessageRecordEncoding: Sendable {
    @usableFromInline
    package let fields: MessageRecordFields
    @usableFromInline
    package let tenantSize: Int
    @usableFromInline
    package let clientIDSize: Int
    /// The size of the topic, excluding its two length bytes.
    @usableFromInline
    package let topicSize: Int
    @usableFromInline
    package let propertiesSize: Int
    @usableFromInline
    package let payloadSize: Int

    /// The protocol bounds all these sizes. Strings are at most 65,535 bytes.
    @inlinable
    package init(
        _ fields: MessageRecordFields, tenantSize: Int, clientIDSize: Int, topicSize: Int,
        propertiesSize: Int, payloadSize: Int
    ) {
        invariant(
            tenantSize <= 0xFFFF && clientIDSize <= 0xFFFF && topicSize <= 0xFFFF,
            "record too large: tenant \(tenantSize), client \(clientIDSize), topic \(topicSize)")
        invariant(
            propertiesSize <= 0xFFF_FFFF && payloadSize <= 0xFFF_FFFF,
            "record too large: properties \(propertiesSize), payload \(payloadSize)")
        self.fields = fields
        self.tenantSize = tenantSize
        self.clientIDSize = clientIDSize
        self.topicSize = topicSize
        self.propertiesSize = propertiesSize
        self.payloadSize = payloadSize
    }

    /// The size of the whole record.
    @inlinable
    package var size: Int { payloadOffset &+ payloadSize }
    @inlinable
    package var headerSize: Int { fields.wallOffset != 0 ? 56 : fields.retain ? 48 : 40 }
    @inlinable
    package var topicOffset: Int { headerSize &+ tenantSize &+ clientIDSize }
    @inlinable
    package var propertiesOffset: Int { topicOffset &+ 2 &+ topicSize }
    @inlinable
    package var payloadOffset: Int { propertiesOffset &+ propertiesSize }

    /// Writes everything before the properties: header, tenant, client id, topic.
    @inlinable
    package func writeHead(
        to destination: UnsafeMutableRawPointer, tenant: RawSpan, clientID: RawSpan, topic: RawSpan
    ) {
        invariant(
            tenant.byteCount == tenantSize && clientID.byteCount == clientIDSize
                && topic.byteCount == topicSize,
            "record parts differ from their planned sizes")
        let flags: UInt8 =
            fields.qos.rawValue | (fields.retain ? 4 : 0) | (fields.expirySeconds == nil ? 0 : 8)
        destination.storeBytes(of: 1, as: UInt8.self)
        destination.storeBytes(
            of: UInt8(truncatingIfNeeded: headerSize), toByteOffset: 1, as: UInt8.self)
        destination.storeBytes(of: flags, toByteOffset: 2, as: UInt8.self)
        destination.storeBytes(of: 0, toByteOffset: 3, as: UInt8.self)
        store(fields.expirySeconds ?? MessageRecord.noExpiry, to: destination, at: 4)
        store(fields.publishedAt.milliseconds, to: destination, at: 8)
        store(fields.publisherHash, to: destination, at: 16)
        store(UInt16(truncatingIfNeeded: tenantSize), to: destination, at: 24)
        store(UInt16(truncatingIfNeeded: clientIDSize), to: destination, at: 26)
        store(UInt16(truncatingIfNeeded: topicSize), to: destination, at: 28)
        store(0 as UInt16, to: destination, at: 30)
        store(UInt32(truncatingIfNeeded: propertiesSize), to: destination, at: 32)
        store(UInt32(truncatingIfNeeded: payloadSize), to: destination, at: 36)
        if headerSize > 40 {
            store(0 as UInt64, to: destination, at: 40)
            if fields.wallOffset != 0 { store(fields.wallOffset, to: destination, at: 48) }
        }
        copy(tenant, to: destination + headerSize)
        copy(clientID, to: destination + headerSize + tenantSize)
        store(UInt16(truncatingIfNeeded: topicSize), to: destination, at: topicOffset)
        copy(topic, to: destination + topicOffset + 2)
    }

    /// Writes the whole record, `size` bytes.
    @inlinable
    package func write(
        to destination: UnsafeMutableRawPointer, tenant: RawSpan, clientID: RawSpan, topic: RawSpan,
        properties: RawSpan, payload: RawSpan
    ) {
        invariant(
            properties.byteCount == propertiesSize && payload.byteCount == payloadSize,
            "record parts differ from their planned sizes")
        writeHead(to: destination, tenant: tenant, clientID: clientID, topic: topic)
        copy(properties, to: destination + propertiesOffset)
        copy(payload, to: destination + payloadOffset)
    }

    @inlinable
    func store<I: FixedWidthInteger & BitwiseCopyable>(
        _ value: I, to destination: UnsafeMutableRawPointer, at offset: Int
    ) {
        destination.storeBytes(of: value.bigEndian, toByteOffset: offset, as: I.self)
    }

    @inlinable
    func copy(_ bytes: RawSpan, to destination: UnsafeMutableRawPointer) {
        bytes.withUnsafeBytes { source in
            guard let start = source.baseAddress, source.count > 0 else { return }
            destination.copyMemory(from: start, byteCount: source.count)
        }
    }
}

extension MessageRecordEncoding {
    /// Appends the whole record.
    @inlinable
    package func write(
        into writer: inout ByteWriter, tenant: RawSpan, clientID: RawSpan, topic: RawSpan,
        properties: RawSpan, payload: RawSpan
    ) {
        writer.append(count: size) { destination in
            write(
                to: destination, tenant: tenant, clientID: clientID, topic: topic,
                properties: properties, payload: payload)
        }
    }
}
