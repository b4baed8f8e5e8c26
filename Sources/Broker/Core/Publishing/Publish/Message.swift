import Base
import MQTT
import Policy

/// A borrowed view of a PUBLISH that is being routed. Its pointers are valid only during the call
/// that it is passed to.
///
/// It refers to a packet in the receive buffer or to a message record (from mail or the store).
/// When something needs to keep the message, `record()` encodes it as a record, at most once.
///
/// Passing an `inout` message on as `borrowing` copies its 168 bytes. Functions that run for every
/// message and rarely need more than a field therefore take it `inout`, although they only read it.
struct Message: ~Copyable {
    /// The topic name, including its two length bytes.
    var topic: UnsafeRawBufferPointer
    /// The encoded MQTT 5 properties that are forwarded to subscribers.
    var forwarded: UnsafeRawBufferPointer
    var payload: UnsafeRawBufferPointer
    var qos: QoS
    var retain: Bool
    /// The raw value of its `PublishSeries`. It is not in the record.
    var series: UInt16 = 0
    var tenant: TenantSlot
    /// Identifies the publishing session, for No Local and ordered shared subscriptions.
    var publisherHash: UInt64
    /// When the message was accepted. It expires `expirySeconds` later, or never if that is nil.
    var publishedAt: WallTime
    /// See `MessageRecordFields.wallOffset`.
    var wallOffset: Int64
    var expirySeconds: UInt32?
    var tenantName: UnsafeRawBufferPointer
    var publisher: UnsafeRawBufferPointer
    /// The packet in which the message arrived, if it can be forwarded unchanged.
    var original = OriginalFrame.none
    /// The topic's retain version, if the message was retained before it was matched; otherwise 0.
    private(set) var retainVersion: UInt64 = 0
    private var encoded: SharedBlock?

    init(
        topic: UnsafeRawBufferPointer, forwarded: UnsafeRawBufferPointer,
        payload: UnsafeRawBufferPointer, qos: QoS, retain: Bool, tenant: TenantSlot,
        publisherHash: UInt64, publishedAt: WallTime, wallOffset: Int64, expirySeconds: UInt32?,
        tenantName: UnsafeRawBufferPointer, publisher: UnsafeRawBufferPointer
    ) {
        self.topic = topic
        self.forwarded = forwarded
        self.payload = payload
        self.qos = qos
        self.retain = retain
        self.tenant = tenant
        self.publisherHash = publisherHash
        self.publishedAt = publishedAt
        self.wallOffset = wallOffset
        self.expirySeconds = expirySeconds
        self.tenantName = tenantName
        self.publisher = publisher
    }

    deinit { encoded?.release() }

