import Base

/// The options byte that follows a topic filter in SUBSCRIBE.
@usableFromInline
package struct SubscriptionOptions: Hashable, Sendable {
    /// As on the wire: bits 0-1 maximum QoS, 2 no local, 3 retain as published, 4-5 retain
    /// handling.
    @usableFromInline
    package var rawValue: UInt8

    /// Whether retained messages are sent when the subscription is made.
    @usableFromInline
    package enum RetainHandling: UInt8, CaseIterable, Sendable {
        case send = 0
        case sendIfNew = 1
        case doNotSend = 2
    }

    /// Wraps a byte that has already been validated. Reserved bits are cleared, and reserved values
    /// are replaced by valid ones.
    @inlinable
    package init(rawValue: UInt8) {
        var bits = rawValue & 0x3F
        if bits & 0x03 == 0x03 { bits &= 0xFE }
        if bits & 0x30 == 0x30 { bits &= 0xEF }
        self.rawValue = bits
    }

    @usableFromInline
    package init(
        maximumQoS: QoS, noLocal: Bool, retainAsPublished: Bool, retainHandling: RetainHandling
    ) {
        rawValue =
            maximumQoS.rawValue | (noLocal ? 4 : 0) | (retainAsPublished ? 8 : 0)
            | retainHandling.rawValue << 4
    }

    @inlinable
    package var maximumQoS: QoS { QoS(rawValue: rawValue & 3) ?? .exactlyOnce }
    @inlinable
    package var noLocal: Bool { rawValue & 4 != 0 }
    @inlinable
    package var retainAsPublished: Bool { rawValue & 8 != 0 }
    @usableFromInline
    package var retainHandling: RetainHandling {
        RetainHandling(rawValue: (rawValue >> 4) & 3) ?? .doNotSend
    }

    /// Validates an options byte from a packet. MQTT 3.1 leaves the upper bits unused.
    static func decode(
        _ byte: UInt8, _ version: ProtocolVersion
    ) throws(DecodeFault) -> SubscriptionOptions {
        let reserved: UInt8 = version == .v5 ? 0xC0 : (version == .v311 ? 0xFC : 0)
        if byte & reserved != 0 { throw .subscriptionOptionsReserved }
        if byte & 3 == 3 { throw .subscriptionQoSReserved }
        if version == .v5, byte & 0x30 == 0x30 { throw .retainHandlingReserved }
        return SubscriptionOptions(rawValue: version == .v5 ? byte : byte & 3)
    }
}

/// One topic filter of a SUBSCRIBE, decoded in place.
@usableFromInline
package struct SubscribeEntry: Equatable, Sendable {
    /// The filter, validated only as UTF-8. `TopicFilter` checks its syntax later, so that each
    /// filter gets its own result.
    @usableFromInline
    package var filter: ByteRange
    @usableFromInline
    package var options: SubscriptionOptions
}

