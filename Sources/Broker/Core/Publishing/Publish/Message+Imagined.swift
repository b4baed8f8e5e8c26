import Base
import MQTT
import Policy

extension Message {
    /// Calls `body` with a message that nobody has published, and that must not be sent. Its
    /// payload is not initialized, so a large one occupies no memory.
    static func imagine<Result>(
        topic: [UInt8], publisher: [UInt8] = [], payloadBytes: Int, _ qos: QoS,
        _ body: (inout Message) -> Result
    ) -> Result {
        var prefixed = ByteWriter(capacity: 2 + topic.count)
        prefixed.append(lengthPrefixed16: topic)
        let payload = UnsafeMutableRawBufferPointer.allocate(
            byteCount: min(payloadBytes, VariableByteInteger.maximum), alignment: 1)
        defer { payload.deallocate() }
        let none = UnsafeRawBufferPointer(start: nil, count: 0)
        return prefixed.withSpan { span in
            let topic = span.borrowedBytes
            return publisher.withUnsafeBytes { publisher in
                var message = Message(
                    topic: topic, forwarded: none, payload: .init(payload), qos: qos,
                    retain: false, tenant: TenantSlot(0), publisherHash: 0,
                    publishedAt: WallTime(milliseconds: 0), wallOffset: 0, expirySeconds: nil,
                    tenantName: none, publisher: publisher)
                return body(&message)
            }
        }
    }
}
