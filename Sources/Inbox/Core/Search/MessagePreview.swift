import Base
import MQTT

/// A queued message as an operator sees it, with only the start of its payload.
package struct MessagePreview: Equatable, Sendable {
    /// The QoS and the retain flag with which the subscriber will get the message.
    package var qos: UInt8 = 0
    package var retain = false
    package var topic: [UInt8] = []
    package var publisher: [UInt8] = []
    /// Milliseconds since 1970.
    package var publishedAt: UInt64 = 0
    package var expirySeconds: UInt32?
    /// In the encoding of the message record.
    package var properties: [UInt8] = []
    /// The size of the whole payload, and its first `InboxLimits.previewPayloadBytes` bytes.
    package var payloadBytes: UInt32 = 0
    package var payload: [UInt8] = []

    /// Returns nil if the bytes are not a valid record.
    package init?(record: RawSpan, qos: UInt8, retain: Bool) {
        guard let view = try? MessageRecordView.decode(record) else { return nil }
        self.qos = qos
        self.retain = retain
        topic = record.array(view.topic)
        publisher = record.array(view.clientID)
        publishedAt = view.fields.wallTime.milliseconds
        expirySeconds = view.fields.expirySeconds
        properties = record.array(view.properties)
        payloadBytes = view.payload.count
        let count = min(Int(view.payload.count), InboxLimits.previewPayloadBytes)
        payload = record.array(ByteRange(offset: Int(view.payload.offset), count: count))
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(qos & 3 | (retain ? 4 : 0) | (expirySeconds == nil ? 0 : 8))
        writer.append(lengthPrefixed16: topic)
        writer.append(lengthPrefixed16: publisher)
        writer.append(bigEndian: publishedAt)
        writer.append(bigEndian: expirySeconds ?? 0)
        writer.append(bytes32: properties)
        writer.append(bigEndian: payloadBytes)
        writer.append(lengthPrefixed16: payload)
    }

    init(_ fields: inout FieldReader) {
        let flags = fields.u8()
        qos = flags & 3
        retain = flags & 4 != 0
        topic = fields.bytes16()
        publisher = fields.bytes16()
        publishedAt = fields.u64()
        let seconds = fields.u32()
        expirySeconds = flags & 8 != 0 ? seconds : nil
        properties = fields.bytes32()
        payloadBytes = fields.u32()
        payload = fields.bytes16()
    }
}

/// The response to a `peek` query: one page of a queue, oldest message first.
package struct PeekResponse: Equatable, Sendable {
    package var messages: [MessagePreview] = []
    /// The sequence number at which the next page starts; 0 after the last page.
    package var next: UInt64 = 0

    package static func decode(_ bytes: [UInt8]) -> PeekResponse? {
        InboxResult.decode(bytes) {
            PeekResponse(messages: $0.list16 { MessagePreview(&$0) }, next: $0.u64())
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(list16: messages) { $1.encode(into: &$0) }
        writer.append(bigEndian: next)
    }
}

/// The response to a `records` query, in the pages of a `PeekResponse`.
package struct RecordsResponse: Sendable {
    package var entries: [(sequence: UInt64, record: [UInt8])] = []
    package var next: UInt64 = 0

    package static func decode(_ bytes: [UInt8]) -> RecordsResponse? {
        InboxResult.decode(bytes) {
            RecordsResponse(entries: $0.list16 { ($0.u64(), $0.bytes32()) }, next: $0.u64())
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(list16: entries) { writer, entry in
            writer.append(bigEndian: entry.sequence)
            writer.append(bytes32: entry.record)
        }
        writer.append(bigEndian: next)
    }
}