    /// The topic name without its length prefix.
    @inline(__always)
    var topicName: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: topic[2...])
    }

    @inline(__always)
    var head: MessageHead { MessageHead(topic: topic, forwarded: forwarded) }

    /// The bytes of topic, forwarded properties and payload.
    @inline(__always)
    var contentSize: Int { topic.count &+ forwarded.count &+ payload.count }

    /// Identifies the messages that must stay in order.
    var orderKey: UInt64 { publisherHash ^ UInt64(series) }

    /// The topic as text, for events.
    var topicText: String { String(decoding: topicName, as: UTF8.self) }

    /// Seconds left at `now`, rounded up; nil without expiry, 0 once expired [MQTT-3.3.2-6].
    @inline(__always)
    func remainingSeconds(_ now: WallTime) -> UInt32? {
        guard let expirySeconds else { return nil }
        let end = publishedAt.advanced(bySeconds: UInt64(expirySeconds))
        if now >= end { return 0 }
        let left = (end.milliseconds - now.milliseconds + 999) / 1000
        return UInt32(truncatingIfNeeded: min(left, UInt64(expirySeconds)))
    }

    @inline(__always)
    private var encoding: MessageRecordEncoding {
        MessageRecordEncoding(
            MessageRecordFields(
                qos: qos, retain: retain, expirySeconds: expirySeconds, publishedAt: publishedAt,
                publisherHash: publisherHash, wallOffset: wallOffset),
            tenantSize: tenantName.count, clientIDSize: publisher.count,
            topicSize: topic.count - 2, propertiesSize: forwarded.count,
            payloadSize: payload.count)
    }

    private func write(_ encoding: MessageRecordEncoding, to destination: UnsafeMutableRawPointer) {
        encoding.write(
            to: destination, tenant: RawSpan(_unsafeBytes: tenantName),
            clientID: RawSpan(_unsafeBytes: publisher), topic: RawSpan(_unsafeBytes: topicName),
            properties: RawSpan(_unsafeBytes: forwarded), payload: RawSpan(_unsafeBytes: payload))
        guard retainVersion != 0 else { return }
        MessageRecord.setRetainVersion(
            retainVersion,
            in: UnsafeMutableRawBufferPointer(start: destination, count: encoding.size))
    }

    /// Whether `record()` returns without copying the message.
    var hasRecord: Bool { encoded != nil }

    /// The size of the message's record in bytes.
    var recordSize: Int { encoding.size }

    func writeRecord(to destination: UnsafeMutableRawPointer) { write(encoding, to: destination) }

    /// Returns the message as a shared record, encoding it on the first call. This value owns the
    /// reference, so a caller that keeps the record must retain it.
    mutating func record() -> SharedBlock {
        if let encoded { return encoded }
        let encoding = encoding
        let block = SharedBlock.allocate(count: encoding.size)
        write(encoding, to: block.mutableBytes.baseAddress.unsafelyUnwrapped)
        encoded = block
        return block
    }

    /// Does the work of `record()` in memory of `recordSize` bytes that the caller has charged.
    mutating func encode(into record: LargeRecord) {
        writeRecord(to: record.block.mutableBytes.baseAddress.unsafelyUnwrapped)
        record.block.retain()
        exchange(&encoded, with: record.block)?.release()
    }

    /// Lets outputs refer to a block that ends with the same payload, instead of a copy. Its other
    /// fields may differ, so the message can afterwards only be written to clients.
    mutating func sendPayload(from block: SharedBlock) {
        block.retain()
        exchange(&encoded, with: block)?.release()
    }

    /// The number of bytes that `appendRecord` appends.
    var appendedSize: Int { encoded?.count ?? encoding.size }

    /// Appends the record to `writer` without allocating a shared block.
    func appendRecord(into writer: inout ByteWriter) {
        if let encoded {
            writer.append(encoded.bytes)
            return
        }
        let encoding = encoding
        writer.append(count: encoding.size) { write(encoding, to: $0) }
    }
}

/// The topic and the properties of a message, as one client sees them.
struct MessageHead {
    /// With its two length bytes.
    var topic: UnsafeRawBufferPointer
    var forwarded: UnsafeRawBufferPointer
}

extension Message {
    /// Whether bytes received from another node are a valid message record.
    static func isRecord(_ bytes: RawSpan) -> Bool {
        (try? MessageRecordView.decode(bytes)) != nil
    }

    /// A message of a batch, whose other fields are those of `common`.
    @inline(__always)
    init(
        topic: UnsafeRawBufferPointer, payload: UnsafeRawBufferPointer,
        like common: borrowing Message
    ) {
        self.init(
            topic: topic, forwarded: common.forwarded, payload: payload, qos: common.qos,
            retain: common.retain, tenant: common.tenant, publisherHash: common.publisherHash,
            publishedAt: common.publishedAt, wallOffset: common.wallOffset,
            expirySeconds: common.expirySeconds, tenantName: common.tenantName,
            publisher: common.publisher)
    }

    /// Creates a message from a record that this process has written or validated. `block` is the
    /// shared block that holds exactly these bytes, if there is one.
    init(record bytes: UnsafeRawBufferPointer, tenant: TenantSlot, block: SharedBlock? = nil) {
        let view = MessageRecordView(trusted: RawSpan(_unsafeBytes: bytes))
        func part(_ range: ByteRange) -> UnsafeRawBufferPointer {
            UnsafeRawBufferPointer(rebasing: bytes[range.range])
        }
        self.init(
            topic: part(view.prefixedTopic), forwarded: part(view.properties),
            payload: part(view.payload), qos: view.fields.qos, retain: view.fields.retain,
            tenant: tenant, publisherHash: view.fields.publisherHash,
            publishedAt: view.fields.publishedAt, wallOffset: view.fields.wallOffset,
            expirySeconds: view.fields.expirySeconds,
            tenantName: part(view.tenant), publisher: part(view.clientID))
        if view.fields.retain { retainVersion = MessageRecord.retainVersion(of: bytes) }
        block?.retain()
        encoded = block
    }
}
