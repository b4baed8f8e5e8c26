import Base

/// Stores QoS 2 publishes from persistent sessions of one tenant. The packet ID and the message are
/// committed together, before PUBREC is sent.
package struct OutboxPutCommand: Equatable, Sendable {
    /// One publish.
    package struct Item: Equatable, Sendable {
        package var clientID: [UInt8]
        package var ownerEpoch: OwnerEpoch
        package var packetID: UInt16
        package var record: [UInt8]
        /// If any item has one, those of all items follow the options.
        package var fingerprint: MessageFingerprint
        package init(
            clientID: [UInt8], ownerEpoch: OwnerEpoch, packetID: UInt16, record: [UInt8],
            fingerprint: MessageFingerprint = .unknown
        ) {
            self.fingerprint = fingerprint
            self.clientID = clientID
            self.ownerEpoch = ownerEpoch
            self.packetID = packetID
            self.record = record
        }
    }

    /// Options that apply to all items. The byte is encoded after the items, and omitted if it is
    /// zero and nothing follows.
    package struct Options: OptionSet, Sendable {
        package let rawValue: UInt8
        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// The publisher gets a negative PUBREC if a full queue refuses the message.
        package static let isRefusable = Options(rawValue: 1)
        /// The PUBLISH has the DUP flag.
        package static let isRedelivery = Options(rawValue: 2)
    }

    package var tenant: [UInt8]
    package var items: [Item]
    package var options: Options

    package init(tenant: [UInt8], items: [Item], options: Options = []) {
        self.tenant = tenant
        self.items = items
        self.options = options
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: tenant)
        writer.append(list16: items) {
            $0.append(lengthPrefixed16: $1.clientID)
            $0.append(bigEndian: $1.ownerEpoch.rawValue)
            $0.append(bigEndian: $1.packetID)
            $0.append(bytes32: $1.record)
        }
        encodeOptions(into: &writer)
    }

    /// Writes the command up to its only record, which is empty here and has `recordBytes`.
    package func encodeHead(recordBytes: Int, into writer: inout ByteWriter) {
        var options = ByteWriter()
        encodeOptions(into: &options)
        InboxCommand.outboxPut(self).encode(into: &writer)
        writer.truncate(to: writer.count - options.count)
        writer.patch(bigEndian: UInt32(recordBytes), at: writer.count - 4)
    }

    /// The record within the bytes from which this command was decoded. Nil if it has several.
    func onlyRecord(in command: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard items.count == 1 else { return nil }
        var options = ByteWriter()
        encodeOptions(into: &options)
        let end = command.count - options.count
        return UnsafeRawBufferPointer(rebasing: command[end - items[0].record.count..<end])
    }

    /// Writes what follows the records.
    package func encodeOptions(into writer: inout ByteWriter) {
        let hasFingerprints = items.contains { $0.fingerprint != .unknown }
        if !options.isEmpty || hasFingerprints { writer.append(options.rawValue) }
        for item in items where hasFingerprints {
            writer.append(bigEndian: item.fingerprint.rawValue)
        }
    }

    init(_ fields: inout FieldReader) {
        tenant = fields.bytes16()
        items = fields.list16(countMax: InboxLimits.itemsPerCommandMax) {
            Item(
                clientID: $0.bytes16(), ownerEpoch: OwnerEpoch($0.u64()), packetID: $0.u16(),
                record: $0.bytes32())
        }
        let hasOptions = fields.remaining > 0
        options = Options(rawValue: hasOptions ? fields.u8() : 0)
        guard fields.remaining > 0 else {
            if hasOptions, options.isEmpty { fields.fail() }
            return
        }
        for index in items.indices { items[index].fingerprint = .init(rawValue: fields.u32()) }
        if items.allSatisfy({ $0.fingerprint == .unknown }) { fields.fail() }
    }
}

/// Stores a publish that has no session but must survive a node failure: an API publish with an
/// idempotency key, or the redispatch of a group's message.
package struct OutboxPublishCommand: Equatable, Sendable {
    /// The publisher's identity, which must not be a client ID; see `InboxKeys.publisherID`.
    package var publisher: SessionName
    /// A repeat of the key within `InboxLimits.idempotencyMilliseconds` is deduplicated.
    package var idempotencyKey: [UInt8]
    package var record: [UInt8]
    /// A hash of the message, which detects that a key is used for two different messages. It is
    /// encoded last, and omitted if it is 0.
    package var fingerprint: UInt64 = 0

    package init(publisher: SessionName, idempotencyKey: [UInt8], record: [UInt8]) {
        self.publisher = publisher
        self.idempotencyKey = idempotencyKey
        self.record = record
    }

    func encode(into writer: inout ByteWriter) {
        publisher.encode(into: &writer)
        writer.append(lengthPrefixed16: idempotencyKey)
        writer.append(bytes32: record)
        if fingerprint != 0 { writer.append(bigEndian: fingerprint) }
    }

    init(_ fields: inout FieldReader) {
        publisher = SessionName(&fields)
        idempotencyKey = fields.bytes16()
        record = fields.bytes32()
        guard fields.remaining > 0 else { return }
        fingerprint = fields.u64()
        if fingerprint == 0 { fields.fail() }
    }
}

