import Base
import MQTT

/// A retained message in a list, with the start of its payload.
package struct RetainedPreview: Equatable, Sendable {
    package static let payloadBytesMax = 1_024

    package let topic: [UInt8]
    package let qos: QoS
    package let payload: [UInt8]
    /// The sizes of the whole payload and of the stored record.
    package let payloadBytes, recordBytes: Int
    /// Milliseconds since 1970; 0 for unknown and for never.
    package let publishedAt, expiresAt: UInt64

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
}
