import Base
import MQTT

/// The will of a connection, without its payload.
package struct WillSummary: Equatable, Sendable {
    package let topic: [UInt8]
    package let qos: QoS
    package let retain: Bool
    package let payloadBytes: Int
    package let delaySeconds: UInt32

    package init(_ will: WillMessage) {
        (topic, qos, retain) = (will.topic, will.qos, will.retain)
        (payloadBytes, delaySeconds) = (will.payload.count, will.delayInterval)
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: topic)
        writer.append(qos.rawValue)
        writer.append(flag: retain)
        writer.append(amount: payloadBytes)
        writer.append(bigEndian: delaySeconds)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        topic = try reader.bytes16(bytes)
        qos = try reader.qos(bytes)
        retain = try reader.flag(bytes)
        payloadBytes = try reader.amount(bytes)
        delaySeconds = try reader.readUInt32(bytes)
    }
}
