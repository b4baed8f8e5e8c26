import Base
import MQTT

/// A queued message as an operator sees it, with only the start of its payload.
package struct MessagePreview: Equatable, Sendable, WireRecord {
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

    private init() {}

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

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        // The QoS is in the two lowest bits.
        let flags = wire.flags()
        let low: UInt8 = wire.has(flags[1], if: qos & 1 != 0) ? 1 : 0
        qos = low | (wire.has(flags[2], if: qos & 2 != 0) ? 2 : 0)
        wire.flag(&retain, flags[4])
        wire.bytes16(&topic)
        wire.bytes16(&publisher)
        wire.field(&publishedAt)
        wire.field(&expirySeconds, flags[8], filler: 0)
        wire.bytes32(&properties)
        wire.field(&payloadBytes)
        wire.bytes16(&payload)
    }
}

/// The response to a `peek` query: one page of a queue, oldest message first.
package struct PeekResponse: Equatable, Sendable, InboxResponse {
    package var messages: [MessagePreview] = []
    /// The sequence number at which the next page starts; 0 after the last page.
    package var next: UInt64 = 0

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&messages, .u16)
        wire.field(&next)
    }
}

/// The response to a `records` query, in the pages of a `PeekResponse`.
package struct RecordsResponse: Sendable, InboxResponse {
    package var entries: [(sequence: UInt64, record: [UInt8])] = []
    package var next: UInt64 = 0

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&entries, .u16, blank: (0, [])) { wire, entry in
            wire.field(&entry.sequence)
            wire.bytes32(&entry.record)
        }
        wire.field(&next)
    }
}