/// Removes outbox entries whose fan-out is complete, so that every receiver has them.
package struct OutboxDoneCommand: Equatable, Sendable {
    /// One publisher's finished entries.
    package struct Item: Equatable, Sendable {
        package var clientID: [UInt8]
        package var sequences: [UInt64]
        package init(clientID: [UInt8], sequences: [UInt64]) {
            self.clientID = clientID
            self.sequences = sequences
        }
    }

    package var tenant: [UInt8]
    package var items: [Item]
    /// Whether a full queue refused the messages.
    package var isQueueFull: Bool
    /// The outbox that the sequences belong to, from `ClusterVersion.isolation` on. A former leader
    /// may finish after the client ID has got a new outbox, which uses the same sequences.
    package var origin: UInt64?
    /// For messages with an idempotency key: `delivered` or a later case.
    package var outcome: KeyedPublishState?

    /// Bits 2 and 3 of the flags hold `outcome`, counted from this value.
    private static var outcomeBase: UInt8 { KeyedPublishState.queueFull.rawValue }

    package init(tenant: [UInt8], items: [Item], isQueueFull: Bool = false, origin: UInt64? = nil) {
        self.origin = origin
        self.tenant = tenant
        self.items = items
        self.isQueueFull = isQueueFull
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: tenant)
        writer.append(list16: items) {
            $0.append(lengthPrefixed16: $1.clientID)
            $0.append(list16: $1.sequences) { $0.append(bigEndian: $1) }
        }
        var flags: UInt8 = (isQueueFull ? 1 : 0) | (origin == nil ? 0 : 2)
        if let outcome { flags |= (outcome.rawValue - Self.outcomeBase) << 2 }
        if flags != 0 { writer.append(flags) }
        if let origin { writer.append(bigEndian: origin) }
    }

    init(_ fields: inout FieldReader) {
        tenant = fields.bytes16()
        items = fields.list16(countMax: InboxLimits.itemsPerCommandMax) {
            Item(clientID: $0.bytes16(), sequences: $0.list16 { $0.u64() })
        }
        isQueueFull = false
        guard fields.remaining > 0 else { return }
        let flags = fields.u8()
        if !(1...15).contains(flags) { fields.fail() }
        if flags > 3 { outcome = KeyedPublishState(rawValue: flags >> 2 + Self.outcomeBase) }
        isQueueFull = flags & 1 != 0
        if flags & 2 != 0 { origin = fields.u64() }
    }
}

/// Releases packet IDs for reuse after their PUBREL has arrived.
package struct PubrelReceivedCommand: Equatable, Sendable {
    /// One publisher's released packet ids.
    package struct Item: Equatable, Sendable {
        package var clientID: [UInt8]
        package var ownerEpoch: OwnerEpoch
        package var packetIDs: [UInt16]
        package init(clientID: [UInt8], ownerEpoch: OwnerEpoch, packetIDs: [UInt16]) {
            self.clientID = clientID
            self.ownerEpoch = ownerEpoch
            self.packetIDs = packetIDs
        }
    }

    package var tenant: [UInt8]
    package var items: [Item]

    package init(tenant: [UInt8], items: [Item]) {
        self.tenant = tenant
        self.items = items
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: tenant)
        writer.append(list16: items) {
            $0.append(lengthPrefixed16: $1.clientID)
            $0.append(bigEndian: $1.ownerEpoch.rawValue)
            $0.append(list16: $1.packetIDs) { $0.append(bigEndian: $1) }
        }
    }

    init(_ fields: inout FieldReader) {
        tenant = fields.bytes16()
        items = fields.list16(countMax: InboxLimits.itemsPerCommandMax) {
            Item(
                clientID: $0.bytes16(), ownerEpoch: OwnerEpoch($0.u64()),
                packetIDs: $0.list16 { $0.u16() })
        }
    }
}