/// A SUBSCRIBE decoded in place. It is validated as a whole, and then iterated with `next` without
/// allocation.
@usableFromInline
package struct SubscribePacket: Equatable, Sendable {
    @usableFromInline
    package var packetID: UInt16
    /// The subscription identifier, or 0 if there is none.
    @usableFromInline
    package var subscriptionID: UInt32 = 0
    /// The whole property block without its length.
    @usableFromInline
    package var properties = ByteRange.empty
    /// The payload: filters and options.
    @usableFromInline
    package var entries = ByteRange.empty
    /// The number of filters in the payload, at least 1.
    @usableFromInline
    package var entryCount = 0

    @usableFromInline
    package static func decode(
        _ header: FixedHeader, _ bytes: RawSpan, _ options: DecodeOptions
    ) throws(DecodeFault) -> SubscribePacket {
        try header.check(options.version)
        var reader = BodyReader(header.body, bytes, options)
        var packet = SubscribePacket(packetID: try reader.readPacketID(bytes))
        if options.version == .v5 {
            packet.properties = try reader.takeProperties(bytes)
            var cursor = PropertyCursor(packet.properties, bytes, .subscribe, options)
            while let property = try cursor.next(bytes) {
                if property.id == .subscriptionIdentifier {
                    packet.subscriptionID = property.number
                }
            }
        }
        packet.entries = reader.rest
        guard !reader.isAtEnd else { throw .subscribeListEmpty }
        while !reader.isAtEnd {
            let filter = try reader.takeText(bytes)
            let entry = try SubscriptionOptions.decode(reader.readUInt8(bytes), options.version)
            if entry.noLocal, SharedPrefix.find(bytes, filter) != nil { throw .noLocalOnShared }
            packet.entryCount += 1
        }
        return packet
    }

    /// The value of the first user property with this name.
    package func userProperty(_ name: String, in bytes: RawSpan) -> String? {
        var cursor = PropertyCursor(properties, bytes, .subscribe, .server(.v5))
        while let property = try? cursor.next(bytes) {
            guard property.id == .userProperty, bytes.array(property.value).elementsEqual(name.utf8)
            else { continue }
            let start = property.value.end + 2
            return String(
                decoding: bytes.array(ByteRange(offset: start, count: property.whole.end - start)),
                as: UTF8.self)
        }
        return nil
    }

    /// Returns the entry at `position` in the payload and advances `position`, which must start at
    /// 0. Returns nil after the last entry.
    ///
    /// ```
    ///  var position = 0
    ///  while let entry = packet.next(bytes, &position) { ... }
    /// ```
    @usableFromInline
    package func next(_ bytes: RawSpan, _ position: inout Int) -> SubscribeEntry? {
        guard let filter = FilterList.next(bytes, entries, &position),
            position < entries.count, filter.end < bytes.byteCount
        else { return nil }
        position += 1
        let byte = bytes.unsafeLoad(fromByteOffset: filter.end, as: UInt8.self)
        return SubscribeEntry(filter: filter, options: SubscriptionOptions(rawValue: byte))
    }
}

/// An UNSUBSCRIBE decoded in place.
@usableFromInline
package struct UnsubscribePacket: Equatable, Sendable {
    @usableFromInline
    package var packetID: UInt16
    /// The whole property block without its length.
    @usableFromInline
    package var properties = ByteRange.empty
    /// The payload: filters.
    @usableFromInline
    package var entries = ByteRange.empty
    /// The number of filters in the payload, at least 1.
    @usableFromInline
    package var entryCount = 0

    @usableFromInline
    package static func decode(
        _ header: FixedHeader, _ bytes: RawSpan, _ options: DecodeOptions
    ) throws(DecodeFault) -> UnsubscribePacket {
        try header.check(options.version)
        var reader = BodyReader(header.body, bytes, options)
        var packet = UnsubscribePacket(packetID: try reader.readPacketID(bytes))
        if options.version == .v5 {
            packet.properties = try reader.takeProperties(bytes)
            var cursor = PropertyCursor(packet.properties, bytes, .unsubscribe, options)
            while try cursor.next(bytes) != nil {}
        }
        packet.entries = reader.rest
        guard !reader.isAtEnd else { throw .unsubscribeListEmpty }
        while !reader.isAtEnd {
            _ = try reader.takeText(bytes)
            packet.entryCount += 1
        }
        return packet
    }

    /// Returns the filter at `position` and advances `position`, like `SubscribePacket.next`.
    @usableFromInline
    package func next(_ bytes: RawSpan, _ position: inout Int) -> ByteRange? {
        FilterList.next(bytes, entries, &position)
    }
}

/// Iterates over length-prefixed filters, for both SUBSCRIBE and UNSUBSCRIBE.
enum FilterList {
    static func next(_ bytes: RawSpan, _ list: ByteRange, _ position: inout Int) -> ByteRange? {
        guard position >= 0, position + 2 <= list.count, list.end <= bytes.byteCount else {
            return nil
        }
        let start = Int(list.offset) + position
        let count = Int(
            UInt16(bigEndian: bytes.unsafeLoadUnaligned(fromByteOffset: start, as: UInt16.self)))
        guard position + 2 + count <= list.count else { return nil }
        position += 2 + count
        return ByteRange(offset: start + 2, count: count)
    }
}
