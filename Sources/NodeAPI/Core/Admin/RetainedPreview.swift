import Base
import MQTT

/// A retained message in a list, with the start of its payload.
package struct RetainedPreview: Equatable, Sendable, WireRecord {
    package static let payloadBytesMax = 1_024

    package private(set) var topic: [UInt8] = []
    package private(set) var qos = QoS.atMostOnce
    package private(set) var payload: [UInt8] = []
    /// The sizes of the whole payload and of the stored record.
    package private(set) var payloadBytes = 0, recordBytes = 0
    /// Milliseconds since 1970; 0 for unknown and for never.
    package private(set) var publishedAt: UInt64 = 0, expiresAt: UInt64 = 0

    private init() {}

    package init?(record: RawSpan, expiresAt: UInt64) {
        guard let view = try? MessageRecordView.decode(record) else { return nil }
        let count = Int(view.payload.count)
        topic = record.array(view.topic)
        qos = view.fields.qos
        payload = record.array(
            ByteRange(offset: Int(view.payload.offset), count: min(count, Self.payloadBytesMax)))
        (payloadBytes, recordBytes) = (count, record.byteCount)
        publishedAt = view.fields.wallTime.milliseconds
        self.expiresAt = expiresAt
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&topic)
        wire.field(&qos)
        wire.bytes16(&payload)
        wire.field(&payloadBytes)
        wire.field(&recordBytes)
        wire.field(&publishedAt)
        wire.field(&expiresAt)
    }
}
